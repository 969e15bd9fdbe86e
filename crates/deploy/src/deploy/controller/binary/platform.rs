//! What a host can execute, and whether a file is such a program.

use super::architecture;
use crate::deploy::remote::{Remote, RemoteError};
use elf::endian::AnyEndian;
use elf::{ElfStream, abi};
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// Without `getconf`, byte 4 of the shell's ELF header gives the word size: 1 for 32 bits.
const SCRIPT: &str =
    r#"echo "bits=$(getconf LONG_BIT || od -An -tu1 -j4 -N1 /bin/sh)"; echo "page=$(getconf PAGESIZE)""#;

/// The properties of a Linux host that decide which programs run on it.
#[derive(Clone, Debug)]
pub struct Platform {
    machine: String,
    has_32_bit_userland: bool,
    page_bytes: u64,
}

/// Why a file is not pushed to a host.
#[derive(Debug, thiserror::Error)]
pub enum Unfit {
    #[error("is pip's launcher, which works only in its own Python environment")]
    Launcher,
    #[error("is not a Linux program")]
    Format,
    #[error("is built for {0}")]
    Architecture(&'static str),
    #[error("is linked for {} kB pages, and the host has {} kB pages", .linked >> 10, .host >> 10)]
    Pages { linked: u64, host: u64 },
    #[error("cannot be read: {0}")]
    Io(#[from] io::Error),
}

impl Platform {
    /// A host of which only `uname -m` is known.
    #[must_use]
    pub fn new(machine: &str) -> Self {
        Self { machine: machine.to_owned(), has_32_bit_userland: false, page_bytes: 0 }
    }

    /// Asks a host for its word and page sizes.
    pub async fn of(remote: &Remote, machine: &str) -> Result<Self, RemoteError> {
        let output = remote.must("inspect the host", SCRIPT, b"").await?;
        let text = String::from_utf8_lossy(&output);
        let get = |key| text.lines().find_map(|line| line.strip_prefix::<&str>(key)?.trim().parse().ok());
        Ok(Self {
            has_32_bit_userland: matches!(get("bits="), Some(1 | 32)),
            page_bytes: get("page=").unwrap_or(0),
            ..Self::new(machine)
        })
    }

    /// The userland's architecture, then the kernel's if it differs: a static program needs only the kernel.
    #[must_use]
    pub fn architectures(&self) -> Vec<&str> {
        match (architecture(&self.machine), self.has_32_bit_userland) {
            ("aarch64", true) => vec!["armv7", "aarch64"],
            ("x86_64", true) => vec!["i686", "x86_64"],
            // The name that a 64-bit kernel reports under `linux32`.
            _ if self.machine == "armv8l" => vec!["armv7", "aarch64"],
            (only, _) => vec![only],
        }
    }

    /// Reads a file's headers. Returns its architecture, or `None` for a script or an unknown one, which only a trial can judge.
    pub fn inspect(&self, path: &Path) -> Result<Option<&'static str>, Unfit> {
        let mut head = Vec::new();
        File::open(path)?.take(4096).read_to_end(&mut head)?;
        if head.starts_with(b"#!") {
            let is_launcher = ["hcddl.__main__", "_hcddl_command"]
                .iter()
                .any(|module| String::from_utf8_lossy(&head).contains(module));
            return if is_launcher { Err(Unfit::Launcher) } else { Ok(None) };
        }
        let elf = ElfStream::<AnyEndian, _>::open_stream(File::open(path)?).map_err(|_| Unfit::Format)?;
        let accepted = self.architectures();
        let built_for = match elf.ehdr.e_machine {
            abi::EM_X86_64 => "x86_64",
            abi::EM_AARCH64 => "aarch64",
            // The header does not tell ARMv6 from ARMv7.
            abi::EM_ARM if accepted[0].starts_with("arm") && accepted[0] != "armv7" => return Ok(None),
            abi::EM_ARM => "armv7",
            abi::EM_386 => "i686",
            abi::EM_RISCV => "riscv64",
            _ => return Ok(None),
        };
        let loaded = elf.segments().iter().filter(|segment| segment.p_type == abi::PT_LOAD);
        let is_compatible = matches!((accepted[0], built_for), ("aarch64", "armv7") | ("x86_64", "i686"));
        match loaded.map(|segment| segment.p_align).min() {
            _ if !accepted.contains(&built_for) && !is_compatible => Err(Unfit::Architecture(built_for)),
            Some(linked) if linked < self.page_bytes => Err(Unfit::Pages { linked, host: self.page_bytes }),
            _ => Ok(Some(built_for)),
        }
    }
}

impl std::fmt::Display for Platform {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let userland = if self.architectures().len() > 1 { " with a 32-bit userland" } else { "" };
        write!(f, "{}{userland}", self.machine)
    }
}
