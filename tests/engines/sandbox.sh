# Sourced by ray.sh and slurm.sh. Restarts the script in namespaces of its own: loopback is the only network, and every
# process and file disappears when the script ends. Puts the debug build (or $HCDDL_BIN) and its Python package in reach.
set -euo pipefail
if [ "${HCDDL_SANDBOX_PID:-}" != $$ ]; then
    HCDDL_SANDBOX_PID=1 exec unshare --net --uts --ipc --pid --fork --kill-child --mount-proc "$0" "$@"
fi
ip link set lo up
# With 127.0.0.1 alone, getaddrinfo reports that there is no IPv4.
ip address add 127.0.0.2/8 dev lo
hostname localhost
mount -t tmpfs -o mode=755 tmpfs /run
mkdir -p /run/{home,tmp,work,package/hcddl}

repository="$(cd "$(dirname "$0")/../.." && pwd)"
venv="$(cd "$repository" && cd "${HCDDL_TEST_VENV:-target/python}" && pwd)"
HCDDL_BIN="$(realpath "${HCDDL_BIN:-$repository/target/debug/hcddl}")"
cp -r "$repository"/python/hcddl/algorithms "$repository"/python/hcddl/*.py /run/package/hcddl
ln -s "${HCDDL_BIN%/*}/deps/lib_hcddl.so" /run/package/hcddl/_hcddl.abi3.so

unset "${!RAY_@}" "${!SLURM_@}" "${!SBATCH_@}"
export PATH="${HCDDL_BIN%/*}:$venv/bin:$PATH:/usr/sbin" HOME=/run/home TMPDIR=/run/tmp HCDDL_BIN
export PYTHONPATH=/run/package OMP_NUM_THREADS=1
export PYTEST_ADDOPTS="-p no:cacheprovider --basetemp /run/work/pytest" PYTEST_DISABLE_PLUGIN_AUTOLOAD=1
