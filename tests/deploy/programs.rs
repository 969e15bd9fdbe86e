//! Which program a host gets, and `hcddl deploy build`. The host is this machine with another `uname` and `getconf`.

use super::site::Site;
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::process::Command;

const VERSION: &str = env!("CARGO_PKG_VERSION");
const CHECK: &str = "deploy check s.yml -i hosts.ini";

fn write(site: &Site, path: &str, bytes: impl AsRef<[u8]>) {
    fs::create_dir_all(site.path(path).parent().unwrap()).unwrap();
    fs::write(site.path(path), bytes).unwrap();
}

fn host(machine: &str, bits: u32, page: u32) -> Site {
    let site = Site::new(&format!("port: {}", hcddl_deploy::transport::free_ports(3).unwrap()[0]));
    write(&site, "hosts.ini", "pi ansible_connection=local\n");
    for (tool, script) in [
        ("bin/uname", format!("[ $1 = -m ] && echo {machine} || echo Linux")),
        ("bin/getconf", format!("[ $1 = LONG_BIT ] && echo {bits} || echo {page}")),
    ] {
        write(&site, tool, format!("#!/bin/sh\n{script}\n"));
        fs::set_permissions(site.path(tool), fs::Permissions::from_mode(0o755)).unwrap();
    }
    site
}

fn working() -> String {
    format!("#!/bin/sh\nunset HCDDL_PROGRAM\nexec '{}' \"$@\"\n", env!("CARGO_BIN_EXE_hcddl"))
}

/// The headers of a 64-bit executable with one loaded segment.
fn elf(machine: u8, alignment: u64) -> Vec<u8> {
    let mut bytes = vec![0; 112];
    bytes[..7].copy_from_slice(b"\x7fELF\x02\x01\x01");
    for (offset, value) in [(16, 2), (18, machine), (20, 1), (32, 64), (52, 64), (54, 56), (56, 1), (64, 1)] {
        bytes[offset] = value;
    }
    bytes.extend(alignment.to_le_bytes());
    bytes
}

#[test]
fn programs_are_tried_in_order_and_clean_keeps_those_of_the_user() {
    let site = host("aarch64", 32, 4096);
    write(&site, "archive/hcddl", b"\xcf\xfa\xed\xfe a program for macOS");
    symlink(site.path("archive/hcddl"), site.path("link")).unwrap();
    write(&site, "archive/devices/aarch64/hcddl", "#!/bin/sh\necho GLIBC_2.39 not found >&2; exit 1");
    write(&site, "home/.hcddl/bin/aarch64/hcddl", "#!/bin/sh\necho hcddl 0.0.1");
    write(&site, "archive/devices/armv7/hcddl", working());
    write(&site, "home/.hcddl/data/mine.csv", "1");
    let mut command = site.command("home", "deploy s.yml -i hosts.ini --set training.rounds=1 --out run");
    let output = command.env("HCDDL_PROGRAM", site.path("link")).output().unwrap();
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{said}");
    let order = ["GLIBC_2.39", "is `hcddl 0.0.1`", "devices/armv7"].map(|text| said.find(text).expect(&said));
    assert!(order.is_sorted(), "{said}");
    let count = |folder| fs::read_dir(site.path("home/.hcddl").join(folder)).unwrap().count();
    assert_eq!(count("bin"), 4, "three were pushed, but not the controller's");
    site.expect(0, "deploy clean run --cache");
    assert_eq!(["bin", "bin/aarch64", "data"].map(count), [1; 3]);
}

#[test]
fn a_named_program_that_cannot_run_is_neither_pushed_nor_replaced() {
    let site = host("aarch64", 64, 16384);
    write(&site, "home/.hcddl/bin/aarch64/hcddl", working());
    for (bytes, why) in [
        (elf(183, 4096), "is linked for 4 kB pages, and the host has 16 kB pages"),
        (elf(62, 65536), "is built for x86_64"),
        (elf(183, 65536)[..80].to_vec(), "is not a Linux program"),
        (b"\xcf\xfa\xed\xfe".to_vec(), "is not a Linux program"),
        (b"#!/env/bin/python\nfrom hcddl.__main__ import main".to_vec(), "is pip's launcher"),
    ] {
        write(&site, "given", bytes);
        let said = site.expect(2, "deploy s.yml -i hosts.ini --binary arm64=given");
        assert!(said.contains(why) && said.contains("`hcddl deploy build aarch64`"), "{said}");
    }
    assert_eq!(fs::read_dir(site.path("home/.hcddl/bin")).unwrap().count(), 1);
}

#[test]
fn armv6_does_not_get_the_program_of_armv7() {
    let site = host("armv6l", 32, 4096);
    write(&site, "home/.hcddl/bin/armv7/hcddl", working());
    assert!(site.expect(1, CHECK).contains("Zero W) is not supported"));
    assert!(site.expect(2, "deploy build armv6l").contains("choose from x86_64, aarch64, armv7"));
    assert!(site.expect(2, &format!("{CHECK} --requirements r.txt")).contains("HCDDL_PYTHON"));
}

fn source(site: &Site, version: &str, script: &str) {
    let manifest = "[package]\nname = 'hcddl'\nversion.workspace = true\n[workspace.package]\nversion = ";
    write(site, "source/Cargo.toml", format!("{manifest}'{version}'\n"));
    write(site, "source/scripts/cross.sh", script);
}

#[test]
#[ignore = "gate: a real deployment"]
fn the_command_that_the_error_names_builds_the_missing_program() {
    let site = host("armv7l", 32, 4096);
    assert!(site.expect(1, CHECK).contains("`hcddl deploy build armv7`"));
    source(&site, VERSION, "cp \"$1\" \"$2\"");
    write(&site, "source/armv7", working());
    let pack = "tar czf sdist.tar.gz source && cd source && git init -q && git add . \
                && git -c user.name=t -c user.email=t@example.org commit -qm one && git tag v1";
    assert!(Command::new("sh").args(["-c", pack]).current_dir(site.path("")).status().unwrap().success());
    let url = format!("file://{}", site.path("source").display());
    let built = site.path("home/.hcddl/bin/armv7/hcddl");
    for place in ["source", "sdist.tar.gz", &url, &format!("git+{url}@v1#subdirectory=python")] {
        write(&site, "home/.hcddl/bin/armv7/hcddl", "former");
        let said = site.expect(0, &format!("deploy build armv7l --source {place}"));
        assert!(said.contains("first build takes about"), "{said}");
        assert_eq!(fs::read_to_string(&built).unwrap(), working());
        assert_eq!(fs::read(built.with_extension("old")).unwrap(), b"former");
    }
    for (version, script, code, why) in [
        ("0.0.1", "", 2, "it is version 0.0.1"),
        (VERSION, "echo '#!' >\"$2\"; exit 3", 1, "the build for armv7 failed"),
        (VERSION, "echo text >\"$2\"", 1, "its result is not a Linux program"),
    ] {
        source(&site, version, script);
        let said = site.expect(code, "deploy build armv7 --source source");
        assert!(said.contains(why), "{said}");
    }
    site.expect(0, CHECK);
    site.expect(0, "deploy render s.yml -i hosts.ini --target ansible --out site");
    let playbook = fs::read_to_string(site.path("site/playbook.yml")).unwrap();
    assert!(playbook.contains(&format!("armv7l: \"{}\"", built.display())), "{playbook}");
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_joined_device_runs_the_pushed_program_whatever_it_joined_with() {
    let site = host("armv7l", 32, 4096);
    write(&site, "home/.hcddl/bin/armv7/hcddl", working().replace("unset HCDDL_PROGRAM", ""));
    site.expect(0, "deploy token t");
    let join = format!("--join 127.0.0.1:{}", hcddl_deploy::transport::free_ports(1).unwrap()[0]);
    let devices = ["a", "b", "c"].map(|name| {
        let mut command = site.command(name, &format!("node {join} --token t/device.token --name {name}"));
        command.env("HCDDL_PROGRAM", "/bin/false").stderr(std::process::Stdio::null()).spawn().unwrap()
    });
    let deploy = format!("deploy s.yml {join} --token t/controller.token --set training.rounds=1");
    let output = site.command("home", &deploy).output().unwrap();
    for mut device in devices {
        device.kill().and_then(|()| device.wait()).unwrap();
    }
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
