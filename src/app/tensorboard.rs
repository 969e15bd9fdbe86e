//! Writes TensorBoard events during a run. A thread follows the run's metrics file, so training never waits for it.

use crate::app::Context;
use hcddl_files::lock::Lock;
use hcddl_report::export::tensorboard;
use hcddl_runtime::record::live::{self, CsvTail};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;

const FOLDER: &str = "tensorboard";
/// Marks the folder as ours: a user may have exported into one of the same name.
const LOCK: &str = ".lock";

/// Writes the remaining evaluations when it is dropped.
pub(super) struct Follower<'a> {
    cx: &'a Context<'a>,
    folder: PathBuf,
    stop: Sender<()>,
    thread: Option<JoinHandle<io::Result<()>>>,
}

/// Follows a run if that is asked for now, or was by an earlier command.
pub(super) fn follow<'a>(cx: &'a Context<'a>, run: &Path, is_asked: bool) -> Option<Follower<'a>> {
    if !is_asked && !run.join(FOLDER).join(LOCK).is_file() {
        return None;
    }
    let (folder, run) = (run.join(FOLDER), std::path::absolute(run));
    cx.step("tensorboard", &format!("writing events to {}", folder.display()));
    let (stop, stopped) = channel();
    Some(Follower { cx, folder, stop, thread: Some(std::thread::spawn(move || copy(&run?, &stopped))) })
}

impl Drop for Follower<'_> {
    fn drop(&mut self) {
        let _ = self.stop.send(());
        if let Some(Ok(Err(error))) = self.thread.take().map(JoinHandle::join) {
            let folder = self.folder.display();
            self.cx.warn(&format!("cannot write to `{folder}`: {error}; `hcddl export --format tensorboard` converts the finished run"));
        }
    }
}

fn copy(run: &Path, stopped: &Receiver<()>) -> io::Result<()> {
    let pause = || stopped.recv_timeout(live::INTERVAL) == Err(RecvTimeoutError::Timeout);
    let folder = run.join(FOLDER);
    fs::create_dir_all(&folder)?;
    // A controller and a watcher must not both write.
    let _lock = loop {
        match Lock::try_take(&folder.join(LOCK))? {
            Some(lock) => break lock,
            None if pause() => {}
            None => return Ok(()),
        }
    };
    // TensorBoard reads files in the order of their names. An older one may end in a torn record, so it is not continued.
    let mut file = File::create(folder.join(format!("events.out.tfevents.{:017.6}.hcddl", live::unix_s())))?;
    file.write_all(&tensorboard::file(&[]))?;
    let (mut tail, mut is_running) = (CsvTail::default(), true);
    while is_running {
        is_running = pause();
        while let Some((text, is_first)) = tail.read(&live::metrics_path(run)) {
            file.write_all(&tensorboard::events(&text, is_first))?;
        }
    }
    Ok(())
}
