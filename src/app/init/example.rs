//! The shipped scenarios and studies, which `build.rs` embeds.

use crate::app::{Error, Usage};
use hcddl_domain::table::nearest;
use std::path::{Path, PathBuf};

/// The path and text of each file in `scenarios/` and `topologies/`, in order.
static FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/examples.rs"));

/// A shipped scenario or study. [`init()`](super::init) writes it with the files that it refers to.
///
/// ```
/// let example = hcddl::app::Example::find("codecs")?;
/// assert_eq!((example.name(), example.command()), ("studies/codecs", "study"));
/// # Ok::<(), hcddl::app::Error>(())
/// ```
#[derive(Clone, Copy, Debug)]
pub struct Example {
    path: &'static str,
    text: &'static str,
}

impl Example {
    /// All examples, ordered by name.
    pub fn all() -> impl Iterator<Item = Self> {
        let files = FILES.iter().map(|&(path, text)| Self { path, text });
        files.filter(|file| file.path.starts_with("scenarios/") && file.path.ends_with(".yml"))
    }

    /// The example with this name, this last part of a name, or this path in the repository.
    ///
    /// # Errors
    /// None matches, or several do.
    pub fn find(name: &str) -> Result<Self, Error> {
        let name = short(name);
        if let Some(exact) = Self::all().find(|example| example.name() == name) {
            return Ok(exact);
        }
        let matches: Vec<Self> =
            Self::all().filter(|example| example.name().split('/').any(|part| part == name)).collect();
        let message = match matches[..] {
            [only] => return Ok(only),
            [] => {
                let names: Vec<&str> = Self::all().map(Self::name).collect();
                let spellings = names.iter().flat_map(|name| name.split('/').chain([*name]));
                let hint = nearest(name, spellings).map_or_else(
                    || "`hcddl init --example` describes them".to_owned(),
                    |near| format!("did you mean `{near}`?"),
                );
                format!("unknown example `{name}`; allowed: {}; {hint}", names.join(", "))
            }
            _ => {
                let names: Vec<&str> = matches.into_iter().map(Self::name).collect();
                format!("several examples match `{name}`; choose one of: {}", names.join(", "))
            }
        };
        Err(Error(Usage(message).into()))
    }

    /// Its name, such as `studies/codecs`.
    #[must_use]
    pub fn name(self) -> &'static str {
        short(self.path)
    }

    /// A scenario's description, or a study's question.
    #[must_use]
    pub fn summary(self) -> &'static str {
        let first_sentence = || self.value("# ")?.split(". ").next();
        self.value("description:")
            .or_else(|| self.value("question:"))
            .or_else(first_sentence)
            .unwrap_or_default()
    }

    /// The subcommand that runs it: `sim`, or the one that a study's first line shows.
    #[must_use]
    pub fn command(self) -> &'static str {
        let shown = self.text.strip_prefix("# hcddl ").and_then(|rest| rest.split_whitespace().next());
        shown.unwrap_or(if self.value("scenario:").is_some() { "study" } else { "sim" })
    }

    /// The file name that the manual uses for its kind.
    #[must_use]
    pub fn default_file(self) -> &'static str {
        if self.value("scenario:").is_some() { "study.yml" } else { "scenario.yml" }
    }

    fn value(self, key: &str) -> Option<&'static str> {
        self.text.lines().find_map(|line| line.strip_prefix(key)).map(|value| value.trim().trim_matches('"'))
    }

    /// Its text for the path `to`. The files that it refers to are added to `companions`, all within the folder of `to`.
    fn relocate(self, to: &Path, companions: &mut Vec<(PathBuf, String)>) -> String {
        let mut text = self.text.to_owned();
        let code = self.text.lines().filter_map(|line| line.split('#').next());
        for word in code.flat_map(|line| line.split([' ', ',', '[', ']', '{', '}', '(', ')', '"', '\''])) {
            let Some(file) = self.referred_to(word) else { continue };
            let inside = word.trim_start_matches("../");
            text = text.replace(word, inside);
            let path = to.with_file_name(inside);
            let content = file.relocate(&path, companions);
            if companions.iter().all(|(known, _)| *known != path) {
                companions.push((path, content));
            }
        }
        // Comments show the command that runs the file.
        text.replace(self.path, &hcddl_domain::text::in_line(&to.to_string_lossy()))
    }

    fn referred_to(self, word: &str) -> Option<Self> {
        let folder = Path::new(self.path).ancestors().nth(1 + word.matches("../").count())?;
        let wanted = folder.join(word.trim_start_matches("../"));
        FILES.iter().map(|&(path, text)| Self { path, text }).find(|file| Path::new(file.path) == wanted)
    }

    /// Writes it to `file`, if any. Returns its text and the other files that were written.
    pub(super) fn write(self, file: Option<&Path>, force: bool) -> Result<(String, Vec<PathBuf>), Usage> {
        let mut companions = Vec::new();
        let text = self.relocate(file.unwrap_or(Path::new(self.default_file())), &mut companions);
        if let Some((path, _)) = companions.iter().find(|(path, _)| file.is_none_or(|file| file == path)) {
            let (name, path, default) = (self.name(), path.display(), self.default_file());
            return Err(Usage(format!(
                "the example `{name}` also needs `{path}`; write it to a file such as {default}"
            )));
        }
        let Some(file) = file else { return Ok((text, Vec::new())) };
        // Examples share files, so an unchanged copy is no conflict.
        companions
            .retain(|(path, text)| !std::fs::read(path).is_ok_and(|present| present == text.as_bytes()));
        if let Some((path, _)) = companions.iter().find(|(path, _)| !force && path.symlink_metadata().is_ok())
        {
            return Err(Usage(format!(
                "`{}` exists and differs from the example's; use another folder, or replace it with --force",
                path.display()
            )));
        }
        super::write(file, &text, force)?;
        for (path, text) in &companions {
            // Writing reports a folder that could not be made.
            let _ = path.parent().map(std::fs::create_dir_all);
            super::write(path, text, force)?;
        }
        Ok((text, companions.into_iter().map(|(path, _)| path).collect()))
    }
}

fn short(path: &str) -> &str {
    path.trim_start_matches("./")
        .trim_start_matches("scenarios/")
        .trim_end_matches(".yml")
        .trim_end_matches('/')
}
