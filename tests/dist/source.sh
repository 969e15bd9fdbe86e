#!/usr/bin/env bash
# Installs the last commit from each kind of source, and runs the README's scenario outside the checkout. Run by hand.
#
#   tests/dist/source.sh [crates] [sdist] [cargo-git] [pip-git]    all four by default
#
# It tests that the packages are complete, so it builds the development profile.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/cross-tools.sh
root="$PWD"
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT
export CARGO_TARGET_DIR="$build/installs" MATURIN_PEP517_ARGS="--profile dev"
version="$(cargo pkgid --package hcddl | sed 's/.*[#@]//')"
commit="$(git rev-parse HEAD)"
digest="$(grep 'weight digest' README.md | grep -oE '[0-9a-f]{16,}')"

from_crates() {
    cargo package --workspace --locked
    local patches=() crate name
    for crate in "$CARGO_TARGET_DIR"/package/*-"$version".crate; do
        tar --extract --file "$crate" --directory "$work"
        name="$(basename "$crate" "-$version.crate")"
        # The unpacked packages stand in for a registry.
        [ ! -d "crates/${name#hcddl-}" ] || patches+=(--config "patch.crates-io.$name.path='$work/$name-$version'")
    done
    cd "$work"
    cargo metadata --format-version 1 --manifest-path "hcddl-$version/Cargo.toml" "${patches[@]}" >/dev/null
    cargo install --debug --locked --root "$1" --path "hcddl-$version" "${patches[@]}"
}

with_pip() {
    python3 -m venv "$1"
    "$1/bin/pip" install --disable-pip-version-check --no-cache-dir --no-compile "$2"
}

[ $# != 0 ] || set -- crates sdist cargo-git pip-git
for kind in "$@"; do
    prefix="$work/$kind"
    mkdir "$prefix"
    cd "$prefix"
    case "$kind" in
        crates) (cd "$root" && from_crates "$prefix") ;;
        sdist)
            maturin sdist --manifest-path "$root/python/Cargo.toml" --out "$work"
            with_pip "$prefix" "$work/hcddl-$version.tar.gz"
            ;;
        cargo-git) cargo install --debug --locked --root "$prefix" --git "file://$root" --rev "$commit" hcddl ;;
        pip-git) with_pip "$prefix" "git+file://$root@$commit#subdirectory=python" ;;
        *)
            echo "unknown source \`$kind\`; use crates, sdist, cargo-git or pip-git" >&2
            exit 2
            ;;
    esac
    bin/hcddl init --example async_tree
    bin/hcddl sim scenario.yml --out run | tee summary.txt
    grep --quiet "$digest" summary.txt
    echo "passed: $kind gives $digest"
done
