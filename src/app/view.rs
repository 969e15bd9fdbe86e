//! Serves runs and studies to a browser.

use crate::app::{Context, Error, Usage};
use hcddl_view::{StartError, ViewOptions, Viewer};

/// Starts the read-only viewer of `hcddl view` in the background. It serves until the result is dropped.
///
/// `HCDDL_VIEW_TOKEN` supplies the token if the options have none.
///
/// ```
/// # use hcddl::app::{self, *};
/// # let registry = hcddl::Registry::default();
/// # let cx = Context::new(&registry);
/// let viewer = app::view(&cx, &ViewOptions::new("runs"))?;
/// assert!(viewer.url().starts_with("http://127.0.0.1:"));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// The address cannot be used, or the token is too weak.
pub fn view(cx: &Context<'_>, options: &ViewOptions) -> Result<Viewer, Error> {
    cx.call(|| {
        let mut options = options.clone();
        let from_environment =
            std::env::var_os("HCDDL_VIEW_TOKEN").map(|token| token.to_string_lossy().into_owned());
        options.token = options.token.or(from_environment);
        Viewer::start(&options).map_err(|error| match error {
            StartError::System(_) => error.into(),
            _ => Usage(error.to_string()).into(),
        })
    })
}
