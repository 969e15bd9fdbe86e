# The environment of both gates.
set -euo pipefail
cd "$(dirname "$0")/.."
export CARGO_TERM_COLOR=never PATH="$PATH:$HOME/.cargo/bin"

# Everything is compiled once: what would speed up the next build, and what debuggers read, would take a fifth of the time.
export CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=0 RUSTC_WRAPPER="$PWD/.ci/rustc"

# Half of the tests wait for processes and timers: more of them than there are processors keep these busy.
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

# The longest tests of the lab, which only .ci/full runs.
slow_lab=(lab::matrix:: lab::spares:: lab::rendered:: ::secure_aggregation_goes_on_without_two ::a_partition_in_mid_round_heals
    lab::logs:: ::asynchronous_runs_survive ::peers_go_on_after_a_partition ::a_server_is_found_again
    lab::nodes::synchronous_runs_have ::a_server_on_two_networks ::one_run_at_a_time)

# Likewise the longest simulations.
slow_sweeps=(device::a_machine_with_a_gigabyte servers::a_server_that_is_lost servers::slices_repeat faults::pulling_and_compression
    determinism::looking_ahead memory::a_slow_way_up memory::a_root_that_is_away relay::runs_repeat_continue)
