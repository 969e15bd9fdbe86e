//! Writes the folders that transformers, timm and peft load.

use super::adapter::{ADAPTER_CONFIG, ADAPTER_WEIGHTS};
use super::files::CONFIG;
use super::model::FineTuned;
use super::refusal;
use super::settings::Settings;
use hcddl_domain::OptionError;
use hcddl_learn::data::raw::{Preprocessing, Signature};
use hcddl_learn::model::Input;
use hcddl_learn::model::pretrained::{Export, Exported, PretrainedModel};
use hcddl_learn::safetensors::{self, DESCRIPTION};
use hcddl_pretrained::{Config, Family, Peft, Tuning};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

const TOKENIZER_CONFIG: &str = "tokenizer_config.json";
const TOKENIZER: [&str; 11] = [
    "tokenizer.json",
    TOKENIZER_CONFIG,
    "special_tokens_map.json",
    "chat_template.jinja",
    "vocab.txt",
    "tokenizer.model",
    "spiece.model",
    "sentencepiece.bpe.model",
    "added_tokens.json",
    "vocab.json",
    "merges.txt",
];
/// The metadata key that marks weights which another export may replace.
const MARK: &str = "exported_by";

type Files = BTreeMap<&'static str, Vec<u8>>;

fn failed(error: impl ToString) -> OptionError {
    refusal("", error, "")
}

fn pretty(value: &Value) -> Vec<u8> {
    format!("{value:#}\n").into_bytes()
}

fn write(folder: &Path, files: Files) -> Result<Exported, OptionError> {
    let mut exported = Exported::default();
    for (path, bytes) in files.into_iter().map(|(name, bytes)| (folder.join(name), bytes)) {
        let written = fs::create_dir_all(folder).and_then(|()| hcddl_files::atomic::replace(&path, &bytes));
        written.map_err(|error| failed(format!("cannot write `{}`: {error}", path.display())))?;
        exported.files.push(path);
    }
    Ok(exported)
}

impl FineTuned {
    pub(super) fn export_adapter(&self, export: &Export<'_>) -> Result<Exported, OptionError> {
        if !matches!(self.options.tuning, Tuning::Lora(_)) {
            return Err(refusal("", "the run trained no LoRA adapters", "use --format hf"));
        }
        let (Settings { from, revision, quantise, .. }, classes) =
            (&self.source.settings, &export.signature.names.classes);
        let Peft { config, mut weights } =
            self.model.peft(export.weights, from, revision.as_deref()).map_err(failed)?;
        // The adapter of a run of 0.2.0 keeps its bytes.
        for (key, text) in export.metadata.iter().filter(|_| !self.source.settings.are_former()) {
            weights = safetensors::with_metadata(&weights, key, text).unwrap_or(weights);
        }
        let mut files = Files::from([(ADAPTER_CONFIG, config.into_bytes()), (ADAPTER_WEIGHTS, weights)]);
        if self.source.settings.tokenizer.is_some() || self.source.settings.chat_template.is_some() {
            files.extend(self.tokenizer_files());
        }
        if !classes.is_empty() {
            // peft has no place for them, and transformers takes a folder with a config.json for a whole model.
            let numbered = || classes.iter().cloned().enumerate();
            let labels = json!({
                "id2label": BTreeMap::from_iter(numbered()),
                "label2id": BTreeMap::from_iter(numbered().map(|(number, name)| (name, number))),
            });
            files.insert("labels.json", pretty(&labels));
            files.insert("LOADING.md", loading(&self.source.config).into_bytes());
        }
        let warning = quantise.map(|bits| {
            format!("the adapters were trained on a base of {bits} bits, and score differently on the original; --format hf has the weights that they were trained on")
        });
        Ok(Exported { warnings: warning.into_iter().collect(), ..write(export.folder, files)? })
    }

    pub(super) fn export_merged(&self, export: &Export<'_>) -> Result<Exported, OptionError> {
        let Export { folder, signature, .. } = *export;
        self.check_free(folder)?;
        let mut merged = self.model.merged(export.weights, &signature.names.classes).map_err(failed)?;
        let mut files = match &signature.preprocessing {
            Preprocessing::Documents(fields) => self.text_files(fields.length, &mut merged.config)?,
            _ => self.image_files(signature, &mut merged.config)?,
        };
        files.insert(CONFIG, pretty(&merged.config));
        // The description is that of the trained tensors alone.
        let metadata = export.metadata.iter().filter(|(key, _)| key != DESCRIPTION).cloned();
        let metadata: Vec<_> = metadata.chain([(MARK.to_owned(), "hcddl".to_owned())]).collect();
        fs::create_dir_all(folder)
            .map_err(|error| failed(format!("cannot create `{}`: {error}", folder.display())))?;
        let weights = merged.write_weights(folder, &metadata).map_err(failed)?;
        // Those of the export that this one replaces.
        TOKENIZER.iter().chain(&Config::COMPANIONS).for_each(|name| drop(fs::remove_file(folder.join(name))));
        let mut exported = write(folder, files)?;
        exported.files.push(weights);
        exported.warnings.extend(merged.needs_wide_range.then(|| "this export works only in f32 or bf16; for f16 or quantisation, train with `model.pooling: model`".to_owned()));
        if let Preprocessing::Pixels(pixels) = &signature.preprocessing
            && self.source.config.fixed_size().is_some()
            && pixels.options(signature.shape)["centre_crop"].is_number()
        {
            exported.warnings.push(
                "transformers may place a centre crop one pixel further left or up than `predict`".to_owned(),
            );
        }
        Ok(exported)
    }

    /// Refuses a folder in which an export would replace anything but another export. transformers would also apply an
    /// adapter that it finds there a second time.
    fn check_free(&self, folder: &Path) -> Result<(), OptionError> {
        let weights = "model.safetensors";
        let is_export = safetensors::header(&folder.join(weights))
            .is_some_and(|header| header["__metadata__"][MARK] == "hcddl");
        let is_replaced = is_export && folder.canonicalize().ok() != self.source.folder.canonicalize().ok();
        let own =
            [weights, CONFIG].into_iter().chain(TOKENIZER).chain(Config::COMPANIONS).filter(|_| !is_replaced);
        match own.chain([ADAPTER_CONFIG]).map(|name| folder.join(name)).find(|path| path.exists()) {
            Some(path) => Err(refusal(
                "",
                format!("`{}` belongs to another model", path.display()),
                "name a new folder with --out",
            )),
            None => Ok(()),
        }
    }

    fn tokenizer_files(&self) -> Files {
        let read = |name: &'static str| Some((name, fs::read(self.source.text_folder().join(name)).ok()?));
        let template =
            self.source.settings.chat_template.clone().map(|text| ("chat_template.jinja", text.into_bytes()));
        TOKENIZER.into_iter().filter_map(read).chain(template).collect()
    }

    fn text_files(&self, length: usize, config: &mut Value) -> Result<Files, OptionError> {
        let mut files = self.tokenizer_files();
        if self.is_generative() {
            let ends = std::collections::BTreeSet::from_iter(
                self.source.config.end_tokens().iter().copied().chain(self.encoder()?.stop_tokens()),
            );
            // As `predict`, which takes the likeliest token.
            let generation = json!({
                "do_sample": false, "eos_token_id": Some(ends).filter(|ends| !ends.is_empty()),
                "bos_token_id": config["bos_token_id"], "pad_token_id": config["pad_token_id"],
            });
            files.insert(Config::COMPANIONS[0], pretty(&generation));
            return Ok(files);
        }
        let text = files.remove(TOKENIZER_CONFIG).and_then(|bytes| hcddl_domain::text::decode(bytes).ok());
        let mut settings: Value =
            text.and_then(|text| text.parse().ok()).filter(Value::is_object).unwrap_or_default();
        settings["model_max_length"] = length.into();
        // A decoder finds the last token of a text by the padding after it.
        if config["pad_token_id"].is_null() && self.source.config.family() != Family::Bert {
            let encoder = hcddl_documents::Encoder::new(self.source.text_model()?)?;
            let padding = [&settings["pad_token"], &settings["eos_token"], &json!("<|endoftext|>")]
                .into_iter()
                .filter_map(|token| token.as_str().or(token["content"].as_str()))
                .find_map(|token| Some((json!(token), json!(encoder.id(token)?))));
            (settings["pad_token"], config["pad_token_id"]) = padding.unwrap_or_default();
        }
        files.insert(TOKENIZER_CONFIG, pretty(&settings));
        Ok(files)
    }

    fn image_files(&self, signature: &Signature, config: &mut Value) -> Result<Files, OptionError> {
        let unfit = || {
            refusal(
                "",
                "transformers and timm cannot prepare images as this run does",
                "train on `folders`, without `window` or `normalise: per_pixel`",
            )
        };
        let (Preprocessing::Pixels(pixels), Input::Values { channels, height, width }) =
            (&signature.preprocessing, signature.shape.input)
        else {
            return Err(unfit());
        };
        let options = Some(pixels.options(signature.shape))
            .filter(|it| it["normalise"].is_array() && it["window"].is_null())
            .ok_or_else(unfit)?;
        let [mean, deviation] = [0, 1]
            .map(|at| &options["normalise"][at])
            .map(|value| if value.is_array() { value.clone() } else { json!(vec![value; channels]) });
        let crop = options["centre_crop"].as_f64();
        if self.source.config.family() == Family::ResNet {
            // timm would prefer this number to the new one.
            config
                .get_mut("model_args")
                .and_then(Value::as_object_mut)
                .and_then(|arguments| arguments.shift_remove("num_classes"));
            config["pretrained_cfg"] = json!({
                "input_size": [channels, height, width], "mean": mean, "std": deviation, "crop_pct": crop.unwrap_or(1.0),
                "crop_mode": crop.map_or("squash", |_| "center"), "interpolation": crop.map_or("bilinear", |_| "bicubic"),
                "num_classes": config["num_classes"], "first_conv": "conv1", "classifier": "fc",
            });
            return Ok(Files::new());
        }
        let size = json!({"height": height, "width": width});
        let processor = json!({
            "image_processor_type": crop.map_or("ViTImageProcessor", |_| "BitImageProcessor"), "resample": crop.map_or(2, |_| 3),
            "size": crop.map_or(size.clone(), |crop| json!({"shortest_edge": (height as f64 / crop) as u64})),
            "do_center_crop": crop.is_some(), "crop_size": size, "image_mean": mean, "image_std": deviation,
        });
        Ok(Files::from([(Config::COMPANIONS[1], pretty(&processor))]))
    }
}

/// How to load the adapter of a classifier.
fn loading(config: &Config) -> String {
    let (library, base) = match (config.family(), config.image()) {
        (Family::ResNet, _) => (
            "timm",
            r#"timm.create_model(("hf-hub:" if config.revision else "local-dir:") + name, pretrained=True, num_classes=len(labels["id2label"]))"#.to_owned(),
        ),
        (_, image) => {
            let kind = if image.is_some() { "Image" } else { "Sequence" };
            ("transformers", format!("transformers.AutoModelFor{kind}Classification.from_pretrained(name, revision=config.revision, ignore_mismatched_sizes=True, **labels)"))
        }
    };
    format!(
        r#"# Loading this classifier

An adapter cannot name its classes, so its base is built with those of labels.json. `hcddl export --format hf` writes a folder that
needs no arguments. In this folder, run:

```python
import json, pathlib, peft, {library}

config, labels = peft.PeftConfig.from_pretrained("."), json.loads(pathlib.Path("labels.json").read_bytes())
name, labels["id2label"] = config.base_model_name_or_path, dict(enumerate(labels["id2label"].values()))
base = {base}
model = peft.PeftModel.from_pretrained(base, ".").eval()
```
"#
    )
}
