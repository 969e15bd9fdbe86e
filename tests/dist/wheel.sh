#!/usr/bin/env bash
# Tests a release's x86_64 wheel as a new user gets it: tests/dist/wheel.sh WHEEL [MACHINE...]
#
# Installs it without Rust outside the checkout, simulates, and deploys to hosts that have no Python. Each MACHINE is a host's
# `uname -m`, followed by `/32` for a 32-bit userland on a 64-bit kernel. The default is one host of each kind.
# Needs what tests/lab/lab.sh needs, Linux 6.7, python3-venv, qemu-user, libc6-armhf-cross and a package index.
set -euo pipefail
self=$(realpath "$0")
lab=$(dirname "$self")/../lab/lab.sh
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
unset PYTHONPATH "${!HCDDL_@}"

fail() { echo "error: $*" >&2; exit 1; }
digest() { grep -oP '"weight_digest": "\K\w+' "$1/summary.json"; }
hcddl() { HOME=$PWD env/bin/hcddl "$@"; }
write_script() { printf '#!/bin/sh\n%s\n' "$2" >"$1" && chmod 755 "$1"; }

# Runs ELF files of a machine number through an emulator.
emulate() {
    write_script "$tools/emulator-$1" "exec $2 \"\$@\""
    printf '%s' ":elf$1:M:16:\\x02\\x00\\x$1\\x00:\\xfe\\xff\\xff\\xff:$tools/emulator-$1:" >/run/binfmt/register
}

disguise() {
    local host=$1 bits=64 file
    case $2 in armv* | */32) bits=32 ;; esac
    write_script "$tools/uname-$host" "[ \"\$1\" = -m ] && echo ${2%/*} || echo Linux"
    write_script "$tools/getconf-$host" "[ \"\$1\" = LONG_BIT ] && echo $bits || echo 16384"
    [ "$2" = x86_64 ] || for file in uname getconf; do "$lab" exec "$host" mount --bind "$tools/$file-$host" /usr/bin/$file; done
    for file in /usr/bin/python* /usr/local/bin/python*; do
        [ ! -f "$file" ] || "$lab" exec "$host" mount --bind /dev/null "$file"
    done
    ! "$lab" exec "$host" python3 -V 2>/dev/null || fail "$host has Python"
}

# The kernel could run any of the programs on any host, so the digest alone does not show that the choice was right.
check_program() {
    local architecture=$2
    case $2 in armv* | aarch64/32) architecture=armv7 ;; esac
    cmp "$LAB_DIR/hosts/$1"/home/.hcddl/bin/*/hcddl env/lib/*/site-packages/hcddl/devices/"$architecture"/hcddl
    echo "$1 ($2) ran the program for $architecture"
}

deploy() {
    local i simulated
    export LAB_DIR=${PWD%/*}/lab
    tools=${PWD%/*}/tools
    mount -t tmpfs -o mode=755 tmpfs /run
    mkdir /run/binfmt "$tools"
    mount -t binfmt_misc binfmt_misc /run/binfmt
    emulate b7 qemu-aarch64
    emulate 28 "qemu-arm -L /usr/arm-linux-gnueabihf"
    "$lab" up $#
    for ((i = 1; i <= $#; i++)); do disguise "h$i" "${!i}"; done
    cat >sync.yml <<END
topology: flat($(($# - 1)))
data: digits
model: mlp
training: {rounds: 5}
tiers: {global: {policy: fedavg}}
deploy: {start_timeout: 2min, detection: 1min}
END
    hcddl sim sync.yml --out simulated
    HOME=$PWD "$lab" ctl env/bin/hcddl deploy sync.yml -i "$LAB_DIR/inventory.ini" --out deployed
    for ((i = 1; i <= $#; i++)); do check_program "h$i" "${!i}"; done
    simulated=$(digest simulated)
    [ "$(digest deployed)" = "$simulated" ] || fail "deployed $(digest deployed), simulated $simulated"
    echo "the deployment has the simulation's weight digest, $simulated"
}

# A user namespace has its own binfmt_misc, so the emulators are registered for the lab alone.
# It gets every user id, because sshd changes user. The lab's processes end with its PID namespace.
in_namespace() {
    # shellcheck disable=SC2016
    unshare --user sh -c 'until grep -q . /proc/self/uid_map; do sleep 0.1; done; exec "$@"' sh \
        unshare --mount --net --cgroup --time --pid --fork --kill-child --mount-proc "$@" &
    namespace=$!
    while [ "/proc/$namespace/ns/user" -ef /proc/self/ns/user ]; do sleep 0.1; done
    for map in gid_map uid_map; do echo '0 0 65536' >"/proc/$namespace/$map"; done
    wait "$namespace"
}

main() {
    [ -f "${1:-}" ] && [ $# != 2 ] || fail "usage: $0 WHEEL [MACHINE MACHINE...]"
    ! command -v cargo rustc || fail "Rust is on the system's PATH"
    local wheel seconds
    wheel=$(realpath "$1")
    shift
    [ $# != 0 ] || set -- x86_64 x86_64 aarch64 armv7l aarch64/32
    work=$(mktemp -d)
    trap 'jobs -pr | xargs -r kill -9; rm -rf "$work"' EXIT
    chmod 755 "$work"
    mkdir -m 700 "$work/user"
    cd "$work/user"
    python3 -m venv env
    SECONDS=0
    env/bin/pip install --quiet --no-cache-dir --only-binary :all: "$wheel"
    hcddl init
    hcddl sim scenario.yml --out first
    seconds=$SECONDS
    hcddl report first
    grep -q '<svg' first/report/report.html || fail "the report has no plot"
    # shellcheck disable=SC2016
    in_namespace bash -c '. "$0"; deploy "$@"' "$self" "$@"
    echo "from the wheel to the first result: $seconds s"
}

(return 0 2>/dev/null) || main "$@"
