# Prints `key=value` lines about a host's storage and network; see location.rs. Inputs: $name, $pushes.

# Whether files can be written in a directory and, if a program is pushed, executed there.
usable() {
    trial=$(mktemp "$1/.hcddl-XXXXXX" 2>/dev/null) || return 1
    chmod 700 "$trial" && { [ "$pushes" = false ] || "$trial" 2>/dev/null; }
    verdict=$?
    rm -f "$trial"
    return $verdict
}
holder() { [ ! -s "$1" ] || flock -n "$1" true 2>/dev/null || cat "$1"; }

base=${HOME%/}/.hcddl
dir=$HOME
[ -d "$base" ] && dir=$base
if ! usable "$dir"; then
    base=
    for parent in /var/tmp /tmp; do
        dir=$parent/hcddl-$(id -u)
        usable "$parent" && mkdir -m 700 "$dir" 2>/dev/null
        # Another user may have taken the name.
        [ ! -L "$dir" ] && [ -O "$dir" ] && usable "$dir" && base=$dir && break
    done
fi
echo "base=$base"
echo "filesystem=$(stat -f -c %T "$dir" 2>/dev/null)"
read -r boot </proc/sys/kernel/random/boot_id && inode=$(stat -L -c %d:%i "$dir") && echo "volume=$boot:$inode"
df -Pk "$dir" 2>/dev/null | { read -r _; read -r _ _ _ free _; echo "free=$free"; }
echo "holder=$(holder "$base/lock")"
echo "shared_holder=$(holder "$base/hosts/$name/lock")"

PATH=$PATH:/usr/sbin:/sbin
if command -v ip >/dev/null; then
    ip -o addr | while read -r _ interface _ network _; do echo "address=$interface $network"; done
else
    for address in $(hostname -I 2>/dev/null); do echo "address=any $address"; done
fi
