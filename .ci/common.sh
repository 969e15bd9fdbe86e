# The environment of both gates.
set -euo pipefail
cd "$(dirname "$0")/.."
export CARGO_TERM_COLOR=never PATH="$PATH:$HOME/.cargo/bin"

# Without bytecode, every Python process of the tests would compile its libraries again.
unset PYTHONDONTWRITEBYTECODE

# What .cargo/config.toml sets for two cores, for any number.
export RUST_TEST_THREADS="${RUST_TEST_THREADS:-$((2 * $(nproc) + 1))}"

step() { printf '\n== %s (%s s)\n' "$*" "$SECONDS"; }

step "tools"
if [ "$(id -u)" != 0 ]; then
    echo "the gate needs root for network namespaces and packages; \`cargo test\` runs without it" >&2
    exit 1
fi

lacks() { ! PATH="$PATH:/usr/sbin" hash "$@" 2>/dev/null; }
install() {
    apt-get update
    DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends "$@"
}

# Exports HCDDL_DATA, after downloads if need be. `left_out` skips the tests whose data is still missing.
find_data() {
    [ -z "${has_data:-}" ] || return 0
    has_data=yes left_out=()
    if [ -z "${HCDDL_DATA:-}" ] && [ -d ../shared/data ]; then
        HCDDL_DATA=../shared/data
    fi
    if [ -z "${HCDDL_DATA:-}" ]; then
        echo "left out: lab::*::four_hospitals*, whose data has no download; see tests/README.md"
        left_out=(--skip ::four_hospitals)
        HCDDL_DATA=target/data
        for name in mnist fashion_mnist occupancy tinyshakespeare ud_english_ewt lidar; do
            cargo run --quiet -- data fetch "$name" --to "$HCDDL_DATA"
        done
    fi
    # Each crate's tests run in their own directory.
    HCDDL_DATA="$(cd "$HCDDL_DATA" && pwd)"
    export HCDDL_DATA
    echo "data directory: $HCDDL_DATA"
}

# The longest tests of the lab, which only .ci/full runs.
slow_lab=(lab::matrix:: lab::spares:: lab::rendered:: ::secure_aggregation_goes_on_without_two ::a_partition_in_mid_round_heals
    lab::logs:: ::asynchronous_runs_survive ::peers_go_on_after_a_partition ::a_server_is_found_again
    lab::nodes::synchronous_runs_have lab::real_hosts:: ::one_run_at_a_time lab::sites::four_hospitals
    lab::python:: ::a_data_directory_must_be_the_same ::a_run_ends_with_its_controller ::hosts_that_cannot_take_part_are_named)

# Likewise those that load large datasets.
slow_data=(::fashion_mnist_is_the_same ::every_published_study_resolves ::every_ready_study_resolves
    ::the_configuration_of_the_original_hcddl)

# The names of the tests that are ignored for a reason that starts with this word.
marked() { grep -rh -A1 --include='*.rs' "#\[ignore = \"$1" crates src tests | sed -n 's/.*fn \(\w*\).*/\1/p'; }
# Likewise the tests that are marked as slow.
mapfile -t slow_tests < <(marked slow | sed 's/^/::/')
# The gate runs a sample of these, and .ci/full their whole sweeps.
mapfile -t gate_tests < <(marked gate)
