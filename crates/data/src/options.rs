//! Separates a component's own options from those that all components of its kind share.

use hcddl_domain::{Choice, OptionError, Pluggable, Tables, option_names};
use serde::de::DeserializeOwned;

/// The builder of a choice, the choice with its own options, and those that all rows have.
pub fn taken<T: ?Sized + Pluggable, C: DeserializeOwned>(
    choice: &Choice,
    tables: &dyn Tables,
) -> Result<(T::Build, Choice, C), OptionError> {
    let (row, mut own) = tables.of::<T>().resolve(choice)?;
    let mut all = Choice::default();
    if own.options.is_empty() {
        // Names come from schemas, which take long to make.
        return Ok((row.build, own, all.options()?));
    }
    let rows_own = option_names(row.options);
    for name in common::<T>() {
        // Where the row has such an option, too, a text is a file and its own matter: `validation: dev.conllu`.
        if own.options.get(&name).is_some_and(|value| !value.is_string() || !rows_own.contains(&name)) {
            all.options.extend(own.options.shift_remove(&name).map(|value| (name, value)));
        }
    }
    Ok((row.build, own, all.options()?))
}

/// The options that all rows have.
pub fn common<T: ?Sized + Pluggable>() -> Vec<String> {
    T::COMMON.map(option_names).unwrap_or_default()
}
