//! TensorBoard event files.
//!
//! A file is a sequence of TFRecords (length, its masked CRC, data, its masked CRC), each an `Event` message in
//! Protocol Buffers' wire format. The messages here have the fields that scalars need, from
//! tensorflow/core/util/event.proto and framework/summary.proto.
//!
//! `wall_time` is virtual time, so that TensorBoard's "relative" axis shows virtual time.

use super::super::read::Run;
use crc::{CRC_32_ISCSI, Crc};
use hcddl_domain::error::UserError;
use hcddl_runtime::record::live::evaluations;
use prost::Message;

/// A scalar of a run at a step.
#[derive(Clone, Debug, PartialEq)]
pub struct Scalar {
    /// Its name.
    pub tag: String,
    /// Version of the model.
    pub step: u64,
    /// Virtual seconds.
    pub time: f64,
    /// Its value.
    pub value: f64,
}

/// Name of the file: TensorBoard looks for `tfevents`.
pub const FILE: &str = "events.out.tfevents.0000000000.hcddl";

/// Every metric of a run, and the staleness and bytes of its root's commits.
///
/// # Errors
/// [`UserError`] when a file of the run is damaged.
pub fn scalars(run: &Run) -> Result<Vec<Scalar>, UserError> {
    let csv = &run.metrics;
    let (version, time) = (csv.column("version")?, csv.column("virtual_time_s")?);
    let mut scalars = Vec::new();
    for row in 0..csv.len() {
        let step = csv.whole(row, version)?;
        let at = csv.number(row, time)?.unwrap_or(0.0);
        for column in (0..csv.header.len()).filter(|column| *column != version && *column != time) {
            if let Some(value) = csv.number(row, column)? {
                scalars.push(Scalar {
                    tag: format!("evaluation/{}", csv.header[column]),
                    step,
                    time: at,
                    value,
                });
            }
        }
    }
    let root = run.root();
    for commit in run.commits.iter().filter(|commit| Some(commit.node) == root) {
        let mean = commit.contributors().map(|(_, stale)| stale as f64).sum::<f64>()
            / commit.contributors().len().max(1) as f64;
        for (tag, value) in [
            ("commit/staleness", mean),
            ("commit/contributors", commit.contributors().len() as f64),
            ("commit/bytes", commit.bytes),
        ] {
            scalars.push(Scalar { tag: tag.to_owned(), step: commit.version, time: commit.time, value });
        }
    }
    Ok(scalars)
}

/// The bytes of an event file.
#[must_use]
pub fn file(scalars: &[Scalar]) -> Vec<u8> {
    let mut bytes = Vec::new();
    let file_version = "brain.Event:2".to_owned();
    record(&mut bytes, &Event { file_version, ..Event::default() }.encode_to_vec());
    for scalar in scalars {
        let value = vec![Value { tag: scalar.tag.clone(), simple_value: scalar.value as f32 }];
        let summary = Some(Summary { value });
        let event = Event { wall_time: scalar.time, step: Some(scalar.step), summary, ..Event::default() };
        record(&mut bytes, &event.encode_to_vec());
    }
    bytes
}

/// Records that continue an event file with rows of `metrics.csv`. With `restart`, readers discard all earlier points.
#[doc(hidden)]
#[must_use]
pub fn events(csv: &str, restart: bool) -> Vec<u8> {
    let mut bytes = Vec::new();
    if restart {
        let session_log = Some(SessionLog { status: SessionLog::START });
        record(&mut bytes, &Event { session_log, ..Event::default() }.encode_to_vec());
    }
    for row in evaluations(csv) {
        let number = |count: Option<u64>| count.map(|count| count as f64);
        let totals =
            [("updates", number(row.updates)), ("bytes", number(row.bytes)), ("energy_j", row.energy_j)];
        let all = row.values.iter().map(|(name, value)| (name.as_str(), Some(*value))).chain(totals);
        let values = all.filter_map(|(name, value)| {
            Some(Value { tag: format!("evaluation/{name}"), simple_value: value? as f32 })
        });
        let summary = Some(Summary { value: values.collect() });
        let event =
            Event { wall_time: row.at.seconds(), step: Some(row.version.0), summary, ..Event::default() };
        record(&mut bytes, &event.encode_to_vec());
    }
    bytes
}

#[derive(Message)]
struct Event {
    #[prost(double, required, tag = "1")]
    wall_time: f64,
    #[prost(uint64, optional, tag = "2")]
    step: Option<u64>,
    #[prost(string, tag = "3")]
    file_version: String,
    #[prost(message, optional, tag = "5")]
    summary: Option<Summary>,
    #[prost(message, optional, tag = "7")]
    session_log: Option<SessionLog>,
}

#[derive(Message)]
struct SessionLog {
    #[prost(int32, tag = "1")]
    status: i32,
}

impl SessionLog {
    const START: i32 = 1;
}

#[derive(Message)]
struct Summary {
    #[prost(message, repeated, tag = "1")]
    value: Vec<Value>,
}

#[derive(Message)]
struct Value {
    #[prost(string, tag = "1")]
    tag: String,
    /// Written even if it is 0: its presence marks the value as a scalar.
    #[prost(float, required, tag = "2")]
    simple_value: f32,
}

fn record(bytes: &mut Vec<u8>, data: &[u8]) {
    let length = (data.len() as u64).to_le_bytes();
    bytes.extend(length);
    bytes.extend(masked_crc(&length).to_le_bytes());
    bytes.extend(data);
    bytes.extend(masked_crc(data).to_le_bytes());
}

/// CRC-32C (Castagnoli, reflected), rotated and shifted as TFRecord wants it.
fn masked_crc(data: &[u8]) -> u32 {
    static CRC32C: Crc<u32> = Crc::<u32>::new(&CRC_32_ISCSI);
    CRC32C.checksum(data).rotate_right(15).wrapping_add(0xa282_ead8)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zeros_are_written() {
        let len = |value| file(&[Scalar { tag: "a".to_owned(), step: 0, time: 0.0, value }]).len();
        assert_eq!(len(0.0), len(1.0));
    }

    /// The bytes that TensorBoard's own reader took (`tensorboard.backend.event_processing`, 2.21.0).
    #[test]
    fn golden_bytes() {
        let scalar = Scalar { tag: "a".to_owned(), step: 300, time: 1.5, value: 0.25 };
        let bytes = file(&[scalar]);
        let hex = hcddl_domain::text::hex(&bytes);
        let version = "1800000000000000a37f4b220900000000000000001a0d627261696e2e4576656e743a32";
        assert!(hex.starts_with(version), "{hex}");
        let event = "09000000000000f83f10ac022a0a0a080a0161150000803e";
        assert!(hex.contains(event), "{hex}");
        assert_eq!(bytes.len(), 40 + 16 + 24);
    }
}
