"""The cluster of ray.sh. `ray start` would look for a route to the internet, and report its use."""

import os
import signal
from pathlib import Path
from unittest import mock

from ray.cluster_utils import Cluster

cluster = Cluster()
client_port = int(os.environ.get("CLIENT_PORT", "0")) or None
head = {"gcs_server_port": 6379, "no_monitor": True, "ray_client_server_port": client_port}
# Ray only counts GPUs, so none is needed.
for name, options in (("head", head), ("second", {"num_gpus": 1})):
    os.environ["TMPDIR"] = f"/run/tmp/{name}"
    os.mkdir(os.environ["TMPDIR"])
    # The API server would probe for clouds.
    with mock.patch("ray._private.node.Node.start_api_server"):
        cluster.add_node(node_name=name, num_cpus=1, resources={"TPU": 0}, include_dashboard=False, **options)
Path("/run/ray.ready").touch()
signal.pause()
