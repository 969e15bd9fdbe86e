//! The package of Python, tested as its users have it: the module built from this source, beside the package's own
//! files. It needs the environment that `scripts/python.sh` creates.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Once;

const MATRIX: &str = "python/tests/test_matrix.py";

/// The interpreter of the environment that `HCDDL_TEST_VENV` names, or else of the one that the script creates.
pub fn interpreter(root: &Path) -> PathBuf {
    let named = std::env::var_os("HCDDL_TEST_VENV").filter(|path| !path.is_empty());
    let python = root.join(named.unwrap_or_else(|| "target/python".into())).join("bin/python");
    assert!(
        python.exists(),
        "{} is missing: run scripts/python.sh, or set HCDDL_TEST_VENV",
        python.display()
    );
    python
}

/// In the profile of this test.
fn build(target: &str) {
    let here = std::env::current_exe().unwrap();
    let folder = here.iter().nth_back(2).unwrap().to_str().unwrap();
    let profile = if folder == "debug" { "dev" } else { folder };
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["build", target, "--profile", profile]);
    let built = cargo.current_dir(env!("CARGO_MANIFEST_DIR")).output().unwrap();
    assert!(built.status.success(), "{}", String::from_utf8_lossy(&built.stderr));
}

/// Builds the module, so that no test meets a stale one. It lies beside the libraries that this test was linked with.
pub fn module() -> PathBuf {
    static BUILD: Once = Once::new();
    let here = std::env::current_exe().unwrap();
    BUILD.call_once(|| build("--package=hcddl-python"));
    let name = format!("{}_hcddl{}", std::env::consts::DLL_PREFIX, std::env::consts::DLL_SUFFIX);
    here.parent().unwrap().join(name)
}

// Three parts, because pytest uses one core and is the last to finish.
#[test]
#[ignore = "needs Python: run scripts/python.sh"]
fn the_package_passes_its_tests_from_a_to_m() {
    test_package(&["--ignore-glob=*/test_[n-z]*.py", "--ignore", MATRIX, "python/tests"]);
}

#[test]
#[ignore = "needs Python: run scripts/python.sh"]
fn the_package_passes_its_tests_from_n_to_z() {
    build("--example=custom_algorithm");
    build("--example=twins");
    test_package(&["--ignore-glob=*/test_[a-m]*.py", "python/tests"]);
}

#[test]
#[ignore = "needs Python: run scripts/python.sh"]
fn the_package_passes_its_matrix() {
    test_package(&[MATRIX]);
}

fn test_package(selection: &[&str]) {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let python = interpreter(root);
    let folder = tempfile::tempdir().unwrap();
    let package = folder.path().join("hcddl");
    for part in ["", "algorithms", "../_hcddl_command"] {
        std::fs::create_dir(package.join(part)).unwrap();
        for entry in std::fs::read_dir(root.join("python/hcddl").join(part)).unwrap() {
            let path = entry.unwrap().path();
            if path.extension().is_some_and(|ending| ending == "py") {
                std::fs::copy(&path, package.join(part).join(path.file_name().unwrap())).unwrap();
            }
        }
    }
    std::fs::copy(module(), package.join("_hcddl.abi3.so")).unwrap();
    let imports = std::env::join_paths([folder.path(), root.join("tests/pytest_plugins").as_path()]).unwrap();
    let run = |arguments: &[&str]| {
        let mut command = Command::new(&python);
        // Not in the package's own folder, where Python would take the files without the module.
        command.args(arguments).current_dir(root).env("PYTHONPATH", &imports);
        let ended = command.env("HCDDL_BIN", env!("CARGO_BIN_EXE_hcddl")).output();
        let ended = ended.unwrap();
        let said = [&ended.stdout[..], &ended.stderr[..]].map(String::from_utf8_lossy).concat();
        assert!(ended.status.success(), "{arguments:?}: {said}");
        said
    };
    let marks = hcddl_domain::sweep::size("not slow", "");
    let pytest = ["-m", "pytest", "-q", "-m", marks, "-p", "no:cacheprovider", "-p", "no_skips"];
    println!("{}", run(&[&pytest[..], selection].concat()));
    run(&["python/generate.py", "--check"]);
}
