//! Resumable downloads that follow the system's certificate authorities and proxy settings, and pretrained models from the
//! Hugging Face Hub.

mod client;
mod error;
mod forward;
pub mod hub;
mod progress;
mod proxy;
mod transfer;

pub use client::{Client, without_credentials};
pub use error::DownloadError;
pub use progress::terminal_progress;
#[doc(hidden)]
pub use proxy::TunnelProxy;

/// Looks up an environment variable, or what stands in for one.
pub type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

fn environment(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// The first of these variables that is set and not empty.
fn first_set(variables: Variables<'_>, names: &[&str]) -> Option<String> {
    names
        .iter()
        .filter_map(|name| variables(name))
        .map(|value| value.trim().to_owned())
        .find(|value| !value.is_empty())
}
