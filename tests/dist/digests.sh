#!/usr/bin/env bash
# Checks that a release's ARM programs simulate to the same bits as its x86-64 program. Run by hand, on x86-64.
#
#   tests/dist/digests.sh DIST                          the self-test of `hcddl doctor`, and the runs listed below
#   tests/dist/digests.sh DIST SCENARIO [OPTION...]     one run, with these arguments of `hcddl sim`
#
# DIST is the folder that scripts/dist.sh wrote. Needs Debian's qemu-user and libc6-armhf-cross.
set -euo pipefail
shopt -s failglob inherit_errexit
dist=${1:?"usage: $0 DIST [SCENARIO [OPTION...]]"}
shift
scenarios=$(dirname "$0")/../../scenarios
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The oldest supported processors, of a Pi 3 and a Pi 2, so that a newer instruction fails.
hcddl() {
    case $1 in
        x86_64) env "$dist"/hcddl-*-linux-x86_64 "${@:2}" ;;
        aarch64) qemu-aarch64 -cpu cortex-a53 "$dist"/hcddl-*-linux-aarch64 "${@:2}" ;;
        armv7) qemu-arm -cpu cortex-a7 -L /usr/arm-linux-gnueabihf "$dist"/hcddl-*-linux-armv7 "${@:2}" ;;
    esac
}

digests() {
    rm -rf "$work/run"
    hcddl "$1" sim "${@:2}" --quiet --out "$work/run" >/dev/null
    grep -oP '"(trace|weight)_digest": "\K\w+' "$work/run/summary.json" | xargs
}

compare() {
    local expected found architecture
    expected=$(digests x86_64 "$@")
    for architecture in aarch64 armv7; do
        found=$(digests "$architecture" "$@")
        if [ "$found" != "$expected" ]; then
            echo "error: $*: $architecture gives $found, x86_64 gives $expected" >&2
            exit 1
        fi
    done
    echo "equal: $*: $expected"
}

if [ $# != 0 ]; then
    compare "$@"
    exit
fi
for architecture in x86_64 aarch64 armv7; do hcddl "$architecture" doctor; done
for name in quickstart gossip ring faults churn split_learning; do compare "$scenarios/$name.yml"; done
