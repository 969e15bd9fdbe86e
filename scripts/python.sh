#!/bin/sh
# Installs what the Python tests, the lints and the manual need into target/python, or into the environment that HCDDL_TEST_VENV names.
set -eu
cd "$(dirname "$0")/.."
venv="${HCDDL_TEST_VENV:-target/python}"
[ -x "$venv/bin/python" ] || python3 -m venv "$venv"
"$venv/bin/python" -m pip install --quiet --disable-pip-version-check -r python/requirements-dev.txt -r docs/requirements.txt
