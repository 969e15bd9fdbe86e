//! The tokens of a JSON value.

use super::Token;
use serde::de::Error as _;
use serde_json::{Error, Value};

enum Next<'de> {
    Key(&'de str),
    Value(&'de Value),
}

pub(super) fn tokens<'de>(value: &'de Value) -> Box<dyn FnMut() -> Result<Token<'de>, Error> + 'de> {
    let mut stack = vec![Next::Value(value)];
    Box::new(move || {
        let value = match stack.pop().ok_or_else(|| Error::custom("a value is missing"))? {
            Next::Key(key) => return Ok(Token::Text(key)),
            Next::Value(value) => value,
        };
        Ok(match value {
            Value::Null => Token::Null,
            Value::Bool(flag) => Token::Bool(*flag),
            Value::Number(number) => {
                let whole = number.as_u64().map(Token::Unsigned).or(number.as_i64().map(Token::Signed));
                whole.unwrap_or(Token::F64(number.as_f64().unwrap_or(f64::NAN)))
            }
            Value::String(text) => Token::Text(text),
            Value::Array(items) => {
                stack.extend(items.iter().rev().map(Next::Value));
                Token::List(items.len())
            }
            Value::Object(map) => {
                stack.extend(map.iter().rev().flat_map(|(key, value)| [Next::Value(value), Next::Key(key)]));
                Token::Map(map.len())
            }
        })
    })
}
