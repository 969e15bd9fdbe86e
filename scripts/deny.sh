#!/bin/sh
# Licences, sources and known advisories of the dependencies, by cargo-deny. The first two follow from Cargo.lock and deny.toml alone:
# where these are as they were when they were last found to be right (scripts/deny.sum), cargo-deny is not built for them, which takes
# minutes.
set -eu
cd "$(dirname "$0")/.."
advisories=no
if git ls-remote --quiet --exit-code https://github.com/rustsec/advisory-db HEAD >/dev/null 2>&1; then
    advisories=yes
else
    echo "skipped: known advisories; their database at github.com/rustsec/advisory-db cannot be reached"
fi
if [ "$advisories" = no ] && ! cargo deny --version >/dev/null 2>&1 && sha256sum --check --status scripts/deny.sum; then
    echo "licences and sources: Cargo.lock and deny.toml are as they were when they were last checked"
    exit
fi
cargo deny --version >/dev/null 2>&1 || cargo install cargo-deny --locked --debug
cargo deny check licenses bans sources
sha256sum Cargo.lock deny.toml >scripts/deny.sum
[ "$advisories" = no ] || cargo deny check advisories
