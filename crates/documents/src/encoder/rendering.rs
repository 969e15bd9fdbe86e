//! What a chat template does with a chat, found by changing the chat.

use super::{Chat, Encoder, OptionError, Place};
use crate::account::{FieldLog, UNRENDERED};
use serde_json::{Value, json};

const MARK: &str = "Zq7";

fn is_filled(value: &Value) -> bool {
    !value.is_null() && value != "" && value != &json!([])
}

impl Encoder {
    /// The tokens at which generation stops: the end of a document, and the special one with which the template ends an answer.
    #[must_use]
    pub fn stop_tokens(&self) -> Vec<u32> {
        let end_of_turn = || {
            let chat = Chat::new(vec![
                json!({"role": "user", "content": "?"}),
                json!({"role": "assistant", "content": MARK}),
            ]);
            let text = self.template.as_ref().ok()?.render(&chat, false).ok()?;
            let rest = text.rsplit_once(MARK)?.1.trim_start();
            let is_special =
                |id: &u32| self.tokenizer.decode(&[*id]).ok() != self.tokenizer.spell(&[*id]).ok();
            self.ids(rest, false).ok()?.into_iter().take(2).find(is_special)
        };
        self.end_token.into_iter().chain(end_of_turn()).collect()
    }

    /// Refuses a chat with a message that the template leaves out, and enters the fields that it does.
    pub(in super::super) fn check_rendering(
        &self,
        chat: &Chat,
        place: &Place,
        log: &mut FieldLog,
    ) -> Result<(), OptionError> {
        let render = |chat: &Chat| self.template.as_ref().ok()?.render(chat, false).ok();
        let Some(text) = render(chat) else { return Ok(()) };
        let ignores = |change: &dyn Fn(&mut Chat)| {
            let mut other = chat.clone();
            change(&mut other);
            render(&other).as_ref() == Some(&text)
        };
        for (at, message) in chat.messages.iter().enumerate() {
            let content = message["content"].as_str().unwrap_or_default();
            let is_lost =
                |key: &str| is_filled(&message[key]) && ignores(&|chat| chat.messages[at][key] = Value::Null);
            let lost = if is_lost("tool_calls") || is_lost("function_call") {
                "tool calls"
            } else if !text.contains(content.trim())
                && ignores(&|chat| chat.messages[at]["content"] = format!("{content}{MARK}").into())
            {
                "text"
            } else {
                let thoughts =
                    ["reasoning_content", "reasoning", "thinking"].into_iter().filter(|key| is_lost(key));
                thoughts.for_each(|key| log.lose(key, UNRENDERED, place));
                continue;
            };
            let problem = format!(
                "has {lost} in its message {}, which the model's chat template does not write",
                at + 1
            );
            return Err(place.error(
                &problem,
                "name a template that does in `model.chat_template`, or change the message",
            ));
        }
        for name in ["tools", "documents"] {
            if chat.variables.get(name).is_some_and(is_filled)
                && ignores(&|chat| chat.variables[name] = Value::Null)
            {
                log.lose(name, UNRENDERED, place);
            }
        }
        Ok(())
    }
}
