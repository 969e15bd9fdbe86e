//! Inventories mean what they mean to ansible-core; `inventories.py` generates and compares them.

use std::path::Path;
use std::process::Command;

#[test]
#[ignore = "needs Python with ansible-core, and ssh"]
fn generated_inventories_give_the_connections_of_ansible() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut command = Command::new(crate::python::interpreter(root));
    let output = command
        .arg(root.join("tests/inventories.py"))
        .args([env!("CARGO_BIN_EXE_hcddl"), "0", "5"])
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// The table and the messages of `deploy plan` for a server and a worker.
fn plan(inventory: &str) -> String {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("hosts"), inventory).unwrap();
    std::fs::write(dir.path().join("s.yml"), "topology: flat(1)\ndata: digits\nmodel: softmax\n").unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_hcddl"));
    let output = command
        .args(["deploy", "plan", "s.yml", "-i", "hosts", "-u", "pi"])
        .current_dir(&dir)
        .output()
        .unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[test]
fn one_address_behind_two_jump_hosts_is_two_machines() {
    let hosts = "a\nb\n[all:vars]\nansible_host=10.0.0.2\nansible_port=23\nansible_ssh_common_args=-J gate";
    let said = plan(&format!("{hosts}-{{{{ inventory_hostname }}}}"));
    assert!(
        said.contains("\nb ") && said.contains("pi@10.0.0.2:23") && !said.contains("one machine"),
        "{said}"
    );
    assert!(plan(hosts).contains("one machine"));
}

#[test]
fn mistakes_name_their_line_and_matter_only_in_the_pool() {
    for (inventory, expected) in [
        ("a\nb Ansible_Port=23\n", "hosts:2: Ansible_Port: has no effect"),
        ("a\nb ansible_user={{x}} x={{ansible_user}}\n", "in a loop"),
        ("a\nb ansible_ssh_args='-C gate'\n", "hosts:2: ansible_ssh_args: `gate` is not"),
        ("all:\n  vars:\n\tx: '{{ y }}'\n", "hosts:3: a tab"),
        ("other ansible_connection=winrm\n[pool]\na\nb\n", "pi@b:"),
    ] {
        let said = plan(inventory);
        assert!(said.contains(expected), "{inventory}: {said}");
    }
}
