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
