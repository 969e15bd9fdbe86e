# Prints what this user has of hcddl on a host, with tabs between the fields; see contents.rs. Inputs: $name, $installed.

kibibytes() { du -sk "$@" 2>/dev/null | awk '{ sum += $1 } END { print sum + 0 }'; }
hash=$(printf %064d 0 | sed 's/0/[0-9a-f]/g')

for root in "${HOME%/}/.hcddl" "/var/tmp/hcddl-$(id -u)" "/tmp/hcddl-$(id -u)"; do
    # Another user may have taken a name outside the home directory.
    [ -O "$root" ] && { [ "$root" = "${HOME%/}/.hcddl" ] || [ ! -L "$root" ]; } || continue
    for base in "$root" "$root/hosts/$name"; do
        [ -d "$base" ] || continue
        program=$installed
        for other in "$base"/bin/$hash/hcddl "$base"/python-cache/hcddl-* "$(command -v hcddl)"; do
            # One that was pushed on trial may not run here.
            [ -z "$program" ] && "$other" remote --help >/dev/null 2>&1 && program=$other
        done
        printf 'base\t%s\t%s\n' "$base" "$program"
        holder=$([ ! -s "$base/lock" ] || flock -n "$base/lock" true 2>/dev/null || cat "$base/lock")
        for dir in "$base"/runs/*; do
            [ ! -d "$dir" ] || printf 'run\t%s\t%s\t%s\t%s\n' "${dir##*/}" "$(kibibytes "$dir")" "$holder" "$(cat "$dir/agent.json" 2>/dev/null)"
        done
        printf 'cache\t%s\t%s\n' programs "$(kibibytes "$base"/bin/$hash)" data "$(kibibytes "$base"/data/$hash*)" \
            python "$(kibibytes "$base/python-cache")"
        printf 'files\t%s\n' "$(kibibytes "$base"/files/*/*)"
    done
done
