#!/usr/bin/env bash
# Runs the Flower tests against other versions of Flower: scripts/flower-versions.sh [VERSION...]
# The environment of scripts/python.sh must be able to import hcddl. It supplies Flower's dependencies and is not changed.
set -euo pipefail
cd "$(dirname "$0")/.."
python="${HCDDL_TEST_VENV:-target/python}/bin/python"
[ $# -gt 0 ] || set -- 1.27.0 1.35.0
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
for version in "$@"; do
    echo "Flower $version"
    "$python" -m pip install --quiet --disable-pip-version-check --no-deps --no-compile --target "$folder/$version" "flwr==$version"
    PYTHONPATH="$folder/$version${PYTHONPATH:+:$PYTHONPATH}" HCDDL_BIN="${HCDDL_BIN:-$PWD/target/debug/hcddl}" \
        "$python" -m pytest -q -p no:cacheprovider python/tests/test_flower*.py
done
