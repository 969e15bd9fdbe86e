//! Scenarios. [`mod@file`] mirrors what was written, [`crate::plan`] is what was meant; [`resolve()`] leads from one to
//! the other with all checks. [`load`] and `laid_in` are
//! the files here that read files.

mod added;
#[doc(hidden)]
pub mod aliases;
mod assignment;
mod columns;
pub mod data_files;
#[doc(hidden)]
pub mod defaults;
#[doc(hidden)]
pub mod device_table;
mod devices;
pub mod draw;
#[doc(hidden)]
pub mod embedded;
mod every;
pub mod file;
mod flower;
mod goal;
mod graphs;
#[doc(hidden)]
pub mod importer;
mod laid_in;
mod learner;
pub mod load;
mod matrix;
mod measured;
mod platform;
mod pretrained;
mod resolve;
mod robots;
pub mod schema;
pub mod shape;
pub mod source;
mod table;
mod target;
mod timing_only;
mod traces;
mod whole;

pub use load::parse;
pub use resolve::resolve;
pub use schema::{keys_markdown, schema};
pub use source::Source;

use crate::plan::schedule;
use file::ScenarioFile;
use serde_json::Value;

/// A scenario as written, with its places.
#[derive(Clone, Debug)]
pub struct Written {
    /// What the file says, `--set` options applied.
    pub file: ScenarioFile,
    /// Where it says so.
    pub source: Source,
    /// The topology's own file, when `topology` names one: its choice and its places.
    pub topology: Option<(Value, Source)>,
    /// The schedule's own file, when `schedule` names one.
    pub schedule: Option<(schedule::ScheduleFile, Source)>,
    /// What the reader should know, each a sentence.
    pub notes: Vec<String>,
}

impl Written {
    /// Names what a run does, options applied: two scenarios with the same digest have the same events. Where data
    /// lie, which schedule is played and what is expected do not count.
    #[must_use]
    pub fn digest(&self) -> String {
        let mut file = ScenarioFile {
            name: None,
            description: String::new(),
            data_dir: None,
            sites: self.file.sites.as_ref().and_then(|dir| dir.file_name()).map(Into::into),
            schedule: None,
            expect: crate::plan::Expect::default(),
            ..self.file.clone()
        };
        if let Some((topology, _)) = &self.topology {
            file.topology = topology.clone().into();
        }
        let init_from = &mut file.training.init_from;
        *init_from = init_from.as_ref().and_then(|path| path.file_name()).map(Into::into);
        let mut text = serde_json::to_string(&file).expect("what was read can be written");
        let added = self.source.written_added_keys();
        text.extend(added.is_object().then(|| added.to_string()));
        let mut hasher = embedded::Hasher::default();
        hasher.scenario(&text);
        hasher.finish().to_string()
    }
}
