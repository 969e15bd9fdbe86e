//! The hashing trick for free text. It needs no vocabulary, so sites reveal no word.

/// The words of `push` as a regular expression on text in ASCII lower case. Each East Asian character or emoji is a word.
pub const WORD_PATTERN: &str = r"[0-9a-z\x{C0}-\x{1FFF}]+|[\x{2E80}-\x{10FFFF}]";

/// Appends so many inputs, of which those of the text's words are 1. ONNX Runtime has the same hash.
pub(crate) fn push(text: &str, inputs: usize, to: &mut Vec<f32>) {
    let (text, start) = (text.to_ascii_lowercase(), to.len());
    to.resize(start + inputs, 0.0);
    let words = text
        .split(|c| !matches!(c, '0'..='9' | 'a'..='z' | '\u{c0}'..='\u{1fff}'))
        .filter(|word| !word.is_empty());
    for word in words.chain(text.matches(|c| c >= '\u{2e80}')) {
        let hash = murmur3::murmur3_32(&mut word.as_bytes(), 0).expect("memory can be read");
        to[start + hash as usize % inputs] = 1.0;
    }
}
