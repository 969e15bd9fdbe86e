//! A model's chat template, rendered as transformers renders it.

use hcddl_learn::data::documents::{ChatTemplate, TemplateError};
use minijinja::syntax::SyntaxConfig;
use minijinja::value::Serde;
use minijinja::{Environment, Error, ErrorKind, State, Value};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::ops::Range;

const NAME: &str = "chat_template";

pub(super) struct Template(Environment<'static>);

impl Template {
    pub fn new(source: String, special_tokens: &BTreeMap<String, String>) -> Result<Self, Error> {
        let mut jinja = Environment::new();
        jinja.set_syntax(SyntaxConfig::builder().trim_blocks(true).lstrip_blocks(true).build()?);
        jinja.add_function("raise_exception", |message: String| -> Result<String, Error> {
            Err(Error::new(ErrorKind::InvalidOperation, message))
        });
        jinja.set_unknown_method_callback(string_method);
        special_tokens.iter().for_each(|(name, token)| jinja.add_global(name.clone(), token.clone()));
        jinja.add_template_owned(NAME, source)?;
        Ok(Self(jinja))
    }
}

fn refused(error: Error) -> TemplateError {
    TemplateError { kind: error.kind().to_string(), message: error.to_string() }
}

impl ChatTemplate for Template {
    fn render(&self, messages: &[Json], is_prompt: bool) -> Result<String, TemplateError> {
        let context = json!({"messages": messages, "add_generation_prompt": is_prompt});
        self.0.get_template(NAME).map_err(refused)?.render(Value::from(Serde(&context))).map_err(refused)
    }

    fn assistant_spans(&self, messages: &[Json], whole: &str) -> Result<Vec<Range<usize>>, TemplateError> {
        let span = |turn: usize| {
            let (before, after) =
                (self.render(&messages[..turn], true)?, self.render(&messages[..=turn], false)?);
            if !whole.starts_with(&before) || !whole.starts_with(&after) {
                return Err(refused(Error::new(
                    ErrorKind::InvalidOperation,
                    "it rewrites earlier messages, so `assistant_only` cannot find them",
                )));
            }
            Ok(before.len()..after.len())
        };
        // An opening message answers nothing, and many templates cannot render an empty chat.
        (1..messages.len()).filter(|turn| messages[*turn]["role"] == "assistant").map(span).collect()
    }
}

/// Python's string methods that Jinja has as filters.
fn string_method(state: &mut State, value: &Value, name: &str, args: &[Value]) -> Result<Value, Error> {
    let filter = match name {
        "strip" => "trim",
        "title" | "capitalize" | "lower" | "upper" | "split" | "replace" => name,
        _ => return Err(ErrorKind::UnknownMethod.into()),
    };
    state.apply_filter(filter, &[std::slice::from_ref(value), args].concat())
}
