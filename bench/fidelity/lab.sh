#!/usr/bin/env bash
# A server and N workers as network namespaces around one router; every cable has the same rate and delay both ways.
# Needs root and iproute2.
#   lab.sh up PREFIX N MBIT DELAY_MS [LOSS_PERCENT]     DELAY_MS: one way of each cable; 0: the kernel's tbf, else tests/lab/delay.rs,
#                                                       which also loses frames
#   lab.sh down PREFIX
#   LAB_CONGESTION=bbr: hosts whose TCP is BBR instead of CUBIC
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
prefix=$2
router=10.9.0.254

down() {
    local ns pid
    for ns in $(ip netns list | awk '{print $1}' | grep -E "^$prefix-(x|s|w[0-9]+)$" || true); do
        # A number may have been given to another process since.
        pid=$(cat "/run/$ns.delay.pid" 2>/dev/null) && grep -qsaF "/run/netns/$ns" "/proc/$pid/cmdline" && kill "$pid"
        rm -f "/run/$ns.delay.pid"
        ip netns del "$ns"
    done
}

host() {
    local name=$1 address=$2 mbit=$3 delay=$4 loss=$5 burst=8kb
    # Above this rate one core cannot cut what a card is handed into pieces of 8 kB.
    [ "$delay" != 0 ] || [ "$mbit" -le 300 ] || burst=128kb
    ip netns add "$prefix-$name"
    if [ "$delay" = 0 ]; then
        ip link add "v-$name" netns "$prefix-x" type veth peer name eth0 netns "$prefix-$name"
        ip netns exec "$prefix-$name" tc qdisc add dev eth0 root tbf rate "${mbit}mbit" burst $burst latency 300ms
        ip netns exec "$prefix-x" tc qdisc add dev "v-$name" root tbf rate "${mbit}mbit" burst $burst latency 300ms
    else
        chrt -f 40 "$FIDELITY_DIR/delay" "$delay" "$mbit" "$loss" "/run/netns/$prefix-$name" eth0 "/run/netns/$prefix-x" "v-$name" \
            </dev/null >/dev/null 2>&1 &
        echo $! >"/run/$prefix-$name.delay.pid"
        for _ in $(seq 100); do
            ip -n "$prefix-x" link show "v-$name" >/dev/null 2>&1 &&
                ip -n "$prefix-$name" link show eth0 >/dev/null 2>&1 && break
            sleep 0.02
        done
    fi
    ip -n "$prefix-x" link set "v-$name" up
    ip -n "$prefix-x" addr add "$router" peer "$address" dev "v-$name"
    ip -n "$prefix-$name" link set eth0 up
    ip -n "$prefix-$name" addr add "$address" peer "$router" dev eth0
    # By the route, not by the socket: a connection that began under this machine's BBR stays paced under CUBIC.
    ip -n "$prefix-$name" route add 10.9.0.0/24 via "$router" congctl "${LAB_CONGESTION:-cubic}"
    ip -n "$prefix-$name" link set lo up
}

case $1 in
    up)
        down
        ip netns add "$prefix-x"
        # What waits in a bridge of the same kernel is still charged to its sender, who would feel the queue of a switch.
        ip netns exec "$prefix-x" sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'
        host s 10.9.0.1 "$4" "$5" "${6:-0}"
        for i in $(seq 0 $(($3 - 1))); do host "w$i" "10.9.0.$((i + 10))" "$4" "$5" "${6:-0}"; done
        ;;
    down) down ;;
    *) sed -n '2,7p' "$0" ;;
esac
