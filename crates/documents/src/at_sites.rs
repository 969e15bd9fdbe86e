//! Text at sites, which agree on its classes.

use super::{Corpus, Encoder, Options, TextModel};
use hcddl_data::dataset::at_sites::{
    Site, SiteContext, SiteFormat, SiteSchema, SiteSummary, foreign_schema, revealed_classes,
};
use hcddl_data::dataset::table::Snapshot;
use hcddl_data::dataset::{DataSet, Request};
use hcddl_data::disclosure::{Gate, Topic};
use hcddl_domain::OptionError;
use std::path::Path;
use std::sync::{Arc, OnceLock};

/// Loaded once for all sites, and only by a process that tokenises.
struct SharedEncoder {
    model: Option<TextModel>,
    loaded: OnceLock<Result<Encoder, OptionError>>,
}

pub(super) struct TextSites {
    options: Options,
    encoder: Arc<SharedEncoder>,
}

impl TextSites {
    pub fn new(request: &Request) -> Result<Self, OptionError> {
        let encoder = SharedEncoder { model: request.text_model.clone(), loaded: OnceLock::new() };
        Ok(Self { options: Options::of_request(request)?, encoder: Arc::new(encoder) })
    }
}

impl SiteFormat for TextSites {
    fn open(
        &self,
        folder: &Path,
        _: Option<&Snapshot>,
        cx: &SiteContext<'_>,
    ) -> Result<Box<dyn Site>, OptionError> {
        let corpus = Corpus::of_site(folder, &self.options, cx.limits.as_ref())?;
        Ok(Box::new(TextSite { corpus, encoder: Arc::clone(&self.encoder) }))
    }

    fn agree(&self, summaries: &[(String, SiteSummary)]) -> Result<SiteSchema, OptionError> {
        Ok(SiteSchema::Documents(self.options.classes(revealed_classes(summaries))))
    }
}

struct TextSite {
    corpus: Corpus,
    encoder: Arc<SharedEncoder>,
}

impl Site for TextSite {
    fn summarise(&self, gate: &Gate) -> SiteSummary {
        SiteSummary::Documents(gate.release(Topic::Categories, "the label", self.corpus.classes()))
    }

    fn load(&self, schema: &SiteSchema, cx: &SiteContext<'_>) -> Result<DataSet, OptionError> {
        let SiteSchema::Documents(classes) = schema else { return Err(foreign_schema()) };
        let load = || Ok(Encoder::of_model(self.encoder.model.clone())?.redacting(cx.is_redacting));
        self.corpus.load(
            self.encoder.loaded.get_or_init(load).as_ref().map_err(Clone::clone)?,
            classes,
            cx.seed,
        )
    }
}
