//! NumPy's .npz files: ZIP archives of .npy files.

use hcddl_data::dataset::readers::{Archive, Unpacked, wrong};
use hcddl_domain::OptionError;
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;

pub(super) struct Npz(zip::ZipArchive<BufReader<File>>);

impl Npz {
    pub fn open(path: &Path) -> Result<Self, OptionError> {
        let file = File::open(path).map_err(|e| wrong(path, &format!("cannot be opened: {e}"), ""))?;
        let archive = zip::ZipArchive::new(BufReader::new(file));
        archive.map(Self).map_err(|e| wrong(path, &format!("cannot be read: {e}"), "an .npz file"))
    }
}

impl Archive for Npz {
    fn names(&self) -> Vec<String> {
        self.0.file_names().flatten().filter_map(|name| Some(name.strip_suffix(".npy")?.to_owned())).collect()
    }

    fn array(&mut self, name: &str) -> io::Result<(Box<dyn Read + '_>, u64)> {
        let entry = self.0.by_name(&format!("{name}.npy")).map_err(io::Error::other)?;
        let (packed, unpacked) = (entry.compressed_size(), entry.size());
        Ok((Box::new(Unpacked::new(entry, packed)), unpacked))
    }
}
