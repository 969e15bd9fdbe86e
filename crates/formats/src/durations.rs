//! Parquet has no type for durations. Arrow stores them as plain integers, and their unit in the file's metadata.

use base64::Engine;
use parquet::file::metadata::FileMetaData;
use polars_arrow_format::ipc::planus::ReadAsRoot;
use polars_arrow_format::ipc::{MessageHeaderRef, MessageRef, TimeUnit, TypeRef};
use std::collections::BTreeMap;

/// The ticks per second of each column of durations; `None` unless the file has a readable Arrow schema.
pub(super) fn ticks(file: &FileMetaData) -> Option<BTreeMap<String, f64>> {
    let entry = file.key_value_metadata()?.iter().find(|entry| entry.key == "ARROW:schema")?;
    let bytes = base64::prelude::BASE64_STANDARD.decode(entry.value.as_ref()?).ok()?;
    // A marker and the length precede the message.
    let message =
        MessageRef::read_as_root(bytes.strip_prefix(&[0xff; 4]).unwrap_or(&bytes).get(4..)?).ok()?;
    let MessageHeaderRef::Schema(schema) = message.header().ok()?? else { return None };
    let durations = schema.fields().ok()??.iter().flatten().filter_map(|field| {
        let TypeRef::Duration(duration) = field.type_().ok()?? else { return None };
        let ticks = match duration.unit().ok()? {
            TimeUnit::Second => 1.0,
            TimeUnit::Millisecond => 1e3,
            TimeUnit::Microsecond => 1e6,
            TimeUnit::Nanosecond => 1e9,
        };
        Some((field.name().ok()??.to_owned(), ticks))
    });
    Some(durations.collect())
}
