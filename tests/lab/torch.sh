#!/usr/bin/env bash
# Runs a script as the controller of a lab whose four hosts have the test environment's packages, from a scratch directory:
# torch.sh INTERPRETER NATIVE_MODULE SCRIPT. The script gets the inventory and the hosts' interpreter.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
lab=$here/lab.sh python=$1 hosts=$PWD/hosts

/usr/bin/python3 -m venv --without-pip "$hosts"
site=$("$python" -c 'import sysconfig; print(sysconfig.get_path("platlib"))')
for host in h1 h2 h3 h4; do "$lab" exec $host mount --bind -o ro "$site" "$hosts"/lib/python3*/site-packages; done

mkdir -m 700 controller controller/hcddl
cp -r "$here"/../../python/hcddl/algorithms "$here"/../../python/hcddl/*.py controller/hcddl/
strip -o controller/hcddl/_hcddl.abi3.so "$2"
cp "$here/$3" controller/
cd controller
HOME=$PWD "$lab" ctl "$python" "$3" "$LAB_DIR/inventory.ini" "$hosts/bin/python"
