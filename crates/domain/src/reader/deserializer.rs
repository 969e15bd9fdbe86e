//! The part that is compiled for each type: keep it short.
//!
//! `#[inline(never)]` has the reader of a type optimised once, not again in each field, wrapper and crate that holds the type.

use super::cursor::{Cursor, Items};
use super::{Document, Token};
use serde::de::{DeserializeSeed, EnumAccess, MapAccess, SeqAccess, VariantAccess, Visitor};
use serde::{Deserialize, Deserializer, forward_to_deserialize_any};
use serde_json::{Error, Result};

type Names = &'static [&'static str];

/// Lets the visitor go through the items, and checks that it took all.
macro_rules! visit {
    ($visitor:ident.$method:ident($items:expr)) => {{
        let mut items = $items;
        let value = $visitor.$method(&mut items);
        if value.is_ok()
            && let Err(error) = items.end()
        {
            return Err(error);
        }
        value
    }};
}

macro_rules! scalars {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
            self.parse_key()?;
            self.deserialize_any(visitor)
        }
    )*};
}

impl<'de> Deserializer<'de> for &mut Cursor<'_, 'de> {
    type Error = Error;

    fn is_human_readable(&self) -> bool {
        !matches!(self.document, Document::Binary { .. })
    }

    #[inline(never)]
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.take()? {
            Token::Null => visitor.visit_unit(),
            Token::Bool(flag) => visitor.visit_bool(flag),
            Token::Unsigned(number) => visitor.visit_u64(number),
            Token::Signed(number) => visitor.visit_i64(number),
            Token::F32(number) => visitor.visit_f32(number),
            Token::F64(number) => visitor.visit_f64(number),
            Token::Text(text) => visitor.visit_borrowed_str(text),
            Token::Bytes(bytes) => visitor.visit_borrowed_bytes(bytes),
            Token::List(_) => visit!(visitor.visit_seq(self.items(None))),
            Token::Map(_) => visit!(visitor.visit_map(self.items(None))),
        }
    }

    forward_to_deserialize_any!(char str string bytes byte_buf unit);
    scalars!(deserialize_bool deserialize_f32 deserialize_f64);
    scalars!(deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64);
    scalars!(deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64);

    fn deserialize_u128<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.wide()? {
            Some(number) => visitor.visit_u128(number),
            None => self.deserialize_u64(visitor),
        }
    }

    fn deserialize_i128<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.wide()? {
            Some(number) => visitor.visit_i128(number.cast_signed()),
            None => self.deserialize_i64(visitor),
        }
    }

    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        let name = self.text(&visitor)?;
        visitor.visit_borrowed_str(name)
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        self.skip_value()?;
        visitor.visit_unit()
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        if self.take_null()? { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value> {
        // MessagePack has an empty list for it.
        if !self.take_null()? {
            self.list(&visitor)?.end()?;
        }
        visitor.visit_unit()
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value> {
        visitor.visit_newtype_struct(self)
    }

    #[inline(never)]
    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        visit!(visitor.visit_seq(self.list(&visitor)?))
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(self, _: &str, _: usize, visitor: V) -> Result<V::Value> {
        self.deserialize_seq(visitor)
    }

    #[inline(never)]
    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        visit!(visitor.visit_map(self.map(None, &visitor)?))
    }

    #[inline(never)]
    fn deserialize_struct<V: Visitor<'de>>(self, _: &str, fields: Names, visitor: V) -> Result<V::Value> {
        visit!(visitor.visit_map(self.map(Some(fields), &visitor)?))
    }

    #[inline(never)]
    fn deserialize_enum<V: Visitor<'de>>(self, _: &str, _: Names, visitor: V) -> Result<V::Value> {
        visit!(visitor.visit_enum(self.variant()?))
    }
}

impl<'de> SeqAccess<'de> for Items<'_, '_, 'de> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>> {
        if self.element()? { seed.deserialize(&mut *self.cursor).map(Some) } else { Ok(None) }
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.left())
    }
}

impl<'de> MapAccess<'de> for Items<'_, '_, 'de> {
    type Error = Error;

    fn next_key_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>> {
        if self.key()? { seed.deserialize(&mut *self.cursor).map(Some) } else { Ok(None) }
    }

    #[inline(never)]
    fn next_value_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<T::Value> {
        self.advance()?;
        seed.deserialize(&mut *self.cursor)
    }
}

impl<'de> EnumAccess<'de> for &mut Items<'_, '_, 'de> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<(T::Value, Self)> {
        let name = self.cursor.peek()?;
        let variant = seed.deserialize(&mut *self.cursor)?;
        self.label(Some(name));
        Ok((variant, self))
    }
}

impl<'de> VariantAccess<'de> for &mut Items<'_, '_, 'de> {
    type Error = Error;

    fn unit_variant(self) -> Result<()> {
        if self.advance()? { Deserialize::deserialize(&mut *self.cursor) } else { Ok(()) }
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value> {
        self.content("newtype variant")?;
        seed.deserialize(&mut *self.cursor)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value> {
        self.content("tuple variant")?;
        self.cursor.deserialize_seq(visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: Names, visitor: V) -> Result<V::Value> {
        self.content("struct variant")?;
        self.cursor.deserialize_struct("", fields, visitor)
    }
}
