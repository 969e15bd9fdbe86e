//! The HDF5 files of TensorFlow Federated: `examples/CLIENT/FIELD`.

use hcddl_data::dataset::readers::{Client, VisitClient, wrong};
use hcddl_domain::OptionError;
use hdf5_reader::error::Error;
use hdf5_reader::{Dataset, Datatype, H5Type, Hdf5File};
use std::path::Path;

pub(super) fn read(path: &Path, images: &str, visit: VisitClient<'_>) -> Result<(), OptionError> {
    let unfit = |place: &str, error: Error| {
        wrong(
            path,
            &format!("cannot be read at `{place}`: {error}"),
            format!("an HDF5 file with `{images}` and `label` in each `examples/CLIENT`"),
        )
    };
    let file = Hdf5File::open(path).map_err(|error| unfit("/", error))?;
    let mut groups =
        file.group("examples").and_then(|all| all.groups()).map_err(|error| unfit("examples", error))?;
    groups.sort_by(|a, b| a.name().cmp(b.name()));
    groups.iter().try_for_each(|group| {
        let client = group.dataset(images).and_then(|images| {
            Ok(Client {
                name: group.name().to_owned(),
                shape: images.shape().to_vec(),
                values: numbers(&images)?,
                labels: numbers(&group.dataset("label")?)?,
            })
        });
        visit(client.map_err(|error| unfit(group.name(), error))?)
    })
}

fn numbers(array: &Dataset) -> Result<Vec<f32>, Error> {
    fn all<T: H5Type + Copy>(array: &Dataset, convert: fn(T) -> f32) -> Result<Vec<f32>, Error> {
        Ok(array.read_array::<T>()?.iter().copied().map(convert).collect())
    }
    match array.dtype() {
        Datatype::FixedPoint { size: 1, .. } => all::<u8>(array, f32::from),
        Datatype::FixedPoint { size: 4, .. } => all::<i32>(array, |value| value as f32),
        Datatype::FixedPoint { .. } => all::<i64>(array, |value| value as f32),
        Datatype::FloatingPoint { size: 8, .. } => all::<f64>(array, |value| value as f32),
        _ => all::<f32>(array, |value| value),
    }
}
