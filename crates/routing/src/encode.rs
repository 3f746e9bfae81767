//! Writes rows in postcard's format (<https://postcard.jamesmunns.com/wire-format>).
//!
//! The library reads the rows. It could also write them, but that took a quarter of the queue's processor
//! time: each contact causes about seven row writes, mostly of one- or two-byte numbers. A test compares both
//! writers.

use std::fmt::Display;

use serde::{Serialize, Serializer, ser};

/// A value as bytes.
///
/// # Panics
/// As [`append`].
#[must_use]
pub fn to_bytes<T: Serialize>(value: &T) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(256);
    append(value, &mut bytes);
    bytes
}

/// Appends a value to a buffer.
///
/// # Panics
/// For what has no form in this format: collections that do not know their length. No row has any.
pub fn append<T: Serialize>(value: &T, to: &mut Vec<u8>) {
    if let Err(error) = value.serialize(&mut Encoder { to }) {
        unreachable!("{error}");
    }
}

/// A value that has no form in this format.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("this value cannot be written: {0}")]
struct Unwritable(String);

impl ser::Error for Unwritable {
    fn custom<T: Display>(message: T) -> Self {
        Self(message.to_string())
    }
}

struct Encoder<'a> {
    to: &'a mut Vec<u8>,
}

impl Encoder<'_> {
    /// Seven bits a byte, the lowest first; the highest bit says that more follow.
    fn varint(&mut self, mut value: u64) {
        while value >= 0x80 {
            self.to.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.to.push(value as u8);
    }

    fn varint_128(&mut self, mut value: u128) {
        while value >= 0x80 {
            self.to.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.to.push(value as u8);
    }

    fn len(&mut self, len: Option<usize>) -> Result<&mut Self, Unwritable> {
        let len = len.ok_or_else(|| Unwritable("a collection of unknown length".to_owned()))?;
        self.varint(len as u64);
        Ok(self)
    }
}

/// Signed numbers stand beside unsigned ones by their distance from zero.
fn zigzag(value: i64) -> u64 {
    ((value << 1) ^ (value >> 63)) as u64
}

impl Serializer for &mut Encoder<'_> {
    type Ok = ();
    type Error = Unwritable;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    fn is_human_readable(&self) -> bool {
        false
    }
    fn serialize_bool(self, value: bool) -> Result<(), Unwritable> {
        self.serialize_u8(value.into())
    }
    fn serialize_i8(self, value: i8) -> Result<(), Unwritable> {
        self.serialize_u8(value as u8)
    }
    fn serialize_i16(self, value: i16) -> Result<(), Unwritable> {
        self.serialize_i64(value.into())
    }
    fn serialize_i32(self, value: i32) -> Result<(), Unwritable> {
        self.serialize_i64(value.into())
    }
    fn serialize_i64(self, value: i64) -> Result<(), Unwritable> {
        self.serialize_u64(zigzag(value))
    }
    fn serialize_i128(self, value: i128) -> Result<(), Unwritable> {
        self.serialize_u128(((value << 1) ^ (value >> 127)) as u128)
    }
    fn serialize_u8(self, value: u8) -> Result<(), Unwritable> {
        self.to.push(value);
        Ok(())
    }
    fn serialize_u16(self, value: u16) -> Result<(), Unwritable> {
        self.serialize_u64(value.into())
    }
    fn serialize_u32(self, value: u32) -> Result<(), Unwritable> {
        self.serialize_u64(value.into())
    }
    fn serialize_u64(self, value: u64) -> Result<(), Unwritable> {
        self.varint(value);
        Ok(())
    }
    fn serialize_u128(self, value: u128) -> Result<(), Unwritable> {
        self.varint_128(value);
        Ok(())
    }
    fn serialize_f32(self, value: f32) -> Result<(), Unwritable> {
        self.to.extend_from_slice(&value.to_bits().to_le_bytes());
        Ok(())
    }
    fn serialize_f64(self, value: f64) -> Result<(), Unwritable> {
        self.to.extend_from_slice(&value.to_bits().to_le_bytes());
        Ok(())
    }
    fn serialize_char(self, value: char) -> Result<(), Unwritable> {
        self.serialize_str(value.encode_utf8(&mut [0; 4]))
    }
    fn serialize_str(self, value: &str) -> Result<(), Unwritable> {
        self.serialize_bytes(value.as_bytes())
    }
    fn serialize_bytes(self, value: &[u8]) -> Result<(), Unwritable> {
        self.varint(value.len() as u64);
        self.to.extend_from_slice(value);
        Ok(())
    }
    fn serialize_none(self) -> Result<(), Unwritable> {
        self.serialize_u8(0)
    }
    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<(), Unwritable> {
        self.to.push(1);
        value.serialize(self)
    }
    fn serialize_unit(self) -> Result<(), Unwritable> {
        Ok(())
    }
    fn serialize_unit_struct(self, _name: &'static str) -> Result<(), Unwritable> {
        Ok(())
    }
    fn serialize_unit_variant(
        self,
        _name: &'static str,
        index: u32,
        _variant: &'static str,
    ) -> Result<(), Unwritable> {
        self.serialize_u32(index)
    }
    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        _name: &'static str,
        value: &T,
    ) -> Result<(), Unwritable> {
        value.serialize(self)
    }
    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _name: &'static str,
        index: u32,
        _variant: &'static str,
        value: &T,
    ) -> Result<(), Unwritable> {
        self.varint(index.into());
        value.serialize(self)
    }
    fn serialize_seq(self, len: Option<usize>) -> Result<Self, Unwritable> {
        self.len(len)?;
        Ok(self)
    }
    fn serialize_tuple(self, _len: usize) -> Result<Self, Unwritable> {
        Ok(self)
    }
    fn serialize_tuple_struct(self, _name: &'static str, _len: usize) -> Result<Self, Unwritable> {
        Ok(self)
    }
    fn serialize_tuple_variant(
        self,
        _name: &'static str,
        index: u32,
        _variant: &'static str,
        _len: usize,
    ) -> Result<Self, Unwritable> {
        self.varint(index.into());
        Ok(self)
    }
    fn serialize_map(self, len: Option<usize>) -> Result<Self, Unwritable> {
        self.len(len)?;
        Ok(self)
    }
    fn serialize_struct(self, _name: &'static str, _len: usize) -> Result<Self, Unwritable> {
        Ok(self)
    }
    fn serialize_struct_variant(
        self,
        _name: &'static str,
        index: u32,
        _variant: &'static str,
        _len: usize,
    ) -> Result<Self, Unwritable> {
        self.varint(index.into());
        Ok(self)
    }
}

/// Collections and structs: their parts one after the other.
macro_rules! parts {
    ($($kind:ident: $part:ident($($name:ident: $type:ty)?),)*) => {
        $(impl ser::$kind for &mut Encoder<'_> {
            type Ok = ();
            type Error = Unwritable;

            fn $part<T: Serialize + ?Sized>(
                &mut self,
                $($name: $type,)?
                value: &T,
            ) -> Result<(), Unwritable> {
                value.serialize(&mut **self)
            }
            fn end(self) -> Result<(), Unwritable> {
                Ok(())
            }
        })*
    };
}

parts! {
    SerializeSeq: serialize_element(),
    SerializeTuple: serialize_element(),
    SerializeTupleStruct: serialize_field(),
    SerializeTupleVariant: serialize_field(),
    SerializeStruct: serialize_field(_key: &'static str),
    SerializeStructVariant: serialize_field(_key: &'static str),
}

impl ser::SerializeMap for &mut Encoder<'_> {
    type Ok = ();
    type Error = Unwritable;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), Unwritable> {
        key.serialize(&mut **self)
    }
    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Unwritable> {
        value.serialize(&mut **self)
    }
    fn end(self) -> Result<(), Unwritable> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;

    #[derive(Serialize)]
    struct Unit;

    #[derive(Serialize)]
    enum Choice {
        Unit,
        One(u64),
        Two(i8, Option<char>),
        Named { text: String, inner: Box<Choice> },
    }

    /// Something of each kind that the format knows.
    #[derive(Serialize)]
    struct Everything {
        flags: (bool, bool),
        small: (u8, i8, u16, i16),
        large: (u32, i32, u64, i64, u128, i128),
        floats: (f32, f64),
        text: (char, String),
        maybe: (Option<u64>, Option<Unit>, Option<Option<u8>>),
        nothing: (),
        list: Vec<Choice>,
        map: BTreeMap<u64, BTreeSet<i64>>,
        array: [u16; 3],
    }

    fn everything(number: u64) -> Everything {
        let signed = number as i64;
        Everything {
            flags: (number.is_multiple_of(2), number.is_multiple_of(3)),
            small: (number as u8, number as i8, number as u16, number as i16),
            large: (
                number as u32,
                number as i32,
                number,
                signed,
                u128::from(number) << 60,
                -(i128::from(signed) << 50),
            ),
            floats: (number as f32, number as f64),
            text: (char::from_u32(number as u32 % 0xd000).unwrap_or('x'), number.to_string()),
            maybe: (Some(number), Some(Unit), Some(None)),
            nothing: (),
            list: vec![
                Choice::Unit,
                Choice::One(number),
                Choice::Two(number as i8, None),
                Choice::Named {
                    text: "ö".repeat(200), inner: Box::new(Choice::Two(1, Some('q')))
                },
            ],
            map: [(number, [signed, -signed.saturating_abs()].into())].into(),
            array: [number as u16, 0, u16::MAX],
        }
    }

    // Goal: whatever is written here, the library writes alike: at every length of a number, for all kinds.
    #[test]
    fn the_library_writes_the_same() {
        let edges = (0..64).flat_map(|bit| {
            let power = 1_u64 << bit;
            [power - 1, power, power + 1, !power]
        });
        for number in edges.chain([u64::MAX]) {
            let value = everything(number);
            let mut own = Vec::new();
            append(&value, &mut own);
            assert_eq!(own, postcard::to_allocvec(&value).unwrap(), "{number}");
        }
    }
}
