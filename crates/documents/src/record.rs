//! What a record holds: a text, or a chat in one of the common layouts.

use super::account::{FieldLog, UNREAD};
use super::read::{Content, Document, Place};
use super::{Chat, Fields, pattern};
use crate::inputs::ReadText;
use hcddl_data::dataset::account::Reason;
use hcddl_domain::OptionError;
use hcddl_domain::behaviour::Legacy;
use hcddl_tables::cell::Cell;
use hcddl_tables::cell::NO_BREAK;
use serde_json::{Map, Value, json};

/// The fields of a question and its answer: Alpaca's, Dolly's, TRL's and the plain ones. Any other layout is named by
/// `prompt` and `answer`.
const PAIRS: [[&str; 2]; 5] = [
    ["instruction", "output"],
    ["instruction", "response"],
    ["prompt", "completion"],
    ["prompt", "response"],
    ["question", "answer"],
];
const LISTS: [&str; 3] = ["messages", "conversations", "conversation"];

struct Record<'a> {
    fields: Map<String, Value>,
    place: &'a Place,
    log: &'a mut FieldLog,
}

fn has(fields: &Map<String, Value>, name: &str) -> bool {
    fields.keys().any(|key| key.eq_ignore_ascii_case(name))
}

fn pair(fields: &Map<String, Value>) -> Option<[&'static str; 2]> {
    PAIRS.into_iter().find(|pair| pair.iter().all(|name| has(fields, name)))
}

/// The names of the fields that can hold a text or a chat, and of the user's `own`.
pub(super) fn known_names<'a>(own: impl IntoIterator<Item = &'a str>) -> Vec<&'a str> {
    own.into_iter().chain(PAIRS.into_iter().flatten()).chain(LISTS).chain(["text"]).collect()
}

pub(super) fn has_chat(fields: &Map<String, Value>) -> bool {
    pair(fields).is_some() || LISTS.iter().any(|name| has(fields, name))
}

pub(super) fn document(
    object: Map<String, Value>,
    place: Place,
    fields: &Fields,
    log: &mut FieldLog,
) -> Result<Document, OptionError> {
    object.keys().for_each(|name| log.find(name));
    let mut record = Record { fields: object, place: &place, log };
    for name in fields.skip.iter().filter(|name| record.fields.remove(*name).is_some()) {
        record.log.lose(name, UNREAD, &place);
    }
    // A pattern or the group may use these too.
    let [owner, time] =
        [&fields.owner, &fields.time].map(|name| class_name(record.fields.get(name.as_ref()?)?));
    let time = time.and_then(|text| {
        text.parse().ok().filter(|time: &f64| time.is_finite()).or_else(|| Cell::Text(&text).date(None))
    });
    let named = record.named(fields)?;
    let default = if has(&record.fields, "kto_tag") { "kto_tag" } else { "label" };
    let label = record.take(fields.label.as_deref().unwrap_or(default));
    if fields.label.is_some() && !fields.is_input && label.as_ref().is_some_and(Value::is_array) {
        return Err(place.error(
            "has a list of labels, and neither multi-label classification nor tagging entities is supported",
            "keep one label each",
        ));
    }
    let label = label.as_ref().and_then(class_name);
    let group = fields.group.as_deref().and_then(|name| record.take(name)).as_ref().and_then(class_name);
    let [label, group] = [label, group].map(|name| match name {
        Some(name) if !fields.behaviour.has(Legacy::LossyReaders) => Some(name.replace(NO_BREAK, " ")),
        name => name,
    });
    let content = named.map_or_else(|| record.content(fields), Ok)?;
    fields.owner.iter().chain(&fields.time).for_each(|name| _ = record.fields.remove(name));
    if record.fields.remove("rejected").is_some() {
        record.log.lose("rejected", Reason::known("of rejected answers"), &place);
    }
    // In a table of mixed layouts, each record has the others' fields empty.
    for (name, _) in record.fields.iter().filter(|(_, value)| !value.is_null() && *value != "") {
        record.log.lose(name, UNREAD, &place);
    }
    if label.is_some() && fields.label.is_none() {
        log.lose("label", Reason::known("of labels, which a language model does not learn"), &place);
    }
    Ok(Document { content, label, group, owner, time, place })
}

impl Record<'_> {
    fn take(&mut self, name: &str) -> Option<Value> {
        let similar = self.fields.keys().find(|key| key.eq_ignore_ascii_case(name))?.clone();
        self.fields.remove(name).or_else(|| self.fields.remove(&similar)).filter(|value| !value.is_null())
    }

    /// An empty cell counts as absent.
    fn optional(&mut self, name: &str) -> Option<Value> {
        self.take(name).filter(|value| value != "")
    }

    /// A list or an object, which a CSV file holds as JSON text.
    fn nested(&mut self, name: &str) -> Result<Option<Value>, OptionError> {
        self.optional(name)
            .map(|value| value.as_str().map_or(Ok(value.clone()), |text| self.parse(text)))
            .transpose()
    }

    fn parse(&self, text: &str) -> Result<Value, OptionError> {
        text.parse().map_err(|_| {
            self.place.error(
                "has a list that is not valid JSON",
                "write such cells with `json.dumps`, or save the file as JSON Lines",
            )
        })
    }

    /// Parses a cell that holds messages. Other JSON may be the very text to learn.
    fn unquoted(&self, value: Value) -> Result<Value, OptionError> {
        let first_key = |text: &str| {
            let rest = text.trim_start().strip_prefix('[')?.trim_start().strip_prefix('{')?;
            rest.split(['"', '\'']).nth(1).map(str::to_owned)
        };
        match value.as_str() {
            Some(text)
                if first_key(text)
                    .is_some_and(|key| ["role", "content", "from", "value"].contains(&&*key))
                    && ["role", "from"].iter().any(|key| text.contains(key)) =>
            {
                self.parse(text)
            }
            _ => Ok(value),
        }
    }

    /// The value at a path such as `answers.text.0`.
    fn at(&self, path: &str) -> Option<&Value> {
        let (name, rest) = path.split_once('.').unwrap_or((path, ""));
        self.fields
            .get(path)
            .or_else(|| self.fields.get(name)?.pointer(&format!("/{}", rest.replace('.', "/"))))
    }

    /// What `prompt` and `answer` make of the record, if they are set.
    fn named(&mut self, fields: &Fields) -> Result<Option<Content>, OptionError> {
        let Some(prompt) = &fields.prompt else { return Ok(None) };
        if let Some(Value::String(text)) = self.fields.get("messages").filter(|_| fields.is_input) {
            return Ok(Some(Content::Text(fields.in_pattern(text))));
        }
        let fill = |key: &str, text: &str| {
            pattern::fill(text, |path| {
                let missing = || {
                    self.place.error(
                        &format!("has no field `{path}`"),
                        &format!("add it, or correct `dataset.{key}`"),
                    )
                };
                self.at(path).map(pattern::spelled).ok_or_else(missing)
            })
        };
        let asked = match fill("prompt", prompt) {
            Err(_) if fields.is_input && has(&self.fields, "messages") => return Ok(None),
            asked => asked?,
        };
        let answer = fields
            .answer
            .as_ref()
            .filter(|_| !fields.is_input)
            .map(|answer| fill("answer", answer))
            .transpose()?;
        let paths = fields.answer.iter().chain([prompt]).flat_map(|text| pattern::fields(text));
        for path in paths.filter(|path| fields.group.as_deref() != Some(path)) {
            self.fields.remove(path).or_else(|| self.fields.remove(path.split_once('.')?.0));
        }
        if fields.answer.is_none() {
            return Ok(Some(Content::Text(asked)));
        }
        let turns = [("user", asked)]
            .into_iter()
            .chain(answer.filter(|text| !text.is_empty()).map(|text| ("assistant", text)));
        let mut chat = Chat {
            is_completion: true,
            ..Chat::new(turns.map(|(role, text)| json!({"role": role, "content": text})).collect())
        };
        self.add_context(&mut chat, fields)?;
        Ok(Some(Content::Chat(chat)))
    }

    fn content(&mut self, fields: &Fields) -> Result<Content, OptionError> {
        // Alpaca has its records as `text` too, in which no answer can be told apart.
        let prefers_chat = fields.assistant_only && fields.text == "text" && has_chat(&self.fields);
        let mut own = self.take(&fields.text);
        if own.take_if(|text| prefers_chat && text.is_string()).is_some() {
            self.log.lose("text", Reason::known("with the same chat as one text"), self.place);
        }
        let own = own.or_else(|| LISTS.into_iter().find_map(|name| self.take(name)));
        let question =
            || PAIRS.into_iter().find(|[question, _]| fields.is_input && has(&self.fields, question));
        let mut chat = match (own, pair(&self.fields).or_else(question)) {
            (Some(Value::String(text)), _) if fields.behaviour.has(Legacy::VerbatimRecords) => {
                return Ok(Content::Text(text));
            }
            (Some(value), _) => match self.unquoted(value)? {
                Value::String(text) => return Ok(Content::Text(text)),
                list => Chat::new(self.messages(list)?),
            },
            (None, Some(pair)) => self.exchange(pair)?,
            (None, None) => {
                if let Some((task, hint)) = super::task::unsupported(self.fields.keys()) {
                    return Err(self.place.error(&format!("has {task}, which are not supported"), hint));
                }
                let problem = format!("has no field `{}` or `messages`", fields.text);
                let hint = "name the field with the text in `dataset.text`; name those of a question and its answer in `dataset.prompt` and `dataset.answer`";
                return Err(self.place.error(&problem, hint));
            }
        };
        if fields.behaviour.has(Legacy::VerbatimRecords) {
            chat.variables.clear();
        } else {
            self.add_context(&mut chat, fields)?;
        }
        Ok(Content::Chat(chat))
    }

    fn messages(&self, list: Value) -> Result<Vec<Value>, OptionError> {
        let all = list
            .as_array()
            .filter(|list| !list.is_empty())
            .and_then(|list| list.iter().map(message).collect());
        all.ok_or_else(|| {
            let hint =
                r#"write a string, or messages of text such as [{"role": "user", "content": "Hello"}]"#;
            self.place.error("has neither a text nor a list of messages", hint)
        })
    }

    /// A text as one message, or a list of messages.
    fn turns(&self, role: &str, value: Value) -> Result<Vec<Value>, OptionError> {
        match self.unquoted(value)? {
            list @ (Value::Array(_) | Value::Object(_)) => self.messages(list),
            text => Ok(vec![json!({"role": role, "content": text_of(&text)})]),
        }
    }

    fn exchange(&mut self, [question, answer]: [&str; 2]) -> Result<Chat, OptionError> {
        let history =
            self.nested("history")?.map_or(Ok(Vec::new()), serde_json::from_value::<Vec<[String; 2]>>);
        let history = history.map_err(|_| {
            self.place.error("has a `history` of another form", "write a list of [question, answer]")
        })?;
        let turns = history.iter().flat_map(|pair| ["user", "assistant"].into_iter().zip(pair));
        let mut chat = Chat::new(turns.map(|(role, text)| json!({"role": role, "content": text})).collect());
        let mut asked = self.take(question).unwrap_or_default();
        for name in ["input", "context"] {
            if !asked.is_array()
                && let Some(more) = self.optional(name)
            {
                asked = format!("{}\n\n{}", text_of(&asked), text_of(&more)).into();
            }
        }
        for mut message in self.turns("user", asked)? {
            // What the assistant said within a prompt is context, not an answer to learn.
            if message["role"] == "assistant" {
                message["weight"] = 0.into();
            }
            chat.messages.push(message);
        }
        if let Some(answer) = self.optional(answer) {
            chat.messages.extend(self.turns("assistant", answer)?);
        }
        chat.is_completion = answer == "completion" && chat.messages.len() <= 2;
        Ok(chat)
    }

    fn add_context(&mut self, chat: &mut Chat, fields: &Fields) -> Result<(), OptionError> {
        if chat.messages[0]["role"] != "system"
            && let Some(system) = self.optional("system").or_else(|| fields.system.clone().map(Value::from))
        {
            chat.messages.insert(0, json!({"role": "system", "content": text_of(&system)}));
        }
        for name in ["tools", "documents"] {
            chat.variables.extend(self.nested(name)?.map(|value| (name.to_owned(), value)));
        }
        if let Some(Value::Object(variables)) = self.nested("chat_template_kwargs")? {
            chat.variables.extend(variables);
        }
        Ok(())
    }
}

fn text_of(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// A message with a `role` and a `content`, also from ShareGPT's `from` and `value`.
fn message(written: &Value) -> Option<Value> {
    let mut message = written.clone();
    if !written["role"].is_string() {
        message["role"] = match written["from"].as_str()? {
            "human" | "user" => "user",
            "gpt" | "chatgpt" | "assistant" | "bot" | "model" | "function_call" => "assistant",
            "observation" | "tool" => "tool",
            "system" => "system",
            _ => return None,
        }
        .into();
        message["content"] = written["value"].clone();
    }
    match &message["content"] {
        Value::String(_) => {}
        Value::Null if written["tool_calls"].is_array() => message["content"] = "".into(),
        Value::Array(parts) => {
            message["content"] =
                parts.iter().map(|part| part["text"].as_str()).collect::<Option<String>>()?.into()
        }
        _ => return None,
    }
    Some(message)
}

fn class_name(value: &Value) -> Option<String> {
    let name = match value {
        Value::String(name) => name.trim().to_owned(),
        Value::Number(_) | Value::Bool(_) => value.to_string(),
        _ => return None,
    };
    // pandas writes 1 as 1.0 in a column that once had gaps.
    let whole = name.strip_suffix(".0").filter(|whole| whole.parse::<i64>().is_ok());
    (!name.is_empty()).then(|| whole.unwrap_or(&name).to_owned())
}
