#!/bin/sh
# Type-checks the program and the Python module for 32-bit ARM and macOS.
# Then it checks the Rust documentation, which can reuse that work.
set -eu
cd "$(dirname "$0")/.."
arm=armv7-unknown-linux-gnueabihf mac=aarch64-apple-darwin
for target in $arm $mac; do
    [ -d "$(rustc --print target-libdir --target "$target")" ] || rustup target add "$target"
done
# Nothing is linked, so the dependencies' C code needs no cross compiler.
export TARGET_CC=true TARGET_AR=true CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-target}/other-systems"
set -- --locked --workspace --exclude hcddl-fuzz
cargo check "$@" --target $arm --target $mac
RUSTDOCFLAGS="-D warnings" cargo doc "$@" --no-deps --target $arm
