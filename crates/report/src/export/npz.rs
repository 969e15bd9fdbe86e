//! What was measured at each peer as NumPy arrays, under the names that DiNNO's result files have (Yu, Vincent, Schwager,
//! 2022), so that notebooks made for those go on working.

use super::super::read::csv::Csv;
use hcddl_domain::error::UserError;
use hcddl_formats::npy;
use std::io::{Cursor, Write};
use zip::write::SimpleFileOptions;

/// An array: name, shape, values.
type Array = (String, Vec<usize>, Vec<f64>);

/// The peers whose own models were evaluated, numbers in their names in order: peer2 before peer10.
fn peers(metrics: &Csv) -> Vec<String> {
    let inside = |name: &String| Some(name.strip_prefix("loss[")?.strip_suffix(']')?.to_owned());
    let mut peers: Vec<String> = metrics.header.iter().filter_map(inside).collect();
    peers.sort_by_key(|name| {
        let stem = name.trim_end_matches(|c: char| c.is_ascii_digit());
        (stem.to_owned(), name[stem.len()..].parse::<u64>().unwrap_or(0))
    });
    peers
}

/// The bytes of the file; none where no peer's own model was evaluated.
///
/// K evaluations of N peers: `round` `[K]`, `forward_pass_count` `[K]`, `validation_loss`, `top1_accuracy`, `current_epoch`,
/// `train_loss_moving_average`, `distance_to_mean` `[K, N]`, `consensus_error` `[K, N, N]`, as far as they were measured.
///
/// # Errors
/// [`UserError`] when a field is not a number.
pub fn file(metrics: &Csv) -> Result<Option<Vec<u8>>, UserError> {
    let peers = peers(metrics);
    if peers.is_empty() {
        return Ok(None);
    }
    let (k, n) = (metrics.len(), peers.len());
    // All rows of some columns; a column that is not there is 0 where `missing` says so, else there is no array.
    let gather = |columns: &[Option<usize>]| -> Result<Vec<f64>, UserError> {
        let mut values = Vec::with_capacity(metrics.len() * columns.len());
        for row in 0..metrics.len() {
            for column in columns {
                let value = column.map(|column| metrics.number(row, column)).transpose()?.flatten();
                values.push(value.unwrap_or(if column.is_some() { f64::NAN } else { 0.0 }));
            }
        }
        Ok(values)
    };
    let mut arrays: Vec<Array> = Vec::new();
    arrays.push(("round".to_owned(), vec![k], gather(&[metrics.find("version")])?));
    if let Some(column) = metrics.find("forward_passes") {
        let each = gather(&[Some(column)])?.into_iter().map(|all| (all / n as f64).round()).collect();
        arrays.push(("forward_pass_count".to_owned(), vec![k], each));
    }
    for (name, metric) in [
        ("validation_loss", "loss"),
        ("top1_accuracy", "accuracy"),
        ("current_epoch", "epochs"),
        ("train_loss_moving_average", "moving_loss"),
        ("distance_to_mean", "consensus_to_mean"),
    ] {
        let columns: Vec<Option<usize>> =
            peers.iter().map(|peer| metrics.find(&format!("{metric}[{peer}]"))).collect();
        if columns.iter().any(Option::is_some) {
            let mut values = gather(&columns)?;
            if name == "current_epoch" {
                // Whole passes; before its first job a node has no entry.
                values.iter_mut().for_each(|v| *v = if v.is_nan() { 0.0 } else { v.floor() });
            }
            arrays.push((name.to_owned(), vec![k, n], values));
        }
    }
    let distance = |a: &String, b: &String| {
        let column = |a: &String, b: &String| metrics.find(&format!("disagreement[{a}:{b}]"));
        column(a, b).or_else(|| column(b, a))
    };
    let pairs: Vec<Option<usize>> =
        peers.iter().flat_map(|a| peers.iter().map(move |b| (a, b))).map(|(a, b)| distance(a, b)).collect();
    if pairs.iter().any(Option::is_some) {
        arrays.push(("consensus_error".to_owned(), vec![k, n, n], gather(&pairs)?));
    }
    Ok(Some(packed(&arrays).expect("memory can be written to")))
}

/// Arrays as an uncompressed .npz.
fn packed(arrays: &[Array]) -> std::io::Result<Vec<u8>> {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    let options = SimpleFileOptions::default()
        .compression_method(zip::CompressionMethod::Stored)
        .last_modified_time(zip::DateTime::default());
    for (name, shape, values) in arrays {
        let head = npy::Head { kind: "<f8".to_owned(), fortran: false, shape: shape.clone() };
        let numbers: Vec<u8> = values.iter().flat_map(|value| value.to_le_bytes()).collect();
        archive.start_file(format!("{name}.npy"), options).map_err(std::io::Error::other)?;
        archive.write_all(&npy::write(&head, &numbers))?;
    }
    Ok(archive.finish().map_err(std::io::Error::other)?.into_inner())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;

    #[test]
    fn arrays_have_the_names_and_shapes_of_the_original() {
        let folder = std::env::temp_dir().join(format!("hcddl-npz-{}.csv", std::process::id()));
        let text = "version,forward_passes,loss[peer10],loss[peer2],epochs[peer2],disagreement[peer10:peer2]\n\
                    0,0,2.5,2.25,,0\n20,2560,1,0.5,1.75,0.125\n";
        std::fs::write(&folder, text).unwrap();
        let metrics = Csv::read(&folder, "").unwrap();
        std::fs::remove_file(&folder).unwrap();
        let bytes = file(&metrics).unwrap().unwrap();
        let mut archive = zip::ZipArchive::new(Cursor::new(bytes)).unwrap();
        let mut array = |name: &str| {
            let mut bytes = Vec::new();
            archive.by_name(name).unwrap().read_to_end(&mut bytes).unwrap();
            let mut numbers = &bytes[..];
            let shape = npy::read(&mut numbers).unwrap().shape;
            let number = |eight: &[u8]| f64::from_le_bytes(eight.try_into().unwrap());
            (shape, numbers.chunks_exact(8).map(number).collect::<Vec<f64>>())
        };
        // peer2 comes before peer10.
        assert_eq!(array("validation_loss.npy"), (vec![2, 2], vec![2.25, 2.5, 0.5, 1.0]));
        assert_eq!(array("forward_pass_count.npy"), (vec![2], vec![0.0, 1280.0]));
        assert_eq!(array("current_epoch.npy"), (vec![2, 2], vec![0.0, 0.0, 1.0, 0.0]));
        let expected = vec![0.0, 0.0, 0.0, 0.0, 0.0, 0.125, 0.125, 0.0];
        assert_eq!(array("consensus_error.npy"), (vec![2, 2, 2], expected));
    }
}
