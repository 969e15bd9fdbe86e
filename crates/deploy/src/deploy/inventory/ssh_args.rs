//! The options of `ssh` in an inventory.

/// Options that describe a connection. The others make `ssh` do something else, or replace our control socket.
const SWITCHES: &str = "246ACKTXYagkqtvx";
const WITH_VALUE: &str = "BDFIJLRbceilmop";

#[derive(Debug, thiserror::Error)]
pub(super) enum ArgumentError {
    #[error("`-{0}` has no value")]
    NoValue(char),
    #[error(
        "`{0}` is not a connection option of ssh; write it as `-o Key=Value`, and quote a value with spaces"
    )]
    Unknown(String),
}

/// The options that have a value. A stray word is refused, because `ssh` would connect to it.
pub(super) fn parse(words: &[String]) -> Result<Vec<(char, &str)>, ArgumentError> {
    let mut options = Vec::new();
    let mut words = words.iter();
    while let Some(word) = words.next() {
        let unknown = || ArgumentError::Unknown(word.escape_debug().to_string());
        let letters = word.strip_prefix('-').filter(|letters| !letters.is_empty()).ok_or_else(unknown)?;
        let mut rest = letters.trim_start_matches(|c: char| SWITCHES.contains(c)).chars();
        let Some(letter) = rest.next() else { continue };
        if !WITH_VALUE.contains(letter) {
            return Err(unknown());
        }
        let value = match rest.as_str() {
            "" => words.next().ok_or(ArgumentError::NoValue(letter))?.as_str(),
            attached => attached,
        };
        options.push((letter, value));
    }
    Ok(options)
}

/// The first value of a setting, written as `-l pi` or as `-o User=pi`.
pub(super) fn value(words: &[String], letter: char, name: &str) -> Option<String> {
    parse(words).ok()?.into_iter().find_map(|(option, text)| {
        if option == letter {
            return Some(text.to_owned());
        }
        let (key, value) = text.split_once(['=', ' ']).filter(|_| option == 'o')?;
        key.eq_ignore_ascii_case(name).then(|| value.trim_matches(['=', ' ', '"']).to_owned())
    })
}
