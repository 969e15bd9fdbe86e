"""Compares hcddl with ansible-core on generated inventories: inventories.py HCDDL FIRST_SEED END_SEED.

Both programs get an `ssh` that connects nowhere, and records what the real one makes of its arguments.
"""

import json
import os
import random
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import yaml

SSH = """#!/bin/sh
[ "$1" = -G ] && exec {ssh} -F /dev/null "$@"
{ssh} -G -F /dev/null "$@" >"$RECORDS/$$"
echo 'No route to host' >&2
exit 255
"""
COMPARED = ("hostname", "user", "port", "identityfile", "proxyjump", "stricthostkeychecking", "hostkeyalias")
GROUPS = ["west", "east", "attic", "boards"]
HOSTS = ["gate", "pi[08:09]", "node-a.lan:2201", "me@box", "192.0.2.7"]
NAMES = ["gate", "pi08", "pi09", "node-a.lan", "me@box", "192.0.2.7"]
VAULTED = "secret: !vault |\n  $ANSIBLE_VAULT;1.1;AES256\n  3132\n"


def variables(rng):
    n = rng.randrange(10, 99)
    users = [f"u{n}", "{{ login | default('nobody') }}", "{{ group_names | first }}"]
    users += ["{{ 'a' if far | default(false) else 'b' }}", "{{ lookup('env', 'WHO') | upper }}"]
    addresses = [f"198.51.100.{n}", f"x@h{n}", "{{ inventory_hostname_short }}.test"]
    addresses += ["{{ inventory_hostname.split('@')[-1] }}"]
    choices = {
        "ansible_user": users,
        "ansible_ssh_user": users,
        "ansible_host": addresses,
        "ansible_ssh_host": addresses,
        "ansible_port": [2200 + n, "{{ 2000 + offset | default(1) }}"],
        "ansible_ssh_port": [2300 + n],
        "ansible_private_key_file": [f"~/key{n}"],
        "ansible_ssh_private_key_file": ["{{ inventory_dir }}/my key"],
        "ansible_host_key_checking": [True, False, "no"],
        "ansible_ssh_args": [f"-o User=first{n}", f"-p 24{n} -o ControlMaster=auto", "-o StrictHostKeyChecking=yes"],
        "ansible_ssh_common_args": [f"-o ProxyJump=j{n}", "-o ProxyJump=j{{ hostvars['gate'].offset | default(0) }}"],
        "ansible_ssh_extra_args": [f'-4 -o "HostKeyAlias a#{n}" -l last{n}'],
        "login": [f"l{n}", "{% if far is defined %}x{% else %}y{% endif %}"],
        "offset": [n, "{{ groups['all'].index(inventory_hostname) }}"],
        "far": [True, False, "{{ inventory_hostname.startswith('pi') }}"],
        "unused": ["{{ missing | no_such_filter }}"],
    }
    return {key: rng.choice(choices[key]) for key in rng.sample(sorted(choices), rng.randrange(4))}


def generate_groups(rng):
    groups = {name: {"hosts": {}, "children": {}, "vars": variables(rng)} for name in ["all", "ungrouped", *GROUPS]}
    for index, name in enumerate(GROUPS):
        groups[name]["children"] = {child: None for child in GROUPS[index + 1 :] if rng.random() < 0.25}
        if rng.random() < 0.3:
            groups[name]["vars"]["ansible_group_priority"] = rng.randrange(4)
    for host in HOSTS:
        for name in rng.sample(sorted(groups), rng.randint(1, 3)):
            groups[name]["hosts"][host] = variables(rng)
    return groups


def as_ini(groups, rng):
    lines = ["; generated"]
    for name, group in groups.items():
        lines.append(f"[{name}] # hosts")
        for host, own in group["hosts"].items():
            lines.append(" ".join([host, *(f"{k}={shlex.quote(str(v))}" for k, v in own.items()), "# a host"]))
        lines += [f"[{name}:children]", *group["children"], f"[{name}:vars]"]
        lines += [rng.choice([f"{k}={v}", f"{k} = {v!r} # why"]) for k, v in group["vars"].items()]
    return "\n".join(lines)


def as_yaml(value):
    return yaml.safe_dump(value, sort_keys=False).replace(": false", ": no") if value else ""


def generate(seed, root):
    """Writes a project, and returns the flags and the environment for both programs."""
    rng = random.Random(seed)
    groups = generate_groups(rng)
    source, files = [
        ("site/hosts", {"site/hosts": as_ini(groups, rng)}),
        ("site/hosts", {"site/hosts": "# no ending\n" + as_yaml(groups)}),
        ("site", {"site/1.ini": as_ini(groups, rng), "site/2.yml": as_yaml(generate_groups(rng)), "site/a.md": "x"}),
        ("site/hosts.json", {"site/hosts.json": json.dumps(groups)}),
    ][seed % 4]
    endings = [".yml", ".yaml", "/a.yml", "/b", "/c/d.yaml", "/z.yml~", "/.z.yml", "/z.txt", "/z.d/a.yml"]
    for stem in [f"group_vars/{name}" for name in groups] + [f"host_vars/{name}" for name in NAMES]:
        for ending in rng.sample(endings, rng.randrange(3)):
            files[f"site/{stem}{ending}"] = as_yaml(variables(rng)) + rng.choice(["", VAULTED])
    defaults = ["remote_user = cfg ; me", "remote_port: 2500", "private_key_file=keys/a", "host_key_checking = False"]
    ssh = rng.choice(["", "ssh_args = -C\n  -o HostKeyAlias=cfg", "ssh_common_args = '-o ProxyJump=cfg'"])
    lines = ["[defaults]", f"inventory = {source}", *rng.sample(defaults, 2), "[ssh_connection]", ssh]
    files["ansible.cfg"] = "\n".join(lines)
    files["s.yml"] = "topology: flat(5)\ndata: digits\nmodel: softmax\n"
    files["bin/ssh"] = SSH.format(ssh=shutil.which("ssh"))
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    (root / "bin/ssh").chmod(0o755)
    flags = rng.sample([f"-i{source}", "-uflag", "--private-key=flag"], rng.randrange(4))
    env = {"PATH": f"{root}/bin:{os.environ['PATH']}", "HOME": str(root), "LC_ALL": "C.UTF-8", "WHO": "who"}
    return flags, env | dict(rng.sample([("ANSIBLE_REMOTE_USER", "env"), ("ANSIBLE_REMOTE_PORT", "26")], seed % 3))


def connections(command, root, env):
    with tempfile.TemporaryDirectory() as records:
        env = env | {"RECORDS": records}
        done = subprocess.run(command, cwd=root, env=env, input="", capture_output=True, text=True, check=False)
        found = [path.read_text().splitlines() for path in Path(records).iterdir()]
    settings = {tuple(line for line in lines if line.split()[0] in COMPARED) for lines in found}
    return settings, done.stdout + done.stderr


def compare(hcddl, seed, root):
    flags, env = generate(seed, root)
    ansible = [Path(sys.executable).with_name("ansible"), "all", "-f1", "-m", "raw", "-a", "true", *flags]
    expected, said = connections(ansible, root, env)
    order = re.findall(r"^(\S+) \| UNREACHABLE", said, re.MULTILINE)
    assert sorted(order) == sorted(NAMES), f"seed {seed}: {said}"
    found = set()
    # One by one, because hcddl takes hosts with one address and port for one machine.
    for name in NAMES:
        placement = f"--set=deploy.placement={{global: '{name}', worker1: '{name}'}}"
        command = [hcddl, "deploy", "check", "s.yml", "--set=topology=flat(1)", f"-l{name}", placement, *flags]
        settings, said = connections(command, root, env)
        assert settings, f"seed {seed}: {said}"
        found |= settings
    assert found == expected, f"seed {seed}: only hcddl {found - expected}, only Ansible {expected - found}"
    _, said = connections([hcddl, "deploy", "plan", "s.yml", "--set=deploy.placement={global: x}", *flags], root, env)
    assert ", ".join(order) in said, f"seed {seed}: Ansible's order is {order}: {said}"


def compare_limits(hcddl, root):
    _, env = generate(0, root)
    (root / "pis").write_text("[pi]\npi[1:9]\n[west]\npi2\npi7\ngate\n")
    (root / "retry").write_text("pi3\ngate\n")
    for limit in [
        "pi[5:7]",
        "pi[-1]",
        "pi[6:]",
        "west[0],pi9",
        "pi:&west",
        "all:!west",
        "!pi",
        "p?[12]*",
        "~pi[3-5]|g",
        "@retry",
    ]:
        flags = ["-ipis", f"--limit={limit}"]
        _, said = connections([Path(sys.executable).with_name("ansible"), "all", "--list-hosts", *flags], root, env)
        expected = re.findall(r"^    (\S+)$", said, re.MULTILINE)
        _, said = connections([hcddl, "deploy", "status", "--timeout=1s", *flags], root, env)
        found = re.findall(r"^(pi\d|gate)  ", said, re.MULTILINE)
        assert expected and sorted(found) == sorted(expected), f"{limit}: Ansible takes {expected}: {said}"


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        compare_limits(Path(sys.argv[1]).resolve(), Path(folder))
    for number in range(int(sys.argv[2]), int(sys.argv[3])):
        with tempfile.TemporaryDirectory() as folder:
            compare(Path(sys.argv[1]).resolve(), number, Path(folder))
