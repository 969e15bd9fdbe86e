//! Recognises what kind of data a path holds.

use super::InitOptions;
use super::pretrained::{self, Text};
use crate::app::Usage;
use hcddl_documents::Outline;
use hcddl_documents::{field_names, has_no_records};
use hcddl_learn::data::folders::class_counts;
use hcddl_learn::sites::{sites_in, subfolders};
use hcddl_tables::{expand, files_in, is_partition, split_pattern, tables_besides};
use std::path::{Path, PathBuf};

pub(super) struct Layout {
    /// Absolute, like the other paths here.
    pub path: PathBuf,
    pub kind: Kind,
}

pub(super) enum Kind {
    Table {
        train: PathBuf,
        test: Option<PathBuf>,
    },
    Images,
    Text(Text),
    /// So many sites with tables.
    TableSites(usize),
    /// So many sites with image folders.
    ImageSites(usize),
}

impl Layout {
    pub fn of(given: &Path, options: &InitOptions) -> Result<Self, Usage> {
        let path = existing("--data", given)?;
        let test = options.test.as_deref().map(|test| existing("--test", test)).transpose()?;
        pretrained::check_task(&path, options)?;
        if let Some(text) = pretrained::recognise(&path, test.as_ref(), options) {
            return Ok(Self { path, kind: Kind::Text(text) });
        }
        let has_output = options.label.is_some()
            || !options.targets.is_empty()
            || options.anomalies
            || !options.forecast.is_empty();
        let kind = match (path.is_dir(), test) {
            _ if options.sites && has_output => {
                Kind::TableSites(sites_in(&path).map_err(|error| Usage(format!("--sites: {error}")))?.len())
            }
            (false, test) => Kind::Table { train: path.clone(), test },
            (true, test) if is_one_table(&path, options) => Kind::Table { train: path.clone(), test },
            (true, None) if names_files_of_sites(&path, options) => {
                Kind::TableSites(subfolders(&path).map_or(0, |sites| sites.len()))
            }
            (true, Some(test)) if files_in(&path).is_ok_and(|(train, _)| train == path) => {
                Kind::Table { train: path.clone(), test: Some(test) }
            }
            (true, None) => of_folder(&path, has_output)?,
            (true, Some(_)) => return Err(Usage("--test needs a file as --data, not a folder".to_owned())),
        };
        let (layout, given) = (Self { path, kind }, given.display());
        if options.sites
            && (has_output || layout.has_images())
            && layout.sites().is_none_or(|count| count < 2)
        {
            return Err(Usage(format!(
                "--sites: `{given}` has fewer than two; give each a subfolder, a table or a sheet, or name their column with --site"
            )));
        }
        if layout.has_images() && options.has_table_options() {
            return Err(Usage(format!(
                "`{given}` holds images, whose folders are their labels; remove --label, --target and the other options about columns"
            )));
        }
        let fields =
            || field_names(&layout.path, options.label.as_deref()).map_err(|error| Usage(error.to_string()));
        if !layout.has_images() && options.model.is_some() {
            let header = if layout.path.is_file() {
                format!(" with the columns {:?}", fields()?)
            } else {
                String::new()
            };
            return Err(Usage(format!(
                "--model needs text or images, and `{given}` is read as a table{header}; name its one column of text with --data-option text=COLUMN, or a question and its answer with --data-option prompt=COLUMN and answer=COLUMN"
            )));
        }
        // Chats need no output, but damaged or missing ones are not recognised.
        let is_json = layout.path.extension().is_some_and(|end| end == "json" || end == "jsonl");
        if !has_output && layout.path.is_file() && (is_json || has_no_records(&layout.path)) {
            fields()?;
        }
        if !layout.has_images() && !has_output {
            return Err(Usage(format!(
                "name the column of `{given}` to predict: --label COLUMN for classes, or --target COLUMN for numbers; a sensor log also takes --forecast COLUMN or --anomalies, and text takes --data-option text=COLUMN"
            )));
        }
        Ok(layout)
    }

    /// A warning about the tables in the user's folder and its subfolders that the scenario leaves out.
    pub fn unread_tables(&self, options: &InitOptions) -> Option<String> {
        let chosen = |key: &str| options.data_options.iter().find_map(|option| option.strip_prefix(key));
        let below = subfolders(&self.path).ok().filter(|_| chosen("train=").is_none())?;
        let pairs = match &self.kind {
            Kind::Table { train, test } => vec![(train.clone(), test.clone())],
            Kind::TableSites(_) if below.is_empty() => return None,
            Kind::TableSites(_) => below.values().filter_map(|site| files_in(site).ok()).collect(),
            Kind::Text(_) | Kind::Images | Kind::ImageSites(_) => return None,
        };
        let read: Vec<PathBuf> =
            pairs.into_iter().flat_map(|(train, test)| test.into_iter().chain([train])).collect();
        let unread =
            [&self.path].into_iter().chain(below.values()).flat_map(|folder| tables_besides(folder, &read));
        let unread = unread.filter(|table| chosen("test=").is_none_or(|test| !table.ends_with(test)));
        let names: Vec<String> = unread
            .filter_map(|table| Some(format!("`{}`", table.strip_prefix(&self.path).ok()?.display())))
            .collect();
        let (shown, rest) = names.split_at(names.len().min(10));
        let more = if rest.is_empty() { String::new() } else { format!(" and {} more", rest.len()) };
        (!shown.is_empty()).then(|| {
            format!("these tables are not read: {}{more}; to train on their rows, merge them into a training file", shown.join(", "))
        })
    }

    /// Says what became of files or sheets that may be sites.
    pub fn pooling(&self, options: &InitOptions) -> Option<String> {
        let (Kind::Table { train, .. }
        | Kind::Text(Text {
            files: Some((train, _)),
            outline: Outline::Chats | Outline::Texts(_) | Outline::Pairs(_),
            ..
        })) = &self.kind
        else {
            return None;
        };
        if options.site.is_some() || options.is_log() || options.has_data_option("sheet") {
            return None;
        }
        if train.is_file() {
            let count = sites_in(train).ok()?.len();
            return (count > 1)
                .then(|| format!("one of {count} sheets is read; if each is a site, add --sites"));
        }
        let count = expand(train).ok()?.len();
        (count > 1).then(|| format!("the {count} files are pooled, and dealt to the clients at random; if each is a site, name their folder and add --sites"))
    }

    pub fn has_images(&self) -> bool {
        matches!(self.kind, Kind::Images | Kind::ImageSites(_))
    }

    pub fn sites(&self) -> Option<usize> {
        match self.kind {
            Kind::TableSites(count) | Kind::ImageSites(count) => Some(count),
            Kind::Text(ref text) => text.files.is_none().then_some(text.sites.len()),
            Kind::Table { .. } | Kind::Images => None,
        }
    }
}

fn existing(flag: &str, path: &Path) -> Result<PathBuf, Usage> {
    let absolute = split_pattern(path)
        .map_or(path, |(folder, _)| folder)
        .metadata()
        .and_then(|_| std::path::absolute(path));
    absolute.map_err(|error| {
        Usage(format!("{flag}: cannot read `{}`: {error}; name a table or a folder", path.display()))
    })
}

/// Whether the subfolders are partitions of one table, or the days of one log, rather than sites.
fn is_one_table(folder: &Path, options: &InitOptions) -> bool {
    let below = subfolders(folder).unwrap_or_default();
    let is_marked =
        folder.join("_SUCCESS").exists() || folder.extension().is_some_and(|end| end == "parquet");
    (is_marked || options.is_log()) && !below.is_empty() && below.values().all(|below| is_partition(below))
}

fn names_files_of_sites(folder: &Path, options: &InitOptions) -> bool {
    let Some(train) = options.data_options.iter().find_map(|option| option.strip_prefix("train=")) else {
        return false;
    };
    let has_files = |site: &PathBuf| {
        expand(&site.join(train.trim_matches(['"', '\'']))).is_ok_and(|files| files[0].exists())
    };
    subfolders(folder).is_ok_and(|sites| !sites.is_empty() && sites.values().all(has_files))
}

/// Image folders often hold a table of metadata, so `has_output` decides which of the two is meant.
fn of_folder(folder: &Path, has_output: bool) -> Result<Kind, Usage> {
    let below = subfolders(folder).map_err(|error| Usage(error.to_string()))?;
    let own = files_in(folder);
    let tables = || {
        let single = |name: &str| Some(files_in(below.get(name)?).ok()?.0);
        if let Some(train) = single("train") {
            return Some(Kind::Table { train, test: single("test") });
        }
        let sites = below.values().filter(|site| files_in(site).is_ok()).count();
        match own.clone() {
            Ok((train, test)) if sites < below.len().max(2) => Some(Kind::Table { train, test }),
            _ => (2 * sites >= below.len().max(2)).then_some(Kind::TableSites(below.len())),
        }
    };
    let images = || match class_counts(folder) {
        Ok(_) => Some(Kind::Images),
        Err(_) => {
            below.values().any(|site| class_counts(site).is_ok()).then_some(Kind::ImageSites(below.len()))
        }
    };
    let kind = if has_output { tables().or_else(images) } else { images().or_else(tables) };
    kind.ok_or_else(|| {
        let of_site = below.values().filter(|site| expand(site).is_ok() && expand(folder).is_err()).find_map(|site| files_in(site).err());
        let cause = of_site.or(own.err()).filter(|_| has_output).map_or_else(|| format!("`{}` has no images in class folders", folder.display()), |error| error.to_string());
        Usage(format!("{cause}; --data takes a table with --label, a folder with a subfolder of images per class, a folder with a subfolder per site, or with --sites a folder with a table per site"))
    })
}
