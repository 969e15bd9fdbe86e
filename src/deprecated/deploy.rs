//! `hcddl::deploy` with its deprecated names.

pub use deployment::Settings;
pub use hcddl_deploy::deploy::*;

pub mod controller {
    pub use hcddl_deploy::deploy::controller::*;
    pub use hcddl_deploy::deploy::remote::Program;
}

pub mod deployment {
    pub use hcddl_deploy::deploy::deployment::*;
    pub use hcddl_plan::plan::Settings;
}

pub mod gather {
    pub use hcddl_deploy::deploy::block::results_text;
    pub use hcddl_deploy::deploy::gather::*;
}

pub mod node_file {
    pub use hcddl_deploy::deploy::node_file::*;

    #[deprecated(since = "0.2.0", note = "use `LIVES`")]
    pub const BIRTHS: &str = LIVES;
}

pub mod remote {
    pub use hcddl_deploy::deploy::remote::*;
    use std::path::Path;

    #[deprecated(
        since = "0.2.0",
        note = "use the `tar` crate; this does not limit an archive's size or contents"
    )]
    pub fn unpack(archive: &Path, into: &Path) -> std::io::Result<()> {
        std::fs::create_dir_all(into)?;
        let mut archive = tar::Archive::new(std::fs::File::open(archive)?);
        archive.set_preserve_mtime(false);
        archive.unpack(into)
    }
}
