# The routers of lab.sh: a firewall each, with squid or nginx where a host needs one.

# Runs a server on a router, with a /run of its own.
serve() {
    setsid ip netns exec "$1" unshare --mount sh -c "mount -t tmpfs tmpfs /run && mount -t tmpfs tmpfs /dev/shm && $2" \
        </dev/null >>"$dir/routers.log" 2>&1 &
}

# It wants the password `p@ss` of the user `site`, connects only to port 443, and finds names in LAB_DIR/names.
start_squid() {
    hash squid || fail "apt-get install squid"
    touch "$dir/names"
    cat >"$dir/squid.conf" <<END
http_port 192.168.1.1:3128
auth_param basic program /usr/lib/squid/basic_ncsa_auth /run/passwords
acl known proxy_auth REQUIRED
acl https port 443
http_access allow CONNECT https known
hosts_file $dir/names
dns_nameservers 127.0.0.1
visible_hostname router
connect_timeout 3 seconds
max_filedescriptors 1024
pinger_enable off
access_log none
cache_log /dev/null
END
    serve "$1" "echo site:\$(openssl passwd -apr1 p@ss) >/run/passwords && exec squid -N -d 1 -f '$dir/squid.conf'"
}

# Of all that comes to port 443, it passes on only what asks for the name `hub`.
start_nginx() {
    hash nginx || fail "apt-get install nginx libnginx-mod-stream"
    cat >"$dir/nginx.conf" <<'END'
load_module /usr/lib/nginx/modules/ngx_stream_module.so;
daemon off;
events {}
stream {
    map $ssl_preread_server_name $service { hub 192.168.1.2:7600; }
    server { listen 443; ssl_preread on; proxy_pass $service; }
}
END
    serve "$1" "exec nginx -e stderr -c '$dir/nginx.conf'"
}

# Every such host has the same private address, as in different organisations.
nat() {
    local host router allowed='iif lan ct state new tcp dport 443 accept' forwarded=
    host=$(namespace "$1")
    router=$host-router
    ip netns add "$router"
    ip -n "$host" link set eth0 netns "$router"
    join_net "$router" "$1"
    ip link add lan netns "$router" type veth peer name eth0 netns "$host"
    ip -n "$router" addr add 192.168.1.1/24 dev lan
    ip -n "$host" addr add 192.168.1.2/24 dev eth0
    ip -n "$router" link set lan up
    ip -n "$host" link set eth0 up
    ip -n "$host" route add default via 192.168.1.1
    ip netns exec "$router" sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'
    case $2 in
        out) ;;
        forward) forwarded='iif eth0 tcp dport 443 dnat to 192.168.1.2:7600' ;;
        proxy)
            allowed=
            start_squid "$router" ;;
        shared) start_nginx "$router" ;;
        *) fail "no way out is called $2" ;;
    esac
    ip netns exec "$router" nft -f - <<END
table ip router {
    chain in { type nat hook prerouting priority -100; $forwarded
    }
    chain out { type nat hook postrouting priority 100; oif eth0 masquerade; }
    chain through {
        type filter hook forward priority 0; policy drop
        ct state established,related accept
        ct status dnat accept
        $allowed
    }
}
END
    ip netns exec "$router" sysctl -q net.netfilter.nf_conntrack_tcp_loose=0 net.netfilter.nf_conntrack_tcp_timeout_established=8
}
