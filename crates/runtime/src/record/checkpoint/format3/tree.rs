//! Edits of a decoded tree. Its layout guarantees its shape, so these cannot fail: what is absent reads as empty.

use rmpv::Value;

pub(super) trait Tree {
    fn field(&mut self, name: &str) -> Option<&mut Value>;
    fn remove(&mut self, name: &str) -> Value;
    fn set(&mut self, name: &str, value: impl Into<Value>);
    fn number(&self) -> u64;
    fn items(&self) -> &[Value];
    fn into_items(self) -> Vec<Value>;
    fn into_entries(self) -> Vec<(Value, Value)>;

    fn rename(&mut self, old: &str, new: &str) {
        let value = self.remove(old);
        self.set(new, value);
    }
}

impl Tree for Value {
    fn field(&mut self, name: &str) -> Option<&mut Value> {
        let Value::Map(entries) = self else { return None };
        entries.iter_mut().find(|(key, _)| key.as_str() == Some(name)).map(|(_, value)| value)
    }

    fn remove(&mut self, name: &str) -> Value {
        let Value::Map(entries) = self else { return Value::Nil };
        let index = entries.iter().position(|(key, _)| key.as_str() == Some(name));
        index.map_or(Value::Nil, |index| entries.remove(index).1)
    }

    fn set(&mut self, name: &str, value: impl Into<Value>) {
        self.remove(name);
        if let Value::Map(entries) = self {
            entries.push((name.into(), value.into()));
        }
    }

    fn number(&self) -> u64 {
        self.as_u64().unwrap_or(0)
    }

    fn items(&self) -> &[Value] {
        self.as_array().map_or(&[], Vec::as_slice)
    }

    fn into_items(self) -> Vec<Value> {
        self.try_into().unwrap_or_default()
    }

    fn into_entries(self) -> Vec<(Value, Value)> {
        self.try_into().unwrap_or_default()
    }
}

/// A struct, or with one field an enum variant.
pub(super) fn record<const N: usize>(fields: [(&str, Value); N]) -> Value {
    Value::Map(fields.into_iter().map(|(name, value)| (name.into(), value)).collect())
}

pub(super) fn list(items: impl IntoIterator<Item = Value>) -> Value {
    Value::Array(items.into_iter().collect())
}

/// A map as a list of pairs.
pub(super) fn pairs(map: Value) -> Value {
    list(map.into_entries().into_iter().map(|(key, value)| list([key, value])))
}
