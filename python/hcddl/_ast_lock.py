"""Works around CPython's gh-106905: threads that parse at once can raise "AST constructor recursion depth mismatch".

NumPy parses the header of every array that Flower decodes, also inside clients' own code. Locking the parser alone
lets the clients still train in parallel.
"""

import ast
import functools
import os
import sys
import threading
from typing import Any


def install() -> None:
    """Serialises calls of `ast.literal_eval` on the affected versions of Python."""
    if not (3, 11) <= sys.version_info < (3, 11, 8):
        return
    lock, literal_eval = threading.RLock(), ast.literal_eval

    @functools.wraps(literal_eval)
    def locked(node_or_string: str | ast.AST) -> Any:
        with lock:
            return literal_eval(node_or_string)

    def renew() -> None:
        # A forked data loader must not inherit a lock that another thread holds.
        nonlocal lock
        lock = threading.RLock()

    os.register_at_fork(after_in_child=renew)
    ast.literal_eval = locked
