"""The Ray driver of `hcddl study --on ray`. Its argument is the cluster's address, if any.

Standard input is a socket. Each line that arrives requests a study, and each line sent is a `Message` of mod.rs.
"""

from __future__ import annotations

import contextlib
import json
import os
import queue
import socket
import sys
import threading
import time
from typing import Any

import hcddl_connect

JOIN_SECONDS_MAX = 90
EXIT_SECONDS_MAX = 30


class Parent:
    """The connection to hcddl."""

    def __init__(self) -> None:
        self.socket = socket.socket(fileno=os.dup(0))
        # Ray's processes must not inherit the socket, or hcddl would not notice this one's end.
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
        self.requests: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self.closed = threading.Event()
        self.needs_cleanup = False
        threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self) -> None:
        with contextlib.suppress(OSError, ValueError):
            for line in self.socket.makefile("rb"):
                self.requests.put(json.loads(line))
        self.closed.set()
        self.requests.put(None)
        # Calls into Ray block while the cluster does not answer.
        time.sleep(EXIT_SECONDS_MAX if self.needs_cleanup else 0)
        os._exit(1)

    def send(self, message: object) -> None:
        with contextlib.suppress(ConnectionError):
            self.socket.sendall(json.dumps(message, ensure_ascii=False).encode(errors="replace") + b"\n")


def connect(parent: Parent, address: str) -> None:
    if address == "local":
        parent.needs_cleanup = True
        hcddl_connect.start_local()
        parent.send({"step": "started a local instance"})
        return
    silent = {"error": hcddl_connect.unreachable(address, f"no answer in {JOIN_SECONDS_MAX} s")}
    deadline = threading.Timer(JOIN_SECONDS_MAX, parent.send, [silent])
    deadline.start()
    try:
        hcddl_connect.join(address)
    finally:
        deadline.cancel()
    parent.needs_cleanup = True
    parent.send({"step": f"joined the cluster at {address}"})


def main() -> None:
    parent = Parent()
    default = os.environ.pop("RAY_ADDRESS", None) or "local"
    address = sys.argv[1] if sys.argv[1:] else default
    if address == "auto" and default != "local":
        address = default
    with contextlib.ExitStack() as stack:
        try:
            connect(parent, address)
            # This imports Ray, which must follow the settings of `connect`.
            from hcddl_tasks import Session

            session = stack.enter_context(contextlib.closing(Session(address == "local")))
            for request in iter(parent.requests.get, None):
                for message in session.study(request, parent.closed.is_set):
                    parent.send(message)
                parent.send("done")
        except hcddl_connect.InvalidError as error:
            parent.send({"invalid": str(error)})
        except ConnectionError as error:
            parent.send({"error": str(error)})
        except Exception as error:  # noqa: BLE001 (hcddl reports it)
            parent.send({"error": f"the study on Ray failed: {type(error).__name__}: {error}"})


if __name__ == "__main__":
    main()
