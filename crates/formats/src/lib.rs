//! Readers of Parquet, workbooks, images, HDF5, NumPy arrays and pickles. A program that links this crate, as with
//! `use hcddl_formats as _`, has them in every dataset of its registry.

mod dictionary;
mod durations;
mod hdf5;
mod images;
#[doc(hidden)]
pub mod npy;
mod npz;
mod parquet;
mod pickle;
#[cfg(test)]
mod tests;
mod workbook;

use hcddl_data::dataset::readers::Readers;

const READERS: Readers = Readers {
    image: |path, background| Ok(Box::new(images::Image::read(path, background)?)),
    floor_plan: |path| Ok(Box::new(images::Image::as_stored(path)?)),
    cifar_pickle: pickle::read,
    dictionary_pickle: dictionary::read,
    tff: hdf5::read,
    xz: |packed| Ok(Box::new(lzma_rust2::XzReader::new(packed, true))),
    zstd: |packed| Ok(Box::new(zstd::Decoder::with_buffer(packed)?)),
    npy_head: |mut from| npy::read(&mut from),
    npz: |path| Ok(Box::new(npz::Npz::open(path)?)),
};

inventory::submit!(READERS);
inventory::submit!(hcddl_tables::formats::Readers {
    parquet: |path, has_inexact_cells| Ok(Box::new(parquet::Parquet::open(path, has_inexact_cells)?)),
    sheets: workbook::sheets,
    workbook: |path, sheet, columns| Ok(Box::new(workbook::Sheet::open(path, sheet, columns)?)),
});
