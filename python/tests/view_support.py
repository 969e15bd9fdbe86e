"""Runs and requests for the tests of the viewer."""

import http.client
import json
import os
import subprocess
from contextlib import closing, contextmanager
from urllib.parse import urlencode, urlsplit

SCENARIO = {
    "name": "small",
    "topology": "flat(2)",
    "model": "softmax",
    "dataset": "blobs",
    "training": {"rounds": 6, "batch_size": 4, "local": {"steps": 1}},
    "devices": {"workers": "fixed(200ms)"},
    "evaluation": {"every": 1},
}
STUDY = {
    "scenario": SCENARIO,
    "axes": {"tiers.global.policy": ["sync", "async"], "training.rounds": [2, 3]},
    "seeds": {"data": 1, "init": 1, "interleaving": 2},
}


def request(url, path, method="GET", **headers):
    """The response from the URL's port on loopback, with its body as `text`."""
    with closing(http.client.HTTPConnection("127.0.0.1", urlsplit(url).port, timeout=120)) as connection:
        connection.request(method, path, headers=headers)
        response = connection.getresponse()
        response.text = response.read().decode()
        return response


def api(url, part, run=""):
    return json.loads(request(url, f"/api/{part}?{urlencode({'id': run})}").text)


@contextmanager
def started(folder, command, file=SCENARIO):
    """A command in the background, which finds `file` as s.yml. Yields the process and the viewer's address."""
    (folder / "s.yml").write_text(json.dumps(file))
    with subprocess.Popen(
        [os.environ["HCDDL_BIN"], *command.split()],
        cwd=folder,
        env={**os.environ, "HOME": str(folder)},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    ) as process:
        try:
            yield process, process.stdout.readline().split()[-1]
        finally:
            process.terminate()
