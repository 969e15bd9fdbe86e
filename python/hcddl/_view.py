"""Shows runs and studies in a browser."""

from __future__ import annotations

import html
import ipaddress
import os
import sys
import weakref
from typing import TYPE_CHECKING

from . import _hcddl
from ._errors import HcddlError

if TYPE_CHECKING:
    from typing_extensions import Self

    from ._results import Run, Study

# `hcddl.view()` keeps serving when its result is discarded.
_open: set[Viewer] = set()


class Viewer:
    """A running viewer, as `hcddl.view` returns it. A `with` block closes it."""

    def __init__(self, server: _hcddl.ViewServer, source: object) -> None:
        # A temporary directory lasts only as long as its run.
        self._server, self._source = server, source
        _open.add(self)

    @property
    def url(self) -> str:
        """The address to open in a browser, with the token if there is one."""
        return self._server.url

    def close(self) -> None:
        """Stops the server."""
        self._server.close()
        _open.discard(self)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<hcddl.Viewer at {self.url}>"

    def _repr_html_(self) -> str:
        return f'<a href="{html.escape(self.url)}" target="_blank">{html.escape(self.url)}</a>'


def view(
    directory: str | os.PathLike[str] | Run | Study = "runs",
    *,
    port: int | None = None,
    host: str = "127.0.0.1",
    token: str | None = None,
) -> Viewer:
    """Serves runs and studies to a browser in the background, like `hcddl view`.

    Args:
        directory: A run, a study or a directory above them. It may be created later.
        port: The port; 0 for any. Default: 7117, or the next free one.
        host: The IP address to listen on.
        token: The secret that requests must carry. Default: `HCDDL_VIEW_TOKEN`, or a random one unless `host` is loopback.

    Raises:
        HcddlError: The address cannot be used, or the token is too weak.
    """
    path = directory if isinstance(directory, (str, os.PathLike)) else directory.dir
    if os.path.isfile(path):
        raise HcddlError(f"`{path}` is a file; name a run, a study or a directory above them")
    if port is not None and port not in range(65536):
        raise HcddlError(f"port: expected 0 to 65535, found {port!r}")
    try:
        address = ipaddress.ip_address("127.0.0.1" if host == "localhost" else host)
    except ValueError:
        raise HcddlError(f"host: expected an IP address of this machine, found {host!r}") from None
    return Viewer(_hcddl.ViewServer(path, str(address), port, token), directory)


def announce(out: str | os.PathLike[str]) -> _hcddl.ViewServer:
    """Starts the server of `view=True`. If the run raises, it stops with its last reference."""
    server = _hcddl.ViewServer(out, "127.0.0.1", None, None)
    print(f"view: {server.url}", file=sys.stderr, flush=True)
    return server


def close_with(result: Run | Study, server: _hcddl.ViewServer | None) -> None:
    """Keeps a server running for as long as a result exists."""
    if server is not None:
        weakref.finalize(result, server.close)
