#!/usr/bin/env bash
# Runs a command beside a Ray cluster of two nodes with one CPU each, at 127.0.0.1:6379. It needs root.
# The nodes cannot see /run/work, and each has its own temporary folder. $CLIENT_PORT adds a server for Ray Client.
source "$(dirname "$0")/sandbox.sh"
export RAY_USAGE_STATS_ENABLED=0 RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER=0 RAY_TMPDIR=/run
export RAY_AUTH_MODE=token RAY_AUTH_TOKEN="$SRANDOM$SRANDOM$SRANDOM"

# Ray gives its agents a fixed time to start, which compiling their modules can use up.
python -m compileall -qq "$venv"/lib/*/site-packages/ray/{_common,_private,core,dashboard}

unshare --mount sh -c 'mount -t tmpfs tmpfs /run/work && cd / && exec python "$0"' \
    "$repository/tests/engines/ray_cluster.py" >/run/ray.log 2>&1 &
until [ -e /run/ray.ready ]; do
    kill -0 $! && [ "$SECONDS" -lt 400 ] || { cat /run/ray.log; exit 1; }
    sleep 0.2
done
"$@"
