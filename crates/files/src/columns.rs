//! CSV with one record per line. Each line is parsed alone, so a torn line or an open quote cannot swallow the next ones.

use csv_core::{ReadFieldResult, Reader, ReaderBuilder, Terminator};

/// Splits lines into fields. Creating one builds the parser's tables, so keep it for a whole file.
#[derive(Debug)]
pub struct Splitter(Reader);

impl Splitter {
    /// A splitter for an ASCII separator.
    #[must_use]
    pub fn new(separator: u8) -> Self {
        Self(ReaderBuilder::new().delimiter(separator).terminator(Terminator::Any(b'\n')).build())
    }

    /// The fields of a line as written, with their quotes and without the line ending. Nothing is allocated, however many
    /// fields a damaged line has.
    pub fn fields<'a>(&mut self, line: &'a str) -> impl Iterator<Item = &'a str> {
        let mut rest = Some(line.trim_end_matches(['\r', '\n']));
        std::iter::from_fn(move || {
            let text = rest?;
            let end = self.next_separator(text);
            rest = end.map(|end| &text[end + 1..]);
            Some(&text[..end.unwrap_or(text.len())])
        })
    }

    fn next_separator(&mut self, text: &str) -> Option<usize> {
        self.0.reset();
        // People type a space between the separator and an opening quote.
        let mut at = text.len() - text.trim_start_matches([' ', '\u{a0}']).len();
        while at < text.len() {
            let (result, read, _) = self.0.read_field(&text.as_bytes()[at..], &mut [0; 64]);
            at += read;
            if matches!(result, ReadFieldResult::Field { .. }) {
                return Some(at - 1);
            }
        }
        None
    }
}

/// The fields of the named columns in each row; nothing if the header lacks one of them. A row with more or fewer fields
/// than the header is left out.
pub fn read<'a, const N: usize>(
    text: &'a str,
    names: [&str; N],
) -> impl Iterator<Item = [&'a str; N]> + use<'a, N> {
    let (mut lines, mut csv) = (text.lines(), Splitter::new(b','));
    let header: Vec<&str> = csv.fields(lines.next().unwrap_or_default()).collect();
    let places: Option<Vec<usize>> =
        names.iter().map(|name| header.iter().position(|column| column == name)).collect();
    lines.filter_map(move |line| {
        let (places, fields) = (places.as_ref()?, csv.fields(line).collect::<Vec<_>>());
        (fields.len() == header.len()).then(|| std::array::from_fn(|i| fields[places[i]]))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_leading_quote_protects_separators() {
        let mut csv = Splitter::new(b',');
        for (line, expected) in [
            ("", ""),
            (",é,\r\n", "|é|"),
            (r#"a, "b,""c""",d"#, r#"a| "b,""c"""|d"#),
            (r#"a,"open,b"#, r#"a|"open,b"#),
            (r#"7" tablet,2"#, r#"7" tablet|2"#),
            ("a,\u{feff}", "a|\u{feff}"),
        ] {
            assert_eq!(csv.fields(line).collect::<Vec<_>>().join("|"), expected);
        }
        for len in 60..70 {
            assert!(csv.fields(&("x".repeat(len) + ",y")).map(str::len).eq([len, 1]));
        }
    }

    #[test]
    fn columns_are_found_by_name_and_torn_rows_left_out() {
        let text = "a,b,c\n1,2,3\n4,5,6,7\n8,,9\n10,11";
        assert_eq!(read(text, ["c", "b"]).collect::<Vec<_>>(), [["3", "2"], ["9", ""]]);
        assert_eq!((read(text, ["a", "d"]).count(), read("", ["a"]).count()), (0, 0));
    }
}
