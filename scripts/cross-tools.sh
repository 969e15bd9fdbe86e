# shellcheck shell=sh
# Sourced from the root of the source tree. Puts zig, cargo-zigbuild and maturin on PATH, installing them below the build directory.
build="${CARGO_TARGET_DIR:-target}"
mkdir -p "$build"
build="$(cd "$build" && pwd)"
PATH="$build/cross-tools/bin:$PATH:$HOME/.cargo/bin"

if ! command -v rustup >/dev/null; then
    echo "error: rustup is missing; install Rust from https://rustup.rs" >&2
    exit 1
fi
if ! cmp -s scripts/cross-tools.txt "$build/cross-tools/installed.txt"; then
    rm -rf "$build/cross-tools"
    if ! python3 -m venv "$build/cross-tools"; then
        echo "error: the cross compiler comes from PyPI; install Python 3 with venv (Debian: python3-venv)" >&2
        exit 1
    fi
    hash -r
    python3 -m pip install --quiet --disable-pip-version-check -r scripts/cross-tools.txt
    cp scripts/cross-tools.txt "$build/cross-tools/installed.txt"
fi

add_target() {
    [ -d "$(rustc --print target-libdir --target "$1")" ] || rustup target add "$1"
}
