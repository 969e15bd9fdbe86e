//! The file formats that `hcddl-formats` adds, and what their readers need of this crate.

pub use super::cifar::{Images as CifarImages, PIXELS as CIFAR_PIXELS};
pub use super::files::{Unpacked, open, wrong};
pub use super::table::error::{listed, quoted};

use hcddl_domain::OptionError;
use hcddl_domain::addition::{Addition, Source};
use std::io::{self, Read};
use std::path::Path;

type Opened<T, E = OptionError> = Result<Box<T>, E>;
type Decompress = fn(io::BufReader<std::fs::File>) -> Opened<dyn Read, io::Error>;

/// A reader for each format that needs a large library.
pub struct Readers {
    pub image: fn(&Path, background: u8) -> Opened<dyn Image>,
    /// An image as it is stored, without orientation or background.
    pub floor_plan: fn(&Path) -> Opened<dyn Image>,
    /// Appends a batch of CIFAR's Python version.
    pub cifar_pickle: fn(&Path, labels: &str, classes: u8, &mut CifarImages) -> Result<(), OptionError>,
    /// The entries of a pickled dictionary that have the lowest keys.
    pub dictionary_pickle: fn(&Path, count: usize) -> Result<Entries, OptionError>,
    /// Visits each client of an HDF5 file of TensorFlow Federated, in the order of their names.
    pub tff: fn(&Path, images: &str, VisitClient<'_>) -> Result<(), OptionError>,
    pub xz: Decompress,
    pub zstd: Decompress,
    pub npy_head: fn(&mut dyn Read) -> io::Result<NpyHead>,
    pub npz: fn(&Path) -> Opened<dyn Archive>,
}

inventory::collect!(Readers);

impl Addition for Readers {
    const SOURCE: Source = Source::Feature("formats");
}

impl Readers {
    pub(super) fn of(format: &str, path: &Path) -> Result<&'static Self, OptionError> {
        Self::linked(&format!("{format}, such as `{}`", path.display()))
    }
}

/// The beginning of a dictionary, as plain data.
#[derive(Debug)]
pub struct Entries {
    pub first: serde_json::Map<String, serde_json::Value>,
    pub total: usize,
}

/// An upright, opaque image.
pub trait Image {
    /// Width and height.
    fn size(&self) -> [u32; 2];
    fn was_transparent(&self) -> bool;
    /// The darkest and the brightest value, if the image has 16 bits.
    fn deep_range(&self) -> Option<[u16; 2]>;
    /// Stretches these values of a 16-bit image from black to white.
    fn window(&mut self, window: [u16; 2]);
    /// Scales the image, keeping its aspect ratio, until `size` is this `fraction` of it, and cuts out the centre.
    fn centre_crop(&mut self, size: [u32; 2], fraction: f64);
    /// Appends the pixels at this size, channel by channel.
    fn append(self: Box<Self>, size: [u32; 2], grey: bool, to: &mut Vec<u8>);
}

pub type VisitClient<'a> = &'a mut dyn FnMut(Client) -> Result<(), OptionError>;

/// The images of one owner.
pub struct Client {
    pub name: String,
    /// The number of images, and their sides.
    pub shape: Vec<u64>,
    pub values: Vec<f32>,
    pub labels: Vec<f32>,
}

/// An .npz file.
pub trait Archive {
    /// The names of its arrays.
    fn names(&self) -> Vec<String>;
    /// An array's .npy file, and the size that the archive claims for it.
    fn array(&mut self, name: &str) -> io::Result<(Box<dyn Read + '_>, u64)>;
}

/// What an .npy file says of its numbers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NpyHead {
    /// NumPy's name of their kind, as in `<f8`; the whole list for records.
    pub kind: String,
    /// Whether the first index runs fastest, not the last one.
    pub fortran: bool,
    /// Sizes of the dimensions.
    pub shape: Vec<usize>,
}
