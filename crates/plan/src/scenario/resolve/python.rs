//! A scenario's Python file that was not imported. Resolving executes nothing, so that a stored run is safe to open.

use super::Resolver;
use crate::registry::Registry;
use crate::scenario::Written;
use hcddl_domain::error::UserError;

const NO_PYTHON: &str = "this program has no Python; use the `hcddl` that pip installs";

pub(super) fn warn(cx: &mut Resolver<'_>) {
    if cx.registry.host.is_none() {
        cx.without_effect("python", NO_PYTHON);
    }
}

pub(super) fn advise(written: &Written, registry: &Registry, error: UserError) -> UserError {
    let Some(file) = written.source.added().python.filter(|_| error.message.starts_with("unknown ")) else {
        return error;
    };
    let next_step = match &registry.host {
        None => format!("`python` names a file, but {NO_PYTHON}"),
        Some(host) if host.has_imported(&file) => return error,
        Some(_) => format!(
            "`{}` was not imported, since a stored run or a list of a study's values executes no code; if you trust that file, import it \
             or set HCDDL_PYTHON to its path",
            file.display()
        ),
    };
    // A list of the built-in names would bury the likely cause.
    UserError { next_step, allowed: String::new(), ..error }
}
