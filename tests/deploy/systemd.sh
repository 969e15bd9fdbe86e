#!/usr/bin/env bash
# A hub and a site, each under a real `systemd --user`, lose power in mid-run. At the next boot the machine has another
# name, and the network and the site's data each come SECONDS late. Needs root. Usage: systemd.sh HCDDL FOLDER SECONDS
set -Eeuo pipefail
hcddl=$1 folder=$2 late=$3

if [ $$ != 1 ]; then
    group=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET)/hcddl-services-$$
    mkdir "$group"
    trap 'find "$group" -depth -type d -delete || true' EXIT
    sh -c 'echo $$ >"$0/cgroup.procs" && exec "$@"' "$group" \
        unshare --net --mount --uts --cgroup --pid --fork --kill-child --mount-proc bash "$0" "$@"
    exit
fi

cd "$folder"
trap 'echo "line $LINENO failed"; tail -n 30 hub/journal site/journal' ERR
mount -t tmpfs tmpfs /run
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mkdir -p /run/systemd/system bin nas
# Only logind is missing, which would start the managers.
install -m 755 <(printf '#!/bin/sh\necho Linger=yes\n') bin/loginctl

as() { env -i HOME="$folder/$1" XDG_RUNTIME_DIR="/run/$1" PATH="$folder/bin:/usr/bin:/bin" "${@:2}"; }
eventually() {
    for _ in $(seq 1200); do
        "$@" >/dev/null 2>&1 && return
        sleep 0.25
    done
    return 1
}
boot() {
    local settings=$1/.config/systemd/user/service.d
    mkdir -p -m 700 "/run/$1" "$settings"
    printf '[Service]\nStandardOutput=append:%s\n' "$folder/$1/journal" >"$settings/journal.conf"
    as "$1" sh -c 'echo $$ >"$(mktemp -d -p /sys/fs/cgroup)/cgroup.procs" && exec /lib/systemd/systemd --user' >>"$1/journal" 2>&1 &
    eventually as "$1" systemctl --user show-environment
}
is_training() { grep -E '"commits": ?([2-9]|[0-9]{2})' site/.hcddl/restricted/runs/*/nodes/global/progress.json; }
has_no_unit() { ! compgen -G "$1/.config/systemd/user/hcddl-*"; }
doctor_warns() { { as site "$hcddl" doctor 2>&1 || true; } | grep 'keeps failing'; }

{ echo x,y; seq 100 | awk '{ print $1 % 10 "," ($1 % 10 > 4) }'; } >nas/rows.csv
cat >s.yml <<END
topology: flat(1)
model: softmax
data: {name: table, train: rows.csv, label: y}
training: {rounds: 60, batch_size: 4, local: {steps: 1}}
devices: {workers: fixed(100ms)}
deploy: {paced: true, threads: 1, data: local, placement: {global: raspberrypi, worker1: raspberrypi}}
END
hostname raspberrypi
ip link set lo up
ip address add 10.9.0.1/32 dev lo
boot hub
boot site
as hub "$hcddl" deploy token tokens
device=("$hcddl" node --join 10.9.0.1:7600 --own-program --token tokens/device.token --autostart)
as site "${device[@]}" --data-dir absent && false
has_no_unit site
as site "${device[@]}" --data-dir nas
as hub "$hcddl" deploy s.yml --join 10.9.0.1:7600 --token tokens/controller.token --out run --autostart
eventually is_training

# As the first process of its namespace, this script reaches only what it has started.
kill -KILL -1
wait
[ ! -e run/summary.json ]
rm -r /run/hub /run/site
hostname kitchen
ip address delete 10.9.0.1/32 dev lo
mv nas unmounted
boot hub
boot site
eventually doctor_warns
sleep "$late"
ip address add 10.9.0.1/32 dev lo
sleep "$late"
mv unmounted nas

eventually has_no_unit hub
as site "$hcddl" node --remove-autostart
has_no_unit site
