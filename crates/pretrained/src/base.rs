//! The pretrained weights: safetensors files, mapped once per process.

use crate::compute::locked;
use crate::fields::Fields;
use crate::{Config, Error};
use hcddl_kernels::matrix::{BLOCK, BlockFormat, Matrix, Precision};
use memmap2::{Mmap, UncheckedAdvice};
use safetensors::tensor::TensorInfo;
use safetensors::{Dtype, SafeTensors};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, Weak};
use std::time::SystemTime;
use std::{fmt, fs, io};

pub(crate) const SINGLE: &str = "model.safetensors";
const INDEX: &str = "model.safetensors.index.json";

/// A pretrained model's description and frozen weights. The files must not be overwritten while it is open.
pub struct Base {
    config: Config,
    folder: PathBuf,
    files: Vec<PathBuf>,
    bytes: u64,
    tensors: BTreeMap<String, Entry>,
}

struct Entry {
    map: Arc<Mmap>,
    data_start: usize,
    info: TensorInfo,
}

/// A frozen tensor inside a mapped file.
#[derive(Clone)]
pub(crate) struct Stored {
    map: Arc<Mmap>,
    range: Range<usize>,
    encoding: Encoding,
    pub len: usize,
}

#[derive(Clone, Copy)]
enum Encoding {
    Plain(Precision),
    Blocks(BlockFormat),
}

impl Stored {
    pub fn matrix(&self, columns: usize) -> Matrix<'_> {
        let bytes = &self.map[self.range.clone()];
        match self.encoding {
            Encoding::Plain(precision) => Matrix::stored(bytes, precision, columns),
            Encoding::Blocks(format) => Matrix::quantised(bytes, format, columns),
        }
    }

    pub fn is_quantised(&self) -> bool {
        matches!(self.encoding, Encoding::Blocks(_))
    }

    pub fn to_vec(&self) -> Vec<f32> {
        let mut values = vec![0.0; self.len];
        self.matrix(self.len).read(0, &mut values);
        values
    }

    /// Takes its pages out of the resident memory, until they are read again.
    pub fn release(&self) {
        // SAFETY: the map is read-only, so the file has the same bytes. A failure costs only memory.
        let _ = unsafe {
            self.map.unchecked_advise_range(UncheckedAdvice::DontNeed, self.range.start, self.range.len())
        };
    }
}

/// A quantised tensor is stored as bytes `[rows, blocks, bytes of a block]`. `None` unless its rows are whole blocks.
pub(crate) fn block_shape(shape: &[usize], format: BlockFormat) -> Option<Vec<usize>> {
    let (rows, rest) = shape.split_first()?;
    let columns: usize = rest.iter().product();
    (*rows > 1 && columns > 0 && columns.is_multiple_of(BLOCK))
        .then(|| vec![*rows, columns / BLOCK, format.bytes()])
}

impl Base {
    /// Opens a folder with config.json and safetensors weights. It reads only their headers.
    ///
    /// # Errors
    /// A file is missing, truncated or damaged, or the model is not supported.
    pub fn open(folder: &Path) -> Result<Arc<Self>, Error> {
        let path = folder.join("config.json");
        let config = Config::read(&path)?;
        let mut base =
            Self { config, folder: folder.to_owned(), files: vec![path], bytes: 0, tensors: BTreeMap::new() };
        if folder.join(SINGLE).exists() {
            base.add(folder.join(SINGLE))?;
        } else if folder.join(INDEX).exists() {
            base.files.push(folder.join(INDEX));
            shards(&folder.join(INDEX))?.iter().try_for_each(|name| base.add(folder.join(name)))?;
        } else {
            let problem = format!(
                "has no {SINGLE}; only safetensors are read, so convert other weights with `save_pretrained`"
            );
            return Err(Error::file(folder, problem));
        }
        Ok(Arc::new(base))
    }

    /// A base for hosts that only aggregate: its models know their parameters and costs, but cannot compute.
    #[must_use]
    pub fn without_weights(config: Config) -> Arc<Self> {
        Arc::new(Self {
            config,
            folder: PathBuf::new(),
            files: Vec::new(),
            bytes: 0,
            tensors: BTreeMap::new(),
        })
    }

    /// The model's description.
    #[must_use]
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// The files that were opened: config.json, any index, then the weights.
    #[must_use]
    pub fn files(&self) -> &[PathBuf] {
        &self.files
    }

    /// The size of the mapped files.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(crate) fn has_weights(&self) -> bool {
        !self.files.is_empty()
    }

    fn add(&mut self, path: PathBuf) -> Result<(), Error> {
        let map = shared_map(&path).map_err(|error| match error.kind() {
            io::ErrorKind::OutOfMemory => {
                Error::file(&path, "does not fit this process's memory; choose a smaller model")
            }
            _ => Error::unreadable(&path, &error),
        })?;
        if map.starts_with(b"version https://git-lfs") {
            return Err(Error::file(&path, "is a Git LFS pointer; run `git lfs pull` in its folder"));
        }
        let (header, metadata) = SafeTensors::read_metadata(&map).map_err(|error| {
            let bytes = map.len();
            Error::file(
                &path,
                format!("is truncated or damaged ({bytes} bytes; {error}); delete it and download it again"),
            )
        })?;
        for (name, info) in metadata.tensors() {
            let entry =
                Entry { map: Arc::clone(&map), data_start: size_of::<u64>() + header, info: info.clone() };
            self.tensors.insert(canonical(&name), entry);
        }
        self.bytes += map.len() as u64;
        self.files.push(path);
        Ok(())
    }

    fn entry(&self, name: &str) -> Option<&Entry> {
        self.tensors
            .get(&canonical(name))
            .or_else(|| self.tensors.get(&canonical(&self.config.stored_name(name))))
    }

    pub(crate) fn contains(&self, name: &str) -> bool {
        self.entry(name).is_some()
    }

    /// The names and shapes of its unquantised weights.
    pub(crate) fn floats(&self) -> impl Iterator<Item = (&String, &Vec<usize>)> {
        let is_float = |entry: &Entry| matches!(entry.info.dtype, Dtype::F32 | Dtype::F16 | Dtype::BF16);
        self.tensors
            .iter()
            .filter(move |(_, entry)| is_float(entry))
            .map(|(name, entry)| (name, &entry.info.shape))
    }

    pub(crate) fn tensor(&self, name: &str, shape: &[usize]) -> Result<Stored, Error> {
        if !self.has_weights() {
            return Err(Error::NoWeights);
        }
        let refuse = |problem: String| Error::file(&self.folder, format!("tensor `{name}` {problem}"));
        let advice = "use weights and a config.json of the same model";
        let Entry { map, data_start, info } =
            self.entry(name).ok_or_else(|| refuse(format!("is missing; {advice}")))?;
        let is_stored_as = |format: &BlockFormat| {
            info.dtype == Dtype::U8 && block_shape(shape, *format).as_ref() == Some(&info.shape)
        };
        let blocks = [BlockFormat::Q8, BlockFormat::Q4].into_iter().find(is_stored_as);
        let encoding = match (info.dtype, blocks) {
            (_, Some(format)) => Encoding::Blocks(format),
            (Dtype::F32, _) => Encoding::Plain(Precision::F32),
            (Dtype::F16, _) => Encoding::Plain(Precision::F16),
            (Dtype::BF16, _) => Encoding::Plain(Precision::Bf16),
            (other, _) => return Err(refuse(format!("is stored as {other:?}; supported: F32, F16, BF16"))),
        };
        if info.shape != shape && blocks.is_none() {
            return Err(refuse(format!(
                "has shape {:?}, but config.json implies {shape:?}; {advice}",
                info.shape
            )));
        }
        let (start, end) = info.data_offsets;
        Ok(Stored {
            map: Arc::clone(map),
            range: data_start + start..data_start + end,
            encoding,
            len: shape.iter().product(),
        })
    }
}

impl fmt::Debug for Base {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Base")
            .field("config", &self.config)
            .field("files", &self.files)
            .finish_non_exhaustive()
    }
}

/// Files that were saved without a head lack the encoder's prefix, and early BERT files use TensorFlow's names.
fn canonical(name: &str) -> String {
    let name = ["model.", "bert.", "distilbert.", "roberta.", "vit.", "transformer."]
        .iter()
        .fold(name, |name, prefix| name.strip_prefix(prefix).unwrap_or(name));
    name.replace("LayerNorm.gamma", "LayerNorm.weight").replace("LayerNorm.beta", "LayerNorm.bias")
}

fn shards(index: &Path) -> Result<BTreeSet<String>, Error> {
    let fields = Fields::open(index)?;
    let is_plain = |name: &&str| Path::new(name).file_name().is_some_and(|last| last == *name);
    let names = fields.get("weight_map").and_then(|map| {
        map.as_object()?.values().map(|name| name.as_str().filter(is_plain).map(str::to_owned)).collect()
    });
    names.ok_or_else(|| {
        Error::file(index, "`weight_map` must name a file in this folder for each tensor; download it again")
    })
}

/// A second map of a file would count as resident again, and use up a 32-bit address space.
fn shared_map(path: &Path) -> io::Result<Arc<Mmap>> {
    type Version = (PathBuf, u64, SystemTime);
    static OPEN: Mutex<BTreeMap<Version, Weak<Mmap>>> = Mutex::new(BTreeMap::new());

    let file = fs::File::open(path)?;
    let metadata = file.metadata()?;
    let version = (path.canonicalize()?, metadata.len(), metadata.modified()?);
    let mut open = locked(&OPEN);
    open.retain(|_, map| map.strong_count() > 0);
    if let Some(map) = open.get(&version).and_then(Weak::upgrade) {
        return Ok(map);
    }
    // SAFETY: caches replace model files by renaming, and `Base` forbids overwriting them.
    let map = Arc::new(unsafe { Mmap::map(&file) }?);
    open.insert(version, Arc::downgrade(&map));
    Ok(map)
}
