//! NumPy's .npy files: a head that is a dictionary of Python, then plain numbers (`numpy.lib.format`, versions 1 to 3).
//! `npyz` trusts its input, so a head is bounded here before it is parsed.

pub use hcddl_data::dataset::readers::NpyHead as Head;
use npyz::{DType, NpyHeader, Order, WriteOptions, WriterBuilder};
use std::io::{Error, ErrorKind, Read, Result};

const MAGIC: &[u8; 6] = b"\x93NUMPY";

/// Longer heads, of records with many fields, are not read: messages quote what stands in them.
const HEAD_MAX: u32 = 1 << 10;

/// Plain arrays have two opening brackets. The parser's time grows exponentially with their nesting.
const BRACKETS_MAX: usize = 5;

/// Reads the head; the numbers come next.
///
/// # Errors
/// The reader's, and [`ErrorKind::InvalidData`] for everything that is no such head.
pub fn read(from: &mut impl Read) -> Result<Head> {
    let wrong = |message: &str| Error::new(ErrorKind::InvalidData, message.to_owned());
    let mut start = [0; 8];
    from.read_exact(&mut start)?;
    if start[..6] != *MAGIC {
        return Err(wrong("it does not start with the .npy signature"));
    }
    let (mut len_bytes, width) = ([0; 4], if start[6] == 1 { 2 } else { 4 });
    from.read_exact(&mut len_bytes[..width])?;
    let len = u32::from_le_bytes(len_bytes);
    if !(1..=3).contains(&start[6]) || len > HEAD_MAX {
        return Err(wrong("its format is unknown, or its header is too long"));
    }
    let mut text = vec![0; len as usize];
    from.read_exact(&mut text)?;
    // Nothing that a terminal would obey.
    let text = std::str::from_utf8(&text)
        .ok()
        .filter(|text| text.trim_end().bytes().all(|byte| (b' '..=b'~').contains(&byte)));
    let damaged = || wrong("its header is damaged");
    let text = text.ok_or_else(damaged)?;
    if text.matches(['(', '[', '{']).count() > BRACKETS_MAX {
        return Err(wrong("it holds records instead of plain numbers, or its header is damaged"));
    }
    // The parser multiplies the dimensions without a check for overflow.
    let mut numbers =
        text.split(|c: char| !c.is_ascii_digit()).filter_map(|digits| digits.parse::<u64>().ok());
    if numbers.try_fold(1_u64, |product, number| product.checked_mul(number.max(1))).is_none() {
        return Err(wrong("its header claims an impossibly large shape"));
    }
    parse(&[&start[..], &len_bytes[..width], text.as_bytes()].concat()).ok_or_else(damaged)
}

fn parse(bytes: &[u8]) -> Option<Head> {
    let header = NpyHeader::from_reader(bytes).ok()?;
    Some(Head {
        // Escapes in the names of fields have become characters by now.
        kind: header.dtype().descr().trim_matches('\'').replace(char::is_control, "?"),
        fortran: header.order() == Order::Fortran,
        shape: header.shape().iter().map(|size| usize::try_from(*size).ok()).collect::<Option<_>>()?,
    })
}

/// A whole file: the head and the bytes of the numbers.
///
/// # Panics
/// If the kind is not a type string of NumPy.
#[must_use]
pub fn write(head: &Head, numbers: &[u8]) -> Vec<u8> {
    let shape: Vec<u64> = head.shape.iter().map(|size| *size as u64).collect();
    let mut bytes = WriteOptions::new_header_only()
        .dtype(DType::Plain(head.kind.parse().expect("a type string of NumPy")))
        .order(if head.fortran { Order::Fortran } else { Order::C })
        .shape(&shape)
        .writer(Vec::<u8>::new())
        .write_header_only()
        .expect("writing to memory cannot fail");
    bytes.extend_from_slice(numbers);
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn head(kind: &str, fortran: bool, shape: &[usize]) -> Head {
        Head { kind: kind.to_owned(), fortran, shape: shape.to_vec() }
    }

    fn read_text(text: &str) -> Result<Head> {
        read(&mut &[&MAGIC[..], &[1, 0], &(text.len() as u16).to_le_bytes(), text.as_bytes()].concat()[..])
    }

    #[test]
    fn heads_come_back_and_numbers_are_aligned() {
        for head in
            [head("<f8", false, &[]), head("|u1", true, &[7]), head(">i4", false, &[100_000, 3, 28, 28])]
        {
            let bytes = write(&head, b"numbers");
            assert_eq!((bytes.len() - 7) % 64, 0);
            let mut rest = &bytes[..];
            assert_eq!(read(&mut rest).unwrap(), head);
            assert_eq!(rest, b"numbers");
        }
    }

    /// As `numpy.save` writes them.
    #[test]
    fn heads_of_numpy_are_read() {
        let one = "{'descr': '<f4', 'fortran_order': False, 'shape': (3,), }   \n";
        assert_eq!(read_text(one).ok(), Some(head("<f4", false, &[3])));
        let records = "{'descr': [('a', '<i4'), ('b', '<f8')], 'fortran_order': True, 'shape': (2, 3), }\n";
        assert_eq!(read_text(records).ok(), Some(head("[('a', '<i4'), ('b', '<f8'), ]", true, &[2, 3])));
    }

    #[test]
    fn damaged_and_hostile_heads_are_refused() {
        let good = write(&head("<f8", false, &[2]), &[0; 16]);
        for at in [0, 6, 9, 12, 30] {
            let mut bad = good.clone();
            bad[at] = 0xff;
            assert!(read(&mut &bad[..]).is_err(), "byte {at}");
        }
        for (text, expected) in [
            ("{'descr': '\x1b[2J', 'fortran_order': False, 'shape': (2,), }", "damaged"),
            ("{'descr': '<f8', 'fortran_order': False, 'shape': (4294967296, 4294967296), }", "large shape"),
            ("{".repeat(500).as_str(), "damaged"),
            ("f".repeat(2000).as_str(), "too long"),
        ] {
            assert!(read_text(text).unwrap_err().to_string().contains(expected), "{text}");
        }
        for end in 0..20 {
            assert!(read(&mut &good[..end]).is_err(), "{end} bytes");
        }
        assert_eq!(read_text("{'descr': '<f8', 'fortran_order': False, 'shape': (-1,), }").ok(), None);
        assert_eq!(read_text("{'descr': '<f8', 'fortran_order': 2, 'shape': (1,), }").ok(), None);
    }
}
