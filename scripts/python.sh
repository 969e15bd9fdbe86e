#!/bin/sh
# Installs what the Python tests, the lints and the manual need into target/python, or into the environment that HCDDL_TEST_VENV names.
set -eu
cd "$(dirname "$0")/.."
venv="${HCDDL_TEST_VENV:-target/python}"
[ -x "$venv/bin/python" ] || python3 -m venv "$venv"
"$venv/bin/python" -m pip install --quiet --disable-pip-version-check uv
# pip would take minutes to resolve and unpack these. Without a cache, they take their gigabytes of disk only once.
"$venv/bin/uv" pip install --quiet --no-cache --python "$venv/bin/python" -r python/requirements-dev.txt -r docs/requirements.txt
# Many test processes import these. Where Python is told to keep no bytecode, each would compile them again.
FLWR_TELEMETRY_ENABLED=0 PYTHONDONTWRITEBYTECODE='' "$venv/bin/python" -c \
    'import flwr, jax, matplotlib.pyplot, pandas, peft, pytest, sklearn.linear_model, torch._dynamo'
