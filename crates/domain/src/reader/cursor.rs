//! A position in a document. Nothing here is generic, so it is compiled once.

use super::{Document, ReadError, Token, Tokens};
use serde::de::{Error as _, Expected, Unexpected};
use serde_json::{Error, Result};
use std::fmt::Write;

/// A list or map that is being read.
struct Level<'de> {
    /// Values that have not been taken; a key counts as one.
    left: usize,
    /// The key or index that an error belongs to.
    label: Option<Token<'de>>,
}

pub(super) struct Cursor<'a, 'de> {
    tokens: Tokens<'a, 'de>,
    pub document: Document,
    peeked: Option<Token<'de>>,
    /// A key that the document leaves out.
    implied: Option<&'static str>,
    /// The rest of a block of bytes that is read as a list.
    bytes: std::slice::Iter<'de, u8>,
    /// An error leaves these as they are, so they give its path.
    open: Vec<Level<'de>>,
    is_key: bool,
}

pub(super) fn mismatch(token: Token<'_>, expected: &dyn Expected) -> Error {
    let found = match token {
        Token::Null => Unexpected::Unit,
        Token::Bool(flag) => Unexpected::Bool(flag),
        Token::Unsigned(number) => Unexpected::Unsigned(number),
        Token::Signed(number) => Unexpected::Signed(number),
        Token::F32(number) => Unexpected::Float(number.into()),
        Token::F64(number) => Unexpected::Float(number),
        Token::Text(text) => Unexpected::Str(text),
        Token::Bytes(bytes) => Unexpected::Bytes(bytes),
        Token::List(_) => Unexpected::Seq,
        Token::Map(_) => Unexpected::Map,
    };
    Error::invalid_type(found, expected)
}

impl<'a, 'de> Cursor<'a, 'de> {
    pub fn new(tokens: Tokens<'a, 'de>, document: Document) -> Self {
        Self {
            tokens,
            document,
            peeked: None,
            implied: None,
            bytes: [].iter(),
            open: Vec::new(),
            is_key: false,
        }
    }

    pub fn located(&self, error: Error) -> ReadError {
        let mut path = String::new();
        for label in self.open.iter().filter_map(|level| level.label) {
            let _ = match label {
                Token::Text(key) if path.is_empty() => write!(path, "{key}"),
                Token::Text(key) => write!(path, ".{key}"),
                Token::Unsigned(index) => write!(path, "[{index}]"),
                _ => write!(path, "[?]"),
            };
        }
        ReadError { path, message: error.to_string() }
    }

    pub fn peek(&mut self) -> Result<Token<'de>> {
        if let Some(token) = self.implied.map(Token::Text).or(self.peeked) {
            return Ok(token);
        }
        let token = match self.bytes.next() {
            Some(byte) => Token::Unsigned((*byte).into()),
            None => (self.tokens)()?,
        };
        Ok(*self.peeked.insert(token))
    }

    pub fn take(&mut self) -> Result<Token<'de>> {
        let token = self.peek()?;
        self.is_key = false;
        if self.implied.take().is_some() {
            return Ok(token);
        }
        self.peeked = None;
        if let Some(level) = self.open.last_mut() {
            level.left = level.left.saturating_sub(1);
        }
        match token {
            Token::List(len) => self.open.push(Level { left: len, label: None }),
            Token::Map(len) => self.open.push(Level { left: len.saturating_mul(2), label: None }),
            _ => {}
        }
        match self.document {
            Document::Binary { depth_max } if self.open.len() > depth_max => {
                Err(Error::custom("its values are nested too deeply"))
            }
            _ => Ok(token),
        }
    }

    /// Skips tokens until only `depth` levels are open, and the innermost has at most `left` values.
    fn skip_to(&mut self, depth: usize, left: usize) -> Result<()> {
        while let Some(level) = self.open.last() {
            match (self.open.len() > depth, level.left) {
                (true, 0) => drop(self.open.pop()),
                (false, found) if found <= left => break,
                _ => drop(self.take()?),
            }
        }
        Ok(())
    }

    pub fn skip_value(&mut self) -> Result<()> {
        let depth = self.open.len();
        self.take()?;
        self.skip_to(depth, usize::MAX)
    }

    /// JSON writes every key as text, also a number or a boolean.
    pub fn parse_key(&mut self) -> Result<()> {
        if let (true, Token::Text(text)) = (self.is_key, self.peek()?) {
            let whole = text.parse().map(Token::Unsigned).or(text.parse().map(Token::Signed));
            let parsed = whole.or(text.parse().map(Token::F64)).or(text.parse().map(Token::Bool));
            self.peeked = parsed.ok().or(self.peeked);
        }
        Ok(())
    }

    pub fn take_null(&mut self) -> Result<bool> {
        Ok(matches!(self.peek()?, Token::Null) && self.take().is_ok())
    }

    pub fn text(&mut self, expected: &dyn Expected) -> Result<&'de str> {
        match self.take()? {
            Token::Text(text) => Ok(text),
            other => Err(mismatch(other, expected)),
        }
    }

    /// MessagePack stores a 128-bit integer as its bytes.
    pub fn wide(&mut self) -> Result<Option<u128>> {
        let Token::Bytes(bytes) = self.peek()? else { return Ok(None) };
        self.take()?;
        let wrong = |_| Error::invalid_length(bytes.len(), &"16 bytes");
        Ok(Some(u128::from_be_bytes(bytes.try_into().map_err(wrong)?)))
    }

    /// The values of the list or map that was just taken.
    pub fn items(&mut self, names: Option<&'static [&'static str]>) -> Items<'_, 'a, 'de> {
        let len = self.open.last().map_or(0, |level| level.left);
        Items { depth: self.open.len(), len, done: 0, names, cursor: self }
    }

    pub fn list(&mut self, expected: &dyn Expected) -> Result<Items<'_, 'a, 'de>> {
        match self.take()? {
            Token::List(_) => {}
            Token::Bytes(bytes) => {
                self.bytes = bytes.iter();
                self.open.push(Level { left: bytes.len(), label: None });
            }
            other => return Err(mismatch(other, expected)),
        }
        Ok(self.items(None))
    }

    /// `fields` are those of a struct.
    pub fn map(
        &mut self,
        fields: Option<&'static [&'static str]>,
        expected: &dyn Expected,
    ) -> Result<Items<'_, 'a, 'de>> {
        match (self.take()?, fields) {
            (Token::Map(_), _) => Ok(self.items(None)),
            (list @ Token::List(_), Some(_)) if self.document == Document::Scenario => {
                Err(mismatch(list, &"a map"))
            }
            (Token::List(_), Some(_)) => Ok(self.items(fields)),
            (other, _) => Err(mismatch(other, expected)),
        }
    }

    /// Moves to the name of a variant. One without content has no items.
    pub fn variant(&mut self) -> Result<Items<'_, 'a, 'de>> {
        match self.peek()? {
            Token::Text(_) => {
                Ok(Items { depth: self.open.len() + 1, len: 0, done: 0, names: None, cursor: self })
            }
            Token::Map(1) => {
                self.take()?;
                Ok(Items { done: 1, ..self.items(None) })
            }
            Token::Map(_) => Err(Error::invalid_value(Unexpected::Map, &"map with a single key")),
            other => Err(mismatch(other, &"string or map")),
        }
    }
}

/// Steps through a list or a map. Each step skips what a type left unread, as one does that ignores its errors.
pub(super) struct Items<'c, 'a, 'de> {
    pub cursor: &'c mut Cursor<'a, 'de>,
    depth: usize,
    len: usize,
    done: usize,
    /// The keys, if the document leaves them out.
    names: Option<&'static [&'static str]>,
}

impl<'de> Items<'_, '_, 'de> {
    pub fn left(&self) -> usize {
        self.len - self.done
    }

    /// Moves to the next value, if there is one.
    pub fn advance(&mut self) -> Result<bool> {
        if self.left() == 0 {
            return Ok(false);
        }
        self.cursor.skip_to(self.depth, self.left())?;
        self.done += 1;
        Ok(true)
    }

    pub fn label(&mut self, label: Option<Token<'de>>) -> bool {
        if let Some(level) = self.cursor.open.get_mut(self.depth - 1) {
            level.label = label;
        }
        label.is_some()
    }

    pub fn element(&mut self) -> Result<bool> {
        let index = Token::Unsigned(self.done as u64);
        let label = self.advance()?.then_some(index);
        Ok(self.label(label))
    }

    pub fn key(&mut self) -> Result<bool> {
        self.cursor.is_key = match self.names {
            Some(names) => {
                self.cursor.implied = names.get(self.done).copied().filter(|_| self.left() > 0);
                self.cursor.implied.is_some()
            }
            None => self.advance()?,
        };
        let key = self.cursor.is_key.then(|| self.cursor.peek()).transpose()?;
        Ok(self.label(key))
    }

    /// Moves to the content of a variant.
    pub fn content(&mut self, kind: &str) -> Result<()> {
        if self.advance()? { Ok(()) } else { Err(Error::invalid_type(Unexpected::UnitVariant, &kind)) }
    }

    pub fn end(mut self) -> Result<()> {
        if self.left() > 0 {
            self.label(None);
            return Err(Error::invalid_length(
                self.len,
                &format!("{} elements in sequence", self.done).as_str(),
            ));
        }
        self.cursor.skip_to(self.depth - 1, usize::MAX)
    }
}
