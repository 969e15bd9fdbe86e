//! Cross-compiles the device programs that a source install lacks.

mod source;

use super::Programs;
use super::programs::catalogue::Catalogue;
use crate::app::{Context, Error, Usage};
use anyhow::Context as _;
use hcddl_deploy::deploy::controller::ControlDir;
pub(super) use hcddl_deploy::deploy::controller::binary::SUPPORTED as ARCHITECTURES;
use hcddl_deploy::deploy::controller::binary::{Platform, architecture};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

const SCRIPT: &str = "scripts/cross.sh";

/// Options of [`build`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct BuildOptions {
    /// `x86_64`, `aarch64` or `armv7`. Default: those that have no program yet.
    pub architectures: Vec<String>,
    /// A checkout, a source archive or a git URL. Default: the source that this program was installed from.
    pub source: Option<String>,
}

/// Builds programs for devices into `~/.hcddl/bin`, like `hcddl deploy build`, and returns their paths.
///
/// The compiler writes its progress to standard error.
///
/// ```no_run
/// # use hcddl::app::{self, *};
/// # let registry = hcddl::Registry::default();
/// # let cx = Context::new(&registry);
/// let mut options = deploy::BuildOptions::default();
/// options.architectures.push("aarch64".to_owned());
/// let built = deploy::build(&cx, &options, &deploy::Programs::new("/usr/local/bin/hcddl"))?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// The source is missing or of another version, or the build fails.
pub fn build(cx: &Context<'_>, options: &BuildOptions, programs: &Programs) -> Result<Vec<PathBuf>, Error> {
    cx.call(|| {
        let wanted = wanted(options, programs)?;
        if wanted.is_empty() {
            cx.note("build", "every architecture has a program; name one to build it again");
            return Ok(Vec::new());
        }
        let cache = programs.binaries()?.cache.context("HOME is not set; programs are stored below it")?;
        let (cache, scratch) = (std::path::absolute(cache)?, ControlDir::create()?);
        let source = source::find(options.source.as_deref(), scratch.path())?;
        let build = |name| {
            cx.step("build", &format!("{name}, from `{}`", source.display()));
            cx.note("build", &estimate(std::thread::available_parallelism().map_or(1, usize::from)));
            compile(&source, name, &cache)
        };
        wanted.into_iter().map(build).collect()
    })
}

/// The range reaches from a recent desktop processor to the 2 GHz server of docs/performance.md.
fn estimate(cores: usize) -> String {
    const CPU_MINUTES: usize = 48;
    // The largest crates depend on each other, so more cores stop helping.
    const SERIAL_MINUTES: usize = 10;
    let minutes = CPU_MINUTES.div_ceil(cores).max(SERIAL_MINUTES);
    let plural = if cores == 1 { "" } else { "s" };
    format!(
        "an architecture's first build takes about {} to {minutes} minutes on a PC with {cores} core{plural}",
        minutes / 2
    )
}

fn wanted(options: &BuildOptions, programs: &Programs) -> anyhow::Result<Vec<&'static str>> {
    let named: Vec<&str> = options.architectures.iter().map(|name| architecture(name)).collect();
    if let Some(other) = named.iter().find(|name| !ARCHITECTURES.contains(name)) {
        return Err(
            Usage(format!("cannot build for `{other}`; choose from {}", ARCHITECTURES.join(", "))).into()
        );
    }
    let catalogue = Catalogue::new(programs)?;
    let is_wanted = |name: &&str| named.contains(name) || named.is_empty() && catalogue.first(name).is_none();
    Ok(ARCHITECTURES.into_iter().filter(is_wanted).collect())
}

fn compile(source: &Path, name: &str, cache: &Path) -> anyhow::Result<PathBuf> {
    let folder = cache.join(name);
    fs::create_dir_all(&folder).with_context(|| format!("cannot create `{}`", folder.display()))?;
    let (partial, program) = (folder.join(format!("hcddl.part{}", std::process::id())), folder.join("hcddl"));
    // The source may be temporary, or belong to cargo.
    let target = std::env::var_os("CARGO_TARGET_DIR").filter(|dir| !dir.is_empty());
    let target = std::path::absolute(target.map_or_else(|| cache.with_file_name("build"), PathBuf::from))?;
    let mut command = Command::new("bash");
    command.args([SCRIPT, name]).arg(&partial).current_dir(source).env("CARGO_TARGET_DIR", target);
    let status =
        command.stdin(Stdio::null()).stdout(std::io::stderr()).status().context("cannot start `bash`")?;
    let problem = match Platform::new(name).inspect(&partial) {
        _ if !status.success() => Some(format!("`{SCRIPT}` ended with {status}; its output is above")),
        inspected => inspected.err().map(|why| format!("its result {why}")),
    };
    if let Some(problem) = problem {
        let _ = fs::remove_file(&partial);
        anyhow::bail!("the build for {name} failed: {problem}");
    }
    // The user may have built the former one by hand.
    let kept = if program.exists() { fs::rename(&program, folder.join("hcddl.old")) } else { Ok(()) };
    kept.and_then(|()| fs::rename(&partial, &program))
        .with_context(|| format!("cannot write `{}`", program.display()))?;
    Ok(program)
}
