#!/usr/bin/env bash
# Deploys a Python model to a lab of two hosts, from a scratch directory: python.sh INTERPRETER NATIVE_MODULE
# The hosts use /usr/bin/python3, which needs python3-venv and the minor version of INTERPRETER.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
lab=$here/lab.sh python=$1 libraries=$PWD/libraries

# The hosts' user cannot read the controller's files.
mkdir -m 700 controller controller/hcddl controller/wheels
mkdir "$libraries" installed
cp -r "$here"/../../python/hcddl/algorithms "$here"/../../python/hcddl/*.py controller/hcddl/
strip -o controller/hcddl/_hcddl.abi3.so "$2"
cp -rl controller/hcddl installed/
printf '#!/bin/sh\nPYTHONPATH=%s exec python3 -m hcddl "$@"\n' "$PWD/installed:$libraries" >installed/command
chmod 755 installed/command installed/hcddl
{ cat "$LAB_DIR/inventory.ini"; printf '[pool]\nh1 hcddl_program=%s\n' "$PWD/installed/command"; } >controller/hosts.ini
cd controller
export HOME=$PWD HCDDL_PYTHON=mine

# The lab has no package index. These wheels point to the test environment's libraries.
site=$("$python" -c 'import sysconfig; print(sysconfig.get_path("platlib"))')
for name in numpy numpy.libs pyarrow; do
    mkdir "$libraries/$name"
    for host in h1 h2; do "$lab" exec $host mount --bind -o ro "$site/$name" "$libraries/$name"; done
done
for name in numpy pyarrow; do
    info=$name-99.dist-info
    mkdir $info
    printf 'Metadata-Version: 2.1\nName: %s\nVersion: 99\n' $name >$info/METADATA
    printf 'Wheel-Version: 1.0\nRoot-Is-Purelib: true\n' >$info/WHEEL
    touch $info/RECORD
    echo "$libraries" >$name.pth
    "$python" -m zipfile -c wheels/$name-99-py3-none-any.whl $info $name.pth
    rm -r $info $name.pth
done
printf -- '--no-index\nhcddl\n' >requirements.txt

echo 'def gradient(x, dy): return (x.T @ dy.reshape(len(x), 10)).ravel()' >helper.py
echo 0.01 >initial.txt
cat >mine.py <<'END'
import pathlib, threading
import hcddl, numpy as np

print("a module may print")
INITIAL, last = float(pathlib.Path(__file__).with_name("initial.txt").read_text()), threading.local()

@hcddl.model
class Plain(hcddl.Model):
    tensors = [("weight", [64, 10], False)]

    def first(self, seed):
        return np.full(640, INITIAL, "f4")

    def forward(self, params, x, batch, steps, training):
        last.x = x.reshape(batch, 64).copy()
        return (last.x @ params.reshape(64, 10)).ravel()

    def backward(self, dy):
        import helper
        return helper.gradient(last.x, dy)
END
printf 'topology: flat(1)\ndata: digits\nmodel: plain\ntraining: {rounds: 3}\ntiers: {global: {policy: fedavg}}\n' >s.yml

digest() { grep weight_digest "$1/summary.json"; }
set -x
"$python" -m hcddl sim s.yml --out simulated
options=(-i hosts.ini --ship initial.txt --requirements requirements.txt --wheel wheels)
"$lab" ctl "$python" -m hcddl deploy check s.yml "${options[@]}"
"$lab" exec h2 sh -c 'rm /home/pi/.hcddl/python-cache/venv-*.log'
# The API finds the module by itself.
HCDDL_PYTHON='' "$lab" ctl "$python" -c 'import sys, hcddl, mine; hcddl.command(*sys.argv[1:])' deploy s.yml "${options[@]}" --out run
[ "$(digest run)" = "$(digest simulated)" ]
# There is no new log, so the environment was reused.
[ "$("$lab" exec h2 ls /home/pi/.hcddl/python-cache | grep -c venv-)" = 1 ]
"$lab" ctl "$python" -m hcddl deploy clean run --cache
[ "$("$lab" exec h2 ls /home/pi/.hcddl)" = lock ]
