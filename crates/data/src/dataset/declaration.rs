//! What a dataset can do. Other code asks for an ability, and never for a dataset's name.

use super::at_sites::SiteFormat;
use super::{BuildData, DataContext, DataSet, Request, documents, folders, table};
use hcddl_domain::{Choice, OptionError, Row, Tables};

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
        let all = [&folders::DECLARATION, &table::DECLARATION, &documents::DECLARATION];
        all.into_iter().find(|declaration| declaration.row.name == name)
    }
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
    data.options.get(key).is_none_or(serde_json::Value::is_null)
}
