#!/bin/sh
# Builds the stripped program for one kind of Linux device: scripts/cross.sh [--dist] x86_64|aarch64|armv7 OUTFILE
# --dist is for release files: link-time optimisation makes the program smaller, and the build much longer.
set -eu
profile=release option=strip=symbols
if [ "${1:-}" = --dist ]; then
    # Loops are vectorised at link time, at the last crate's level.
    profile=dist option=opt-level=3
    shift
fi
case "$# ${1:-}" in
    "2 x86_64") target=x86_64-unknown-linux-musl glibc='' page=4096 ;;
    # A Raspberry Pi 5 has 16 kB pages, also under a 32-bit system, and some ARM servers have 64 kB.
    "2 aarch64") target=aarch64-unknown-linux-musl glibc='' page=65536 ;;
    "2 armv7") target=armv7-unknown-linux-gnueabihf glibc=.2.17 page=65536 ;;
    *)
        echo "usage: $0 [--dist] x86_64|aarch64|armv7 OUTFILE" >&2
        exit 2
        ;;
esac
mkdir -p "$(dirname "$2")"
out="$(cd "$(dirname "$2")" && pwd)/$(basename "$2")"
cd "$(dirname "$0")/.."
. scripts/cross-tools.sh
add_target "$target"

# Source packages lack .cargo/config.toml, which explains this.
export AWS_LC_SYS_NO_JITTER_ENTROPY=1
cargo-zigbuild rustc --profile "$profile" --package hcddl --bin hcddl --target "$target$glibc" --target-dir "$build" -- \
    -C "$option" -C "link-arg=-Wl,-z,max-page-size=$page"
cp "$build/$target/$profile/hcddl" "$out.part"
mv "$out.part" "$out"
