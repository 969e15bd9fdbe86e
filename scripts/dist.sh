#!/usr/bin/env bash
# Builds a release into dist/: programs, archives, wheels, an sdist and checksums. Needs rustup, a C compiler and Python 3.
set -euo pipefail
cd "$(dirname "$0")/.."
case "$# $(uname -sm)" in
    "0 Linux x86_64" | "0 Linux aarch64") ;;
    *)
        echo "usage: $0 (no arguments), on Linux for x86_64 or aarch64" >&2
        exit 2
        ;;
esac
. scripts/cross-tools.sh

architectures=(x86_64 aarch64 armv7)
version="$(cargo pkgid --locked --package hcddl | sed 's/.*[#@]//')"
# Files in archives get the commit's date, not the build's.
# It is not exported, because a new value would recompile the C libraries and all that depends on them.
epoch="${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}"
stage="$build/dist-stage"
out="$stage/dist"
rm -rf "$stage"
mkdir -p "$out" "$stage"/{licenses,completions}

archive() {
    local name="hcddl-$version-linux-$1"
    mkdir "$stage/$name"
    cp -R "$stage"/{devices,man,completions} "$stage"/licenses/* README.md CHANGELOG.md "$stage/$name"
    mv "$stage/$name/devices/$1/hcddl" "$stage/$name"
    rmdir "$stage/$name/devices/$1"
    tar --create --gzip --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$epoch" \
        --file "$out/$name.tar.gz" --directory "$stage" "$name"
    cp "$stage/devices/$1/hcddl" "$out/$name"
}

# The programs are added afterwards. In the source tree they would go stale and reach a later `pip install ./python`.
python_wheel() {
    local target="$1-unknown-linux-gnu" folder="$stage/wheel-$1"
    local unpacked="$folder/hcddl-$version"
    add_target "$target"
    maturin build --release --locked --zig --compatibility manylinux2014 --manifest-path python/Cargo.toml \
        --target "$target" --out "$folder"
    wheel unpack --dest "$folder" "$folder"/*.whl
    cp -R "$stage/devices" "$unpacked/hcddl"
    cp -R "$stage/licenses" "$unpacked/hcddl-$version.dist-info"
    SOURCE_DATE_EPOCH="$epoch" wheel pack --dest-dir "$out" "$unpacked"
}

for architecture in "${architectures[@]}"; do
    scripts/cross.sh --dist "$architecture" "$stage/devices/$architecture/hcddl"
done

program="$stage/devices/$(uname -m)/hcddl"
"$program" man "$stage/man/man1"
"$program" completions bash >"$stage/completions/hcddl.bash"
"$program" completions fish >"$stage/completions/hcddl.fish"
"$program" completions zsh >"$stage/completions/_hcddl"
cp LICENSE-* "$stage/licenses"
python3 scripts/third_party.py >"$stage/licenses/THIRD-PARTY.txt"

for architecture in "${architectures[@]}"; do
    archive "$architecture"
done
python_wheel x86_64
python_wheel aarch64
SOURCE_DATE_EPOCH="$epoch" maturin sdist --manifest-path python/Cargo.toml --out "$out"
(cd "$out" && sha256sum hcddl-* >SHA256SUMS)

mkdir -p dist
rm -f dist/hcddl-*
mv "$out"/* dist
rm -rf "$stage"
ls -l dist
