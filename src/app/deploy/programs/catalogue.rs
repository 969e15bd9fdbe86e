//! The programs that this installation has for devices.

use super::python;
use crate::app::deploy::Programs;
use hcddl_deploy::deploy::controller::binary::{Binaries, Platform, Unfit, architecture};
use std::io::Read;
use std::path::{Path, PathBuf};

pub struct Catalogue {
    binaries: Binaries,
    /// Folders with `<architecture>/hcddl`, in order of preference.
    folders: Vec<PathBuf>,
}

/// The programs to try on a host, in order.
#[derive(Default)]
pub struct Candidates {
    pub paths: Vec<PathBuf>,
    /// A sentence for each program that was ruled out.
    pub rejected: Vec<String>,
}

impl Catalogue {
    pub fn new(programs: &Programs) -> anyhow::Result<Self> {
        let binaries = programs.binaries()?;
        let archive = programs.own.canonicalize().ok().map(|real| real.with_file_name("devices"));
        let wheel = python::installation()?.map(|installation| installation.package.join("devices"));
        let folders = [archive, wheel, binaries.cache.clone()].into_iter().flatten().collect();
        Ok(Self { binaries, folders })
    }

    pub fn candidates(&self, platform: &Platform) -> Candidates {
        // The kernel's architecture comes first: the armv7 program has no vector kernels.
        let architectures: Vec<&str> = platform.architectures().into_iter().rev().collect();
        let given = architectures.iter().filter_map(|name| self.binaries.given.get(*name));
        let mut paths: Vec<PathBuf> = given.cloned().collect();
        // A program that the user named may have components of its own, so no other stands in for it.
        if paths.is_empty() {
            for name in architectures {
                paths.extend(self.own(name));
                let stored = self.folders.iter().map(|folder| folder.join(name).join("hcddl"));
                paths.extend(stored.filter(|path| path.is_file()));
            }
        }
        let mut candidates = Candidates::default();
        for path in paths {
            match platform.inspect(&path) {
                Ok(_) => candidates.paths.push(path),
                Err(why) => candidates.rejected.push(format!("`{}` {why}", path.display())),
            }
        }
        candidates
    }

    /// The first choice for a host that is not contacted.
    pub fn first(&self, machine: &str) -> Option<PathBuf> {
        std::path::absolute(self.candidates(&Platform::new(machine)).paths.first()?).ok()
    }

    /// The controller's own program, if it is a Linux executable of this architecture.
    fn own(&self, name: &str) -> Option<PathBuf> {
        let own = &self.binaries.own;
        let fits = match Platform::new(name).inspect(own) {
            Ok(Some(built_for)) => built_for == name,
            Ok(None) => is_elf(own) && name == architecture(std::env::consts::ARCH),
            // It stays a candidate, so that the error names it.
            Err(Unfit::Io(_)) => true,
            Err(_) => false,
        };
        (fits && !python::is_interpreter(own)).then(|| own.clone())
    }
}

fn is_elf(path: &Path) -> bool {
    let mut magic = [0; 4];
    std::fs::File::open(path).and_then(|mut file| file.read_exact(&mut magic)).is_ok() && magic == *b"\x7fELF"
}
