//! Image folders at sites, which agree on their classes.

use crate::dataset::at_sites::{
    Site, SiteContext, SiteFormat, SiteSchema, SiteSummary, foreign_schema, revealed_classes,
};
use crate::dataset::declaration::{lacks, read};
use crate::dataset::table::{SITE_MIN_COUNT, Snapshot};
use crate::dataset::{DataContext, DataSet, Request};
use crate::disclosure::{Gate, Statistic, Topic};
use crate::limits::Refusal;
use hcddl_domain::OptionError;
use std::path::{Path, PathBuf};

pub(super) struct ImageSites(pub Request);

impl SiteFormat for ImageSites {
    fn open(
        &self,
        folder: &Path,
        _: Option<&Snapshot>,
        cx: &SiteContext<'_>,
    ) -> Result<Box<dyn Site>, OptionError> {
        let has_group = cx.limits.as_ref().is_some_and(|limits| limits.group.is_some());
        Refusal::unless(!has_group, "group", "images have no groups").map_err(Refusal::into_option_error)?;
        let inner = self.0.choice.options.get("directory").and_then(|value| value.as_str());
        let directory = inner.map_or(folder.to_owned(), |inner| folder.join(inner));
        let counts = super::class_counts(&directory)?;
        Ok(Box::new(ImageSite { directory, counts, request: self.0.clone() }))
    }

    fn agree(&self, summaries: &[(String, SiteSummary)]) -> Result<SiteSchema, OptionError> {
        let written = self.0.choice.options.get("classes").cloned().unwrap_or_default();
        let written: Option<Vec<String>> = serde_json::from_value(written).map_err(|error| {
            OptionError::new("classes", error.to_string(), "a list of folder names in quotes")
        })?;
        Ok(SiteSchema::Images(written.unwrap_or_else(|| revealed_classes(summaries).into_iter().collect())))
    }
}

struct ImageSite {
    directory: PathBuf,
    /// The number of training images in each class.
    counts: Vec<(String, u64)>,
    request: Request,
}

impl Site for ImageSite {
    fn summarise(&self, gate: &Gate) -> SiteSummary {
        let classes = self.counts.iter().map(|(name, count)| Statistic::new(name.clone(), *count));
        SiteSummary::Images(gate.release(Topic::Categories, "the label", classes))
    }

    fn load(&self, schema: &SiteSchema, cx: &SiteContext<'_>) -> Result<DataSet, OptionError> {
        let SiteSchema::Images(classes) = schema else { return Err(foreign_schema()) };
        self.check_classes(classes, cx)?;
        self.load_images(classes, cx)
    }
}

impl ImageSite {
    fn check_classes(&self, classes: &[String], cx: &SiteContext<'_>) -> Result<(), OptionError> {
        let Self { directory, counts, request } = self;
        let Some((name, _)) = counts.iter().find(|(name, _)| !classes.contains(name)) else { return Ok(()) };
        let class = if cx.is_redacting { "a class".to_owned() } else { format!("the class `{name}`") };
        let why = match lacks(&request.choice, "classes") {
            true => format!("no site reveals, since none has {SITE_MIN_COUNT} training images of it"),
            false => "is not listed".to_owned(),
        };
        let message = format!("`{}` has {class} that {why}", directory.display());
        let hint = "list all classes in `classes`, or remove that folder".to_owned();
        Err(OptionError { hint, ..OptionError::new("classes", message, "") })
    }

    fn load_images(&self, classes: &[String], cx: &SiteContext<'_>) -> Result<DataSet, OptionError> {
        let (directory, mut request) = (&self.directory, self.request.clone());
        let choice = &mut request.choice;
        choice.options.insert("directory".to_owned(), directory.to_string_lossy().into());
        choice.options.insert("classes".to_owned(), classes.into());
        let mut data = read(&request, &DataContext { data_dir: None, seed: cx.seed }, cx.tables)?;
        // The names of skipped files may be the names of people.
        let folder = directory.display().to_string();
        let is_harmless = |quoted: &str| [&*folder, "test", "background: 0", "window"].contains(&quoted);
        for note in &mut data.notes {
            if cx.is_redacting && !note.split('`').skip(1).step_by(2).all(is_harmless) {
                *note = format!(
                    "some files or folders in `{folder}` are not trained on; `hcddl check` on its host names them"
                );
            }
        }
        data.notes.dedup();
        Ok(data)
    }
}
