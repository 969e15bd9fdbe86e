//! Finds the source code of this version.

use super::SCRIPT;
use crate::app::Usage;
use crate::app::deploy::programs::python;
use anyhow::Context as _;
use hcddl_domain::text::in_line;
use hcddl_plan::release;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Returns the root of the source. Archives and repositories are unpacked below `scratch`.
pub fn find(given: Option<&str>, scratch: &Path) -> anyhow::Result<PathBuf> {
    let places = match given {
        Some(place) => vec![place.to_owned()],
        None => known_places()?,
    };
    let mut problems = Vec::new();
    for (index, place) in places.iter().enumerate() {
        match open(place, &scratch.join(index.to_string())) {
            Ok(root) => return Ok(root),
            Err(error) => problems.push(format!("`{place}`: {error:#}; ")),
        }
    }
    let (version, problems) = (release::VERSION, problems.concat());
    let next = "name a checkout, an sdist or a git URL with --source";
    Err(Usage(format!("found no source of hcddl {version}; {problems}{next}")).into())
}

fn known_places() -> anyhow::Result<Vec<String>> {
    // pip builds in a temporary folder, whose name another user could take afterwards.
    let is_trusted = |dir: &&str| {
        let owners = [0, rustix::process::geteuid().as_raw()];
        fs::symlink_metadata(dir).is_ok_and(|found| owners.contains(&found.uid()))
    };
    let of_pip = python::installation()?.and_then(|installation| installation.source);
    let compiled_in = Some(env!("CARGO_MANIFEST_DIR")).filter(is_trusted).map(str::to_owned);
    let here = Path::new(SCRIPT).is_file().then(|| ".".to_owned());
    Ok([of_pip, compiled_in, repository_of_cargo_install(), here].into_iter().flatten().collect())
}

/// Cargo deletes old checkouts, but keeps the origin of what it installed: `hcddl 1.0.0 (git+URL?branch=main#COMMIT)`.
fn repository_of_cargo_install() -> Option<String> {
    let list =
        fs::read_to_string(std::env::current_exe().ok()?.parent()?.with_file_name(".crates.toml")).ok()?;
    let origin = list.split_once(&format!("\"hcddl {} (git+", release::VERSION))?.1.split_once(")\"")?.0;
    let (url, commit) = origin.rsplit_once('#')?;
    Some(format!("{}#{commit}", url.split('?').next()?))
}

fn open(place: &str, scratch: &Path) -> anyhow::Result<PathBuf> {
    let path = Path::new(place);
    let dir = if path.is_dir() {
        path.canonicalize()?
    } else if path.is_file() {
        unpack(path, scratch).context("expected a .tar.gz or .crate archive")?
    } else {
        anyhow::ensure!(place.contains(':'), "no such file or directory");
        clone(place, scratch)?
    };
    // pip knows the folder `python` of a checkout.
    let root = if dir.ends_with("python") && !dir.join(SCRIPT).is_file() { dir.parent() } else { None };
    let root = root.unwrap_or(&dir);
    let version = version(root).context("it has no Cargo.toml of hcddl")?;
    anyhow::ensure!(version == release::VERSION, "it is version {}", in_line(&version));
    anyhow::ensure!(root.join(SCRIPT).is_file(), "it has no `{SCRIPT}`");
    Ok(root.to_owned())
}

fn version(root: &Path) -> Option<String> {
    let manifest: toml::Table = fs::read_to_string(root.join("Cargo.toml")).ok()?.parse().ok()?;
    let package = manifest.get("package")?;
    let inherited = || manifest.get("workspace")?.get("package")?.get("version")?.as_str();
    let version = package.get("version")?.as_str().or_else(inherited)?;
    (package.get("name")?.as_str()? == "hcddl").then(|| version.to_owned())
}

fn unpack(archive: &Path, into: &Path) -> std::io::Result<PathBuf> {
    tar::Archive::new(flate2::read::GzDecoder::new(fs::File::open(archive)?)).unpack(into)?;
    let entries = fs::read_dir(into)?.collect::<Result<Vec<_>, _>>()?;
    Ok(if let [only] = &entries[..] { only.path() } else { into.to_owned() })
}

/// Accepts cargo's `URL#REVISION` and pip's `git+URL@REVISION#subdirectory=python`.
fn clone(place: &str, into: &Path) -> anyhow::Result<PathBuf> {
    let place = place.trim_start_matches("git+").trim_end_matches("#subdirectory=python");
    let of_pip = || place.rsplit_once('@').filter(|(_, revision)| !revision.contains(['/', ':']));
    let (url, revision) = place.rsplit_once('#').or_else(of_pip).unzip();
    fs::create_dir(into)?;
    let git = |arguments: &[&str]| {
        let output =
            Command::new("git").args(arguments).current_dir(into).output().context("cannot start `git`")?;
        let said = String::from_utf8_lossy(&output.stderr);
        anyhow::ensure!(output.status.success(), "git: {}", in_line(said.lines().next().unwrap_or("failed")));
        Ok(())
    };
    git(&["clone", "--quiet", "--", url.unwrap_or(place), "."])?;
    match (revision, release::commit()) {
        (Some(revision), _) => {
            anyhow::ensure!(!revision.starts_with('-'), "`{revision}` is not a revision");
            git(&["checkout", "--quiet", revision, "--"])?;
        }
        // A repository without this program's commit is judged by its version.
        (None, Some(commit)) => _ = git(&["checkout", "--quiet", commit, "--"]),
        (None, None) => {}
    }
    Ok(into.to_owned())
}
