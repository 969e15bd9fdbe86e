"""Times one Flower app under `hcddl flower` and under `flwr run`, on the same cores.

    unshare --map-root-user --net sh -c 'ip link set lo up && python bench/python/flwr_run.py APP_DIR'

It needs `flwr[simulation]`, and the app's data on disk. Flower gets one Ray actor per core and a SuperLink that is
already running. Both times include starting Python and importing the app.
"""

import argparse
import contextlib
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

PORT = 39191
OFFLINE = {
    "FLWR_TELEMETRY_ENABLED": "0",
    "FLWR_DISABLE_UPDATE_CHECK": "1",
    "FLWR_DISABLE_RUNTIME_DEPENDENCY_INSTALLATION": "1",
    "RAY_USAGE_STATS_ENABLED": "0",
    # Makes Ray use loopback instead of looking for a route to the internet.
    "RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER": "0",
    "HF_HUB_OFFLINE": "1",
}


def timed(*command: str) -> float:
    start = time.perf_counter()
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    # `flwr run` exits with 0 even if the app has failed.
    if done.returncode or "finished" not in done.stdout or "Traceback" in done.stdout:
        sys.exit(f"{command[0]} failed:\n{done.stdout}")
    return time.perf_counter() - start


def wait_until_listening(superlink: subprocess.Popen[bytes]) -> None:
    while superlink.poll() is None:
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", PORT)) == 0:
                return
        time.sleep(0.1)
    sys.exit("flower-superlink has ended")


def in_flower(app: str, clients: str, config: str) -> float:
    Path("config.toml").write_text(
        f'[superlink]\ndefault = "bench"\n[superlink.bench]\naddress = "127.0.0.1:{PORT}"\ninsecure = true\n'
    )
    cores = len(os.sched_getaffinity(0))
    federation = f"num-supernodes={clients} client-resources-num-cpus=1 init-args-num-cpus={cores}"
    command = ["flower-superlink", "--insecure", "--simulation", "--host", "127.0.0.1", "--port", str(PORT)]
    with subprocess.Popen(
        command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True
    ) as link:
        try:
            wait_until_listening(link)
            return timed("flwr", "run", app, "--stream", "--run-config", config, "--federation-config", federation)
        finally:
            os.killpg(link.pid, signal.SIGTERM)


@contextlib.contextmanager
def offline() -> Iterator[None]:
    if [name for _, name in socket.if_nameindex()] != ["lo"]:
        sys.exit("run this in a network namespace with only loopback, see --help: Flower and Ray open insecure ports")
    os.environ.setdefault("HF_HOME", str(Path.home() / ".cache/huggingface"))
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as home, contextlib.chdir(home):
        os.environ.update(OFFLINE, HOME=home, FLWR_HOME=home, RAY_TMPDIR=home)
        # Without this file Ray asks the clouds' metadata services where it runs, even with usage statistics off.
        Path("ray_bootstrap_config.yaml").write_text("provider: {type: local}\n")
        yield


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("app", type=os.path.abspath)
    parser.add_argument("--clients", default="10")
    parser.add_argument("--run-config", default="num-server-rounds=3")
    given = parser.parse_args()
    with offline():
        ours = timed("hcddl", "flower", given.app, "--num-supernodes", given.clients, "--run-config", given.run_config)
        theirs = in_flower(given.app, given.clients, given.run_config)
    print(f"hcddl flower {ours:.1f} s, flwr run {theirs:.1f} s: {theirs / ours:.1f} times as fast")


if __name__ == "__main__":
    main()
