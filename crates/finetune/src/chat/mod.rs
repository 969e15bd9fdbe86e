//! A model's chat template, rendered as transformers renders it.

mod json;

use chrono::{NaiveDate, NaiveTime};
use hcddl_documents::{Chat, ChatTemplate, SpecialTokens, TemplateError};
use minijinja::syntax::SyntaxConfig;
use minijinja::value::Serde;
use minijinja::{Environment, Error, ErrorKind, Value};
use serde_json::Value as Json;
use std::fmt::Write;
use std::ops::Range;

const PLAIN: &str = "chat_template";
/// The same template with [`MARK`] around each `generation` block.
const MARKED: &str = "marked";
/// A noncharacter, which Unicode keeps for such internal use.
const MARK: char = '\u{fdd0}';

pub(super) struct Template {
    jinja: Environment<'static>,
    has_generation: bool,
    end_token: Option<String>,
}

fn invalid(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidOperation, message.into())
}

fn refused(error: Error) -> TemplateError {
    TemplateError { kind: error.kind().to_string(), message: error.to_string() }
}

/// Turns transformers' own tag `generation` into a block of this filter.
fn with_filter(source: &str, filter: &str) -> String {
    let replace =
        |piece: &str| match piece.split_once("%}").map(|(tag, _)| tag.trim_matches(['-', '+']).trim()) {
            Some("generation") => piece.replacen("generation", &format!("filter {filter}"), 1),
            Some("endgeneration") => piece.replacen("generation", "filter", 1),
            _ => piece.to_owned(),
        };
    source.split_inclusive("{%").map(replace).collect()
}

impl Template {
    pub fn new(source: &str, special_tokens: &SpecialTokens, date: Option<&str>) -> Result<Self, Error> {
        let mut jinja = Environment::new();
        jinja.set_syntax(SyntaxConfig::builder().trim_blocks(true).lstrip_blocks(true).build()?);
        jinja.add_function("raise_exception", |message: String| Err::<String, _>(invalid(message)));
        if let Some(day) = date.and_then(|date| date.parse::<NaiveDate>().ok()) {
            jinja.add_function("strftime_now", move |format: String| {
                let mut text = String::new();
                write!(text, "{}", day.and_time(NaiveTime::MIN).format(&format))
                    .map_err(|_| invalid("unknown date format"))?;
                Ok::<_, Error>(text)
            });
        }
        // MiniJinja iterates over none.
        jinja.add_test("iterable", |value: &Value| !value.is_none() && value.try_iter().is_ok());
        jinja.add_filter("tojson", json::dumps);
        jinja.add_filter(MARKED, |text: String| format!("{MARK}{text}{MARK}"));
        jinja.set_unknown_method_callback(minijinja_contrib::pycompat::unknown_method_callback);
        special_tokens.iter().for_each(|(name, token)| jinja.add_global(name.clone(), token.clone()));
        let [plain, marked] = ["string", MARKED].map(|filter| with_filter(source, filter));
        let has_generation = plain != marked;
        jinja.add_template_owned(PLAIN, plain)?;
        jinja.add_template_owned(MARKED, marked)?;
        Ok(Self { jinja, has_generation, end_token: special_tokens.get("eos_token").cloned() })
    }

    fn text(&self, name: &str, chat: &Chat, turns: usize, is_prompt: bool) -> Result<String, Error> {
        let mut context = Json::from(chat.variables.clone());
        (context["messages"], context["add_generation_prompt"]) =
            (chat.messages[..turns].into(), is_prompt.into());
        self.jinja.get_template(name)?.render(Value::from(Serde(&context)))
    }

    fn marked_spans(&self, chat: &Chat, whole: &str) -> Result<Vec<Range<usize>>, Error> {
        let (marked, mut end) = (self.text(MARKED, chat, chat.messages.len(), false)?, 0);
        if marked.replace(MARK, "") != whole {
            return Err(invalid(
                "it changes the text of its `generation` blocks, so `assistant_only` cannot find them",
            ));
        }
        let pieces = marked.split(MARK).map(|piece| {
            end += piece.len();
            end - piece.len()..end
        });
        Ok(pieces.skip(1).step_by(2).collect())
    }

    /// What a message adds to the prompt for it.
    fn added_span(&self, chat: &Chat, turn: usize, whole: &str) -> Result<Range<usize>, Error> {
        let (before, after) = (self.text(PLAIN, chat, turn, true)?, self.text(PLAIN, chat, turn + 1, false)?);
        // Qwen3 writes reasoning only into the last answer, so another ends at the end token.
        let until_end_token = || {
            let token = self.end_token.as_deref()?;
            Some(before.len() + whole.strip_prefix(&before)?.find(token)? + token.len())
        };
        let end = whole.starts_with(&after).then_some(after.len()).or_else(until_end_token);
        end.filter(|_| whole.starts_with(&before)).map(|end| before.len()..end).ok_or_else(|| {
            invalid("it rewrites earlier messages, so `assistant_only` needs `{% generation %}` around the answers")
        })
    }

    fn spans(&self, chat: &Chat, whole: &str) -> Result<Vec<Range<usize>>, Error> {
        let answers = || (0..chat.messages.len()).filter(|turn| chat.messages[*turn]["role"] == "assistant");
        let counts = |turn: &usize| chat.messages[*turn]["weight"].as_f64() != Some(0.0);
        if !self.has_generation {
            // An opening message answers nothing, and many templates cannot render an empty chat.
            return answers()
                .filter(|turn| *turn > 0 && counts(turn))
                .map(|turn| self.added_span(chat, turn, whole))
                .collect();
        }
        let spans = self.marked_spans(chat, whole)?;
        if answers().all(|turn| counts(&turn)) {
            return Ok(spans);
        }
        if spans.len() != answers().count() {
            return Err(invalid("to leave answers out, it needs one `generation` block for each"));
        }
        Ok(answers().zip(spans).filter(|(turn, _)| counts(turn)).map(|(_, span)| span).collect())
    }
}

impl ChatTemplate for Template {
    fn render(&self, chat: &Chat, is_prompt: bool) -> Result<String, TemplateError> {
        self.text(PLAIN, chat, chat.messages.len(), is_prompt).map_err(refused)
    }

    fn assistant_spans(&self, chat: &Chat, whole: &str) -> Result<Vec<Range<usize>>, TemplateError> {
        self.spans(chat, whole).map_err(refused)
    }
}
