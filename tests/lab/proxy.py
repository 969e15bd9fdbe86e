"""An HTTP proxy on port 3128 that wants a password, and connects only to port 443. Its argument is a hosts file."""

import base64
import contextlib
import socket
import socketserver
import sys
import threading
from pathlib import Path


def copy(source, sink):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            sink.sendall(data)
    with contextlib.suppress(OSError):
        sink.shutdown(socket.SHUT_RDWR)


class Handler(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True

    def handle(self):
        head = list(iter(lambda: self.rfile.readline().strip(), b""))
        host, port = head[0].split()[1].decode().rsplit(":", 1)
        if b"Proxy-Authorization: Basic " + base64.b64encode(b"site:p@ss") not in head or port != "443":
            self.wfile.write(b"HTTP/1.1 403 Forbidden\r\n\r\n")
            return
        with contextlib.suppress(OSError, KeyError):
            host = dict(line.split()[::-1] for line in Path(sys.argv[1]).read_text().splitlines())[host]
        with contextlib.suppress(OSError), socket.create_connection((host, 443), timeout=3) as far:
            far.settimeout(None)
            far.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.wfile.write(b"HTTP/1.1 200 Connection established\r\n\r\n")
            threading.Thread(target=copy, args=(far, self.request), daemon=True).start()
            copy(self.request, far)


socketserver.ThreadingTCPServer(("192.168.1.1", 3128), Handler).serve_forever()
