#!/bin/sh
# What hcddl is compared with, in a virtual environment of its own: NumPy, PyTorch and JAX from PyPI. Never run by CI.
# Flower, pfl and APPFL, whose pins conflict, get one each inside it, which sees the packages of the outer one.
#
# `cargo bench --bench table` and bench/torch/run.sh use it. Needs Python 3.11 or 3.12, a network and 10 GB of disk.
set -eu
cd "$(dirname "$0")/../.."
venv=target/peers
if ! cmp -s bench/peers/requirements.txt "$venv/requirements.txt"; then
    echo "installing NumPy, PyTorch and JAX into $venv" >&2
    "${PYTHON:-python3}" -m venv "$venv"
    "$venv/bin/pip" install --quiet --requirement bench/peers/requirements.txt
    cp bench/peers/requirements.txt "$venv/requirements.txt"
fi

packages() { "$1/bin/python" -c 'import sysconfig; print(sysconfig.get_path("purelib"))'; }
for name in flower pfl appfl; do
    own=$venv/$name
    pins=$(cat bench/peers/requirements.txt "bench/peers/requirements-$name.txt")
    if [ "$pins" != "$(cat "$own/requirements.txt" 2>/dev/null)" ]; then
        echo "installing $name into $own" >&2
        "$venv/bin/python" -m venv --clear --without-pip "$own"
        packages "$venv" >"$(packages "$own")/peers.pth"
        "$own/bin/python" -m pip install --quiet --no-compile \
            --requirement bench/peers/requirements.txt --requirement "bench/peers/requirements-$name.txt"
        echo "$pins" >"$own/requirements.txt"
    fi
done
