//! For the tests of all crates: a long sweep runs a sample under `cargo test`, and whole with `HCDDL_SWEEPS=full`.

/// Whether sweeps run whole.
///
/// # Panics
/// On an unknown value, which would otherwise pass a sample off as the whole.
#[must_use]
pub fn is_full() -> bool {
    match std::env::var("HCDDL_SWEEPS").unwrap_or_default().as_str() {
        "" => false,
        "full" => true,
        other => panic!("HCDDL_SWEEPS is `{other}`; set it to `full`, or unset it"),
    }
}

/// The number of seeds, rounds or the like.
pub fn size<T>(quick: T, full: T) -> T {
    if is_full() { full } else { quick }
}

/// The first case and every `stride`th after it, or all.
pub fn sample<T>(stride: usize, cases: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    cases.into_iter().step_by(size(stride, 1))
}
