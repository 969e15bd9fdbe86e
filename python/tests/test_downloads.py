"""The program's downloads from a mirror on loopback: certificates, and the offer on a terminal."""

import gzip
import http.server
import os
import ssl
import subprocess
import threading

import pytest

ROWS = gzip.compress("".join(f"{row % 2}{f',{row % 2}.{row}' * 18}\n" for row in range(80)).encode())
SCENARIO = "topology: flat(2), model: softmax, dataset: {name: susy, test_rows: 10}, training: {rounds: 1}"


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.requests += 1
        self.send_response(200)
        self.send_header("Content-Length", str(len(ROWS)))
        self.end_headers()
        self.wfile.write(ROWS)


@pytest.fixture
def mirror():
    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.requests = 0
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def run(tmp_path, mirror):
    """Runs the program, on a terminal if something is typed. Returns the exit code and standard error."""
    (tmp_path / "s.yml").write_text(f"{{{SCENARIO}}}")
    (tmp_path / "study.yml").write_text(f"scenario: {{{SCENARIO}, data_dir: susy/own}}\nseeds: {{data: 1}}")

    def run(arguments, typed=None, scheme="http", **variables):
        command = [os.environ["HCDDL_BIN"], *arguments.split()]
        variables |= {"HOME": str(tmp_path), "HCDDL_DATA_MIRROR": f"{scheme}://127.0.0.1:{mirror.server_port}"}
        options = {"cwd": tmp_path, "env": variables, "timeout": 60}
        if typed is None:
            done = subprocess.run(command, input="y\n", capture_output=True, text=True, check=False, **options)
            return done.returncode, done.stderr
        user, terminal = os.openpty()
        with open(user, "r+b", buffering=0) as screen, open(terminal, "wb", buffering=0) as line:
            screen.write(typed.encode())
            code = subprocess.run(command, stdin=line, stderr=line, check=False, **options).returncode
            line.write(b"\0")
            return code, b"".join(iter(lambda: screen.read(1), b"\0")).decode()

    return run


@pytest.mark.parametrize(
    ("arguments", "directory"),
    [
        ("sim s.yml", ".cache/hcddl"),
        ("check s.yml --data-dir sets", "sets"),
        ("study study.yml --dry-run", "susy/own"),
    ],
)
def test_a_missing_dataset_is_offered_and_the_command_goes_on(run, tmp_path, arguments, directory):
    code, said = run(arguments, "y\n")
    assert code == 0 and "CC BY 4.0" in said and "Download it from 127.0.0.1" in said, said
    assert (tmp_path / directory / "susy/SUSY.csv.gz").read_bytes() == ROWS


@pytest.mark.parametrize("typed", [None, "n\n", "\x04"])
def test_nothing_is_downloaded_without_consent(run, mirror, typed):
    code, said = run("sim s.yml", typed)
    assert (code, mirror.requests, "[Y/n]" in said) == (2, 0, typed is not None)
    assert "hcddl data fetch susy" in said


def test_a_private_authority_is_trusted_once_it_is_named(run, mirror, tmp_path):
    (tmp_path / "trusted").mkdir()
    leaf = "-addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1"
    for rest in [
        "-subj /CN=authority -keyout authority.key -out trusted/root.pem",
        f"-subj /CN=server -keyout server.key -out server.pem -CA trusted/root.pem -CAkey authority.key {leaf}",
    ]:
        subprocess.run(f"openssl req -x509 -newkey ed25519 -nodes {rest}".split(), cwd=tmp_path, check=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "server.pem", tmp_path / "server.key")
    mirror.socket = context.wrap_socket(mirror.socket, server_side=True)
    for variables, expected in [({}, "PEM file in SSL_CERT_FILE"), ({"SSL_CERT_FILE": "s.yml"}, "no PEM certificate")]:
        code, said = run("data fetch susy", scheme="https", **variables)
        assert code == 1 and expected in said, said
    assert run("data fetch susy --to a", scheme="https", SSL_CERT_FILE="trusted/root.pem")[0] == 0
    assert run("data fetch susy --to b", scheme="https", SSL_CERT_DIR="trusted")[0] == 0
    assert mirror.requests == 2
