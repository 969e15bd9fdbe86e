//! Reads the positional (bincode) checkpoints of earlier releases into a tree with field names.
//!
//! `layout3.json` and `layout26.json` list the types of those releases as their `Deserialize` implementations
//! read them. The lists never change, so today's types are free to.

use rmpv::Value;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::LazyLock;

pub(super) static FORMAT_3: LazyLock<Layout> = LazyLock::new(|| Layout::parse(include_str!("layout3.json")));
pub(super) static FORMAT_26: LazyLock<Layout> =
    LazyLock::new(|| Layout::parse(include_str!("layout26.json")));

/// Node states nest, so a damaged file could overflow the stack. Real ones stay below half of this.
pub(super) const DEPTH_MAX: usize = 96;

#[derive(Debug, PartialEq, thiserror::Error)]
pub(in crate::record) enum LayoutError {
    #[error("it ends in the middle of a value")]
    Truncated,
    #[error("{0} bytes follow its last value")]
    Trailing(usize),
    #[error("it holds an invalid {0}")]
    Invalid(&'static str),
    #[error("its values are nested too deeply")]
    TooDeep,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Type {
    Unit,
    Bool,
    U8,
    U16,
    U32,
    U64,
    U128,
    I128,
    F32,
    F64,
    String,
    Bytes,
    /// A count and so many `f32`; becomes a raw block.
    Tensor,
    Option(Box<Type>),
    Seq(Box<Type>),
    Map(Box<Type>, Box<Type>),
    Tuple(Vec<Type>),
    Struct(Vec<(String, Type)>),
    Enum(Vec<(String, Type)>),
    Named(String),
}

/// Is called with each value of a named type, inner values first, and may rewrite it.
type Visit = fn(&str, &mut Value);

/// The stored types of one release, by name.
pub(super) struct Layout(BTreeMap<String, Type>);

impl Layout {
    fn parse(json: &str) -> Self {
        Self(serde_json::from_str(json).expect("an embedded layout is valid"))
    }

    /// Reads all of `bytes` as the type `root`.
    pub(super) fn read(&self, root: &str, bytes: &[u8], visit: Visit) -> Result<Value, LayoutError> {
        let mut reader = Reader { layout: self, rest: bytes, visit };
        let value = reader.value(&Type::Named(root.to_owned()), 0)?;
        if reader.rest.is_empty() { Ok(value) } else { Err(LayoutError::Trailing(reader.rest.len())) }
    }

    /// Adds the fields that a value of the type `root` lacks, at any depth, as zero, false, empty or absent.
    pub(super) fn complete(&self, root: &str, value: &mut Value) {
        self.fill(&self.0[root], value);
    }

    fn fill(&self, of: &Type, value: &mut Value) {
        match (of, value) {
            (Type::Named(name), value) => self.fill(&self.0[name], value),
            (Type::Option(inner), value) => self.fill(inner, value),
            (Type::Seq(item), Value::Array(items)) => {
                items.iter_mut().for_each(|value| self.fill(item, value))
            }
            (Type::Map(_, item), Value::Map(entries)) => {
                entries.iter_mut().for_each(|entry| self.fill(item, &mut entry.1))
            }
            (Type::Tuple(types), Value::Array(items)) => {
                items.iter_mut().zip(types).for_each(|(value, item)| self.fill(item, value));
                let missing = types.iter().skip(items.len());
                items.extend(missing.map(|item| self.zero(item)));
            }
            (Type::Struct(members) | Type::Enum(members), Value::Map(entries)) => {
                for (name, member) in members {
                    match entries.iter_mut().find(|(key, _)| key.as_str() == Some(name)) {
                        Some((_, value)) => self.fill(member, value),
                        None if matches!(of, Type::Struct(_)) => {
                            entries.push((name.as_str().into(), self.zero(member)))
                        }
                        None => {}
                    }
                }
            }
            _ => {}
        }
    }

    /// In bincode, zero bytes mean zero, false, empty, absent or the first variant.
    fn zero(&self, of: &Type) -> Value {
        let mut reader = Reader { layout: self, rest: &[0; 1024], visit: |_, _| {} };
        reader.value(of, 0).expect("the empty value of every added field is short")
    }
}

struct Reader<'a> {
    layout: &'a Layout,
    rest: &'a [u8],
    visit: Visit,
}

impl<'a> Reader<'a> {
    fn value(&mut self, of: &Type, depth: usize) -> Result<Value, LayoutError> {
        if depth == DEPTH_MAX {
            return Err(LayoutError::TooDeep);
        }
        let depth = depth + 1;
        Ok(match of {
            Type::Unit => Value::Nil,
            Type::Bool => self.flag()?.into(),
            Type::U8 => u8::from_le_bytes(self.array()?).into(),
            Type::U16 => u16::from_le_bytes(self.array()?).into(),
            Type::U32 => u32::from_le_bytes(self.array()?).into(),
            Type::U64 => u64::from_le_bytes(self.array()?).into(),
            // MessagePack has no such integers; rmp-serde stores their bytes, most significant first.
            Type::U128 | Type::I128 => Value::Binary(self.array::<16>()?.into_iter().rev().collect()),
            Type::F32 => f32::from_le_bytes(self.array()?).into(),
            Type::F64 => f64::from_le_bytes(self.array()?).into(),
            Type::String => str::from_utf8(self.block(1)?).map_err(|_| LayoutError::Invalid("text"))?.into(),
            Type::Bytes => self.block(1)?.into(),
            Type::Tensor => self.block(size_of::<f32>())?.into(),
            Type::Option(inner) => {
                if self.flag()? {
                    self.value(inner, depth)?
                } else {
                    Value::Nil
                }
            }
            Type::Seq(item) => (0..self.count(1)?)
                .map(|_| self.value(item, depth))
                .collect::<Result<_, _>>()
                .map(Value::Array)?,
            Type::Tuple(items) => items
                .iter()
                .map(|item| self.value(item, depth))
                .collect::<Result<_, _>>()
                .map(Value::Array)?,
            Type::Map(key, item) => {
                let entries =
                    (0..self.count(1)?).map(|_| Ok((self.value(key, depth)?, self.value(item, depth)?)));
                Value::Map(entries.collect::<Result<_, LayoutError>>()?)
            }
            Type::Struct(fields) => {
                let fields =
                    fields.iter().map(|(name, field)| Ok((name.as_str().into(), self.value(field, depth)?)));
                Value::Map(fields.collect::<Result<_, LayoutError>>()?)
            }
            Type::Enum(variants) => match variants.get(u32::from_le_bytes(self.array()?) as usize) {
                Some((name, Type::Unit)) => name.as_str().into(),
                Some((name, content)) => {
                    Value::Map(vec![(name.as_str().into(), self.value(content, depth)?)])
                }
                None => return Err(LayoutError::Invalid("variant")),
            },
            Type::Named(name) => {
                let mut value = self.value(&self.layout.0[name], depth)?;
                (self.visit)(name, &mut value);
                value
            }
        })
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], LayoutError> {
        let (bytes, rest) = self.rest.split_first_chunk().ok_or(LayoutError::Truncated)?;
        self.rest = rest;
        Ok(*bytes)
    }

    fn flag(&mut self) -> Result<bool, LayoutError> {
        match self.array()? {
            [0] => Ok(false),
            [1] => Ok(true),
            _ => Err(LayoutError::Invalid("flag")),
        }
    }

    /// Reads a number of items, if the rest of the file can hold them.
    fn count(&mut self, item_bytes: usize) -> Result<usize, LayoutError> {
        let count = usize::try_from(u64::from_le_bytes(self.array()?)).ok();
        count.filter(|count| *count <= self.rest.len() / item_bytes).ok_or(LayoutError::Truncated)
    }

    fn block(&mut self, item_bytes: usize) -> Result<&'a [u8], LayoutError> {
        let count = self.count(item_bytes)?;
        let (block, rest) = self.rest.split_at(count * item_bytes);
        self.rest = rest;
        Ok(block)
    }
}
