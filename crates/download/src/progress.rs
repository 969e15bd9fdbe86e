//! A progress bar for downloads.

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressFinish, ProgressStyle};

/// A callback for a file's name, the bytes received and their total. It draws a bar if stderr is a terminal.
pub fn terminal_progress() -> impl FnMut(&str, u64, Option<u64>) {
    let mut current: Option<ProgressBar> = None;
    move |file, done, total| {
        current.take_if(|bar| bar.message() != file);
        let bar = current.get_or_insert_with(|| bar(file));
        if let Some(total) = total {
            bar.set_length(total);
        }
        bar.set_position(done);
        if total == Some(done) {
            current = None;
        }
    }
}

fn bar(file: &str) -> ProgressBar {
    let template = "{msg} [{bar:24}] {bytes} of {total_bytes}, {bytes_per_sec}";
    ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr_with_hz(10))
        .with_style(ProgressStyle::with_template(template).expect("a fixed template").progress_chars("=> "))
        .with_message(file.to_owned())
        .with_finish(ProgressFinish::AndClear)
}
