//! What a dataset can do. Other code asks for an ability, and never for a dataset's name.

use super::at_sites::SiteFormat;
use super::documents::DocumentReader;
use super::table::TableReader;
use super::{BuildData, DataContext, DataSet, Request, folders};
use hcddl_domain::addition::Addition;
use hcddl_domain::{Choice, OptionError, Row, Tables, options};
use serde_json::{Map, Value};

/// A dataset of users' own files, which follows a whole [`Request`] and which sites can hold.
pub struct Declaration {
    /// Its builder is `read` with [`Request::new`]. The builder's released signature has no room for a request.
    pub row: Row<BuildData>,
    pub abilities: fn(&Choice) -> Abilities,
    pub read: fn(&Request, &DataContext) -> Result<DataSet, OptionError>,
    /// Checks the options without reading a file.
    pub at_sites: fn(&Request) -> Result<Box<dyn SiteFormat>, OptionError>,
}

/// What a dataset with certain options offers. One that declares nothing has the default.
#[derive(Clone, Copy, Debug, Default)]
pub struct Abilities {
    /// It has named columns, which a schema encodes. Its options may quote cells.
    pub has_columns: bool,
    /// Its samples are overlapping windows of a log.
    pub has_windows: bool,
    /// Its files may grow, so a run records the rows that it began with.
    pub fixes_rows: bool,
    /// It holds out `test_fraction` of its records, and keeps each `group` together.
    pub splits_records: bool,
    /// It needs the tokenizer of a pretrained model.
    pub is_tokenised: bool,
    /// It decodes images from one folder per class, at the size that it is asked for.
    pub has_image_folders: bool,
    /// Names of columns, classes or words come from the user's files, and end up in the model.
    pub takes_names_from_files: bool,
    /// The option that would spare sites their exchange of summaries, unless the scenario sets it.
    pub missing_schema: Option<&'static str>,
}

/// The built-in datasets without a declaration that read names from a user's file.
const NAMING: [&str; 3] = ["csv", "text", "conllu"];

impl Abilities {
    #[must_use]
    pub fn of(data: &Choice) -> Self {
        match Declaration::of(&data.name) {
            Some(declaration) => (declaration.abilities)(data),
            None => Self { takes_names_from_files: NAMING.contains(&data.name.as_str()), ..Self::default() },
        }
    }
}

impl Declaration {
    pub(crate) fn of(name: &str) -> Option<&'static Self> {
        match name {
            "folders" => Some(&folders::DECLARATION),
            "table" => TableReader::get().ok().map(|reader| &reader.dataset),
            "documents" => DocumentReader::linked("").ok().map(|reader| &reader.dataset),
            _ => None,
        }
    }
}

/// The row of a dataset that an addition brings. It is listed without the addition too, so that a scenario is told how to add it.
pub(super) fn added_row<A: Addition>(name: &'static str) -> Row<BuildData> {
    let left_out: Row<BuildData> = Row {
        name,
        summary: "left out of this build",
        example: name,
        positional: &[],
        options: options::<Map<String, Value>>,
        build: |choice, _, _| Err(A::missing(&format!("the dataset `{}`", choice.name))),
    };
    Declaration::of(name).map_or(left_out, |declaration| declaration.row)
}

/// Reads a dataset whose request has only its own options.
pub(crate) fn read(
    request: &Request,
    context: &DataContext,
    tables: &dyn Tables,
) -> Result<DataSet, OptionError> {
    let build = tables.of::<DataSet>().get(&request.choice.name)?.build;
    // A user's dataset may have replaced the declared one of that name.
    match Declaration::of(&request.choice.name).filter(|own| std::ptr::fn_addr_eq(own.row.build, build)) {
        Some(declaration) => (declaration.read)(request, context),
        None => build(&request.choice, tables, context),
    }
}

/// Whether a scenario leaves out an option.
#[must_use]
pub fn lacks(data: &Choice, key: &str) -> bool {
    data.options.get(key).is_none_or(Value::is_null)
}
