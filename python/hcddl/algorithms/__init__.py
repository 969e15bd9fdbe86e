"""Published asynchronous and hierarchical algorithms. Each is one file that uses only the public interface.

Scenarios know them by the names of their files. A component of your own with such a name takes its place.
"""

from .. import _hcddl
from .._extend import _row
from .aso_fed import AsoFed
from .async_hfl import AsyncHfl
from .ca2fl import Ca2fl
from .fadas import Fadas
from .fedac import FedAC
from .fedat import FedAT
from .fedcompass import FedCompass
from .ifca import Ifca
from .mifa import Mifa
from .mtgc import Mtgc
from .pisces import Pisces
from .port import Port
from .safa import Safa

__all__ = [
    "AsoFed",
    "AsyncHfl",
    "Ca2fl",
    "Fadas",
    "FedAC",
    "FedAT",
    "FedCompass",
    "Ifca",
    "Mifa",
    "Mtgc",
    "Pisces",
    "Port",
    "Safa",
]

for _kind in (globals()[name] for name in __all__):
    _hcddl.register("policies", _kind.__module__.rpartition(".")[2], *_row(_kind, called=False))
