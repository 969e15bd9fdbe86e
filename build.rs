//! Finds the commit that the program is built from, and lists the examples to embed. Only this package has a build script, so a
//! new commit recompiles none of the crates below it.

use std::path::Path;
use std::process::Command;

/// Hexadecimal digits of a commit that are shown.
const DIGITS: usize = 7;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let commit: String = packaged().or_else(checked_out).unwrap_or_default().chars().take(DIGITS).collect();
    let suffix = if commit.is_empty() { String::new() } else { format!(" ({commit})") };
    println!("cargo::rustc-env=HCDDL_COMMIT={commit}");
    println!("cargo::rustc-env=HCDDL_VERSION={}{suffix}", env!("CARGO_PKG_VERSION"));
    println!("cargo::rustc-env=HCDDL_BUILD_TARGET={}", std::env::var("TARGET").unwrap_or_default());
    embed_examples().expect("the sources include scenarios/ and topologies/");
}

/// Writes the table that `app/init/example.rs` includes.
fn embed_examples() -> std::io::Result<()> {
    let mut files = Vec::new();
    for folder in ["scenarios", "topologies"] {
        println!("cargo::rerun-if-changed={folder}");
        list_files(Path::new(folder), &mut files)?;
    }
    files.sort();
    let mut table = String::new();
    for file in files {
        table += &format!("({file:?}, {:?}),\n", std::fs::read_to_string(&file)?);
    }
    let out = std::env::var_os("OUT_DIR").expect("cargo sets OUT_DIR");
    std::fs::write(Path::new(&out).join("examples.rs"), format!("&[{table}]"))
}

/// Leaves out what editors and runs leave behind in a checkout.
fn list_files(folder: &Path, files: &mut Vec<String>) -> std::io::Result<()> {
    for entry in folder.read_dir()? {
        let path = entry?.path();
        let name = path.to_string_lossy().into_owned();
        if name.contains("/.") || path.ends_with("runs") {
            continue;
        }
        if path.is_dir() {
            list_files(&path, files)?;
        } else if [".yml", ".csv", ".txt", ".json", ".jsonl"]
            .iter()
            .any(|extension| name.ends_with(extension))
        {
            files.push(name);
        }
    }
    Ok(())
}

/// The commit that `cargo package` noted.
fn packaged() -> Option<String> {
    let text = std::fs::read_to_string(".cargo_vcs_info.json").ok()?;
    Some(text.split_once("\"sha1\"")?.1.split('"').nth(1)?.to_owned())
}

fn checked_out() -> Option<String> {
    // Sources unpacked inside another repository must not report that repository's commit.
    if !Path::new(".git").exists() {
        return None;
    }
    // The reflog also changes when the branch is packed and has no file.
    let branch = git(&["symbolic-ref", "-q", "HEAD"]);
    for name in ["HEAD", "logs/HEAD"].into_iter().chain(branch.as_deref()) {
        // Cargo would take a missing file as changed in every build.
        if let Some(path) = git(&["rev-parse", "--git-path", name]).filter(|path| Path::new(path).exists()) {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    git(&["rev-parse", "HEAD"])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
