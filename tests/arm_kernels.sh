#!/bin/sh
# The tests of the kernels on ARM under qemu-user: 64 bits with `sdot` (Cortex-A76, as in a Raspberry Pi 5) and without (Cortex-A72),
# 32 bits with fused multiply-add (Cortex-A7) and without (Cortex-A9). With 64 bits, also the pinned digests of pretrained models.
# `.ci/full arm` installs what this needs, and runs it.
set -eu
cd "$(dirname "$0")/.."

# Rust's name of the target, Debian's, the processor, and what to test.
on() {
    target=$1 debian=$2 cpu=$3
    shift 3
    cargo test --target "$target" --config "target.$target.linker='$debian-gcc'" \
        --config "target.$target.runner='qemu-${debian%%-*} -cpu $cpu -L /usr/$debian'" "$@"
}
for cpu in cortex-a72 cortex-a76; do
    on aarch64-unknown-linux-gnu aarch64-linux-gnu $cpu --package hcddl-kernels --lib
    on aarch64-unknown-linux-gnu aarch64-linux-gnu $cpu --package hcddl-pretrained --test models one_digest -- --include-ignored
done
for cpu in cortex-a7 cortex-a9; do
    on armv7-unknown-linux-gnueabihf arm-linux-gnueabihf $cpu --package hcddl-kernels --lib
done
