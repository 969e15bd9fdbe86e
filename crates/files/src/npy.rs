//! NumPy's .npy files: a head that is a dictionary of Python, then plain numbers (`numpy.lib.format`, versions 1 to 3).
//! Crates for it bring a generator of parsers, for this one line.

use std::io::{Error, ErrorKind, Read, Result};

const MAGIC: &[u8; 6] = b"\x93NUMPY";

/// Longer heads, of records with many fields, are not read: messages quote what stands in them.
const HEAD_MAX: u32 = 1 << 10;

/// What a file says of its numbers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head {
    /// NumPy's name of their kind, as in `<f8`; the whole list for records.
    pub kind: String,
    /// Whether the first index runs fastest, not the last one.
    pub fortran: bool,
    /// Sizes of the dimensions.
    pub shape: Vec<usize>,
}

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
    let mut len = [0; 4];
    from.read_exact(if start[6] == 1 { &mut len[..2] } else { &mut len })?;
    let len = u32::from_le_bytes(len);
    if !(1..=3).contains(&start[6]) || len > HEAD_MAX {
        return Err(wrong("its format is unknown, or its header is too long"));
    }
    let mut text = vec![0; len as usize];
    from.read_exact(&mut text)?;
    // Nothing that a terminal would obey.
    let text = std::str::from_utf8(&text)
        .ok()
        .filter(|text| text.trim_end().bytes().all(|byte| (b' '..=b'~').contains(&byte)));
    text.and_then(parse).ok_or_else(|| wrong("its header is damaged"))
}

fn parse(text: &str) -> Option<Head> {
    let value = |key: &str| Some(text.split_once(&format!("'{key}':"))?.1.trim_start());
    let kind = value("descr")?;
    let kind = match kind.strip_prefix('\'') {
        Some(word) => word.split_once('\'')?.0,
        None => kind.split_once(", 'fortran_order'")?.0,
    };
    let fortran = value("fortran_order")?;
    let sizes = value("shape")?.strip_prefix('(')?.split_once(')')?.0;
    let sizes = sizes.split(',').map(str::trim).filter(|size| !size.is_empty());
    Some(Head {
        kind: kind.to_owned(),
        fortran: fortran
            .starts_with("True")
            .then_some(true)
            .or(fortran.starts_with("False").then_some(false))?,
        shape: sizes.map(|size| size.parse().ok()).collect::<Option<_>>()?,
    })
}

/// A whole file: the head and the bytes of the numbers.
#[must_use]
pub fn write(head: &Head, numbers: &[u8]) -> Vec<u8> {
    let fortran = if head.fortran { "True" } else { "False" };
    let shape: String = head.shape.iter().map(|size| format!("{size}, ")).collect();
    let mut text = format!(
        "{{'descr': '{}', 'fortran_order': {fortran}, 'shape': ({}), }}",
        head.kind,
        shape.trim_end()
    );
    // Numbers begin at a multiple of 64 bytes.
    let before = MAGIC.len() + 4;
    text.extend(std::iter::repeat_n(' ', 63 - (before + text.len()) % 64));
    text.push('\n');
    let len = u16::try_from(text.len()).expect("a head of few dimensions");
    [MAGIC, &[1, 0][..], &len.to_le_bytes(), text.as_bytes(), numbers].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn head(kind: &str, fortran: bool, shape: &[usize]) -> Head {
        Head { kind: kind.to_owned(), fortran, shape: shape.to_vec() }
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
        assert_eq!(parse(one), Some(head("<f4", false, &[3])));
        let records = "{'descr': [('a', '<i4'), ('b', '<f8')], 'fortran_order': True, 'shape': (2, 3), }\n";
        assert_eq!(parse(records), Some(head("[('a', '<i4'), ('b', '<f8')]", true, &[2, 3])));
    }

    #[test]
    fn damaged_and_hostile_heads_are_refused() {
        let good = write(&head("<f8", false, &[2]), &[0; 16]);
        for at in [0, 6, 9, 12, 30] {
            let mut bad = good.clone();
            bad[at] = 0xff;
            assert!(read(&mut &bad[..]).is_err(), "byte {at}");
        }
        let escape = write(&head("\x1b[2J", false, &[2]), &[]);
        assert!(read(&mut &escape[..]).is_err());
        let long = write(&head(&"f".repeat(2000), false, &[2]), &[]);
        assert!(read(&mut &long[..]).unwrap_err().to_string().contains("too long"));
        for end in 0..20 {
            assert!(read(&mut &good[..end]).is_err(), "{end} bytes");
        }
        assert_eq!(parse("{'descr': '<f8', 'fortran_order': False, 'shape': (-1,), }"), None);
        assert_eq!(parse("{'descr': '<f8', 'fortran_order': 2, 'shape': (1,), }"), None);
    }
}
