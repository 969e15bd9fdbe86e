#!/bin/sh
# The tests of the kernels on ARM under qemu-user: 64 bits with NEON, 32 bits with fused multiply-add (Cortex-A7, as in a Raspberry
# Pi 2) and without (Cortex-A9). A few minutes; not part of `cargo test`. Needs
#
#   rustup target add aarch64-unknown-linux-gnu armv7-unknown-linux-gnueabihf
#   apt-get install qemu-user-static gcc-aarch64-linux-gnu gcc-arm-linux-gnueabihf
set -eu
cd "$(dirname "$0")/.."

# A dependency whose assembly needs inlining. Type checks cannot show that the development profile builds it.
cargo build --package gemm-f16 --target aarch64-unknown-linux-gnu

# Rust's name of the target, Debian's, and the processor.
on() {
    cargo test --package hcddl-kernels --lib --target "$1" \
        --config "target.$1.linker='$2-gcc'" --config "target.$1.runner='qemu-${2%%-*}-static -cpu $3 -L /usr/$2'"
}
on aarch64-unknown-linux-gnu aarch64-linux-gnu cortex-a72
on armv7-unknown-linux-gnueabihf arm-linux-gnueabihf cortex-a7
on armv7-unknown-linux-gnueabihf arm-linux-gnueabihf cortex-a9
