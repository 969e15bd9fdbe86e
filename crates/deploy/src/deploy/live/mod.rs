//! Keeps the `live` folder of a deployment current at its controller.
//!
//! Each host's feed travels on the connection that already carries its supervisor's status. What a host sends is bounded
//! here, and counts only for its own nodes.

mod curves;
pub(super) mod feed;
mod hosts;
mod nodes;
mod writer;

use super::controller::{HostRecord, HostState, Record};
use hcddl_plan::measure::record::RunRecord;
use hcddl_plan::plan::Plan;
use hcddl_runtime::record::live::{FOLDER, Frame, INTERVAL, Kind, Live, State, Status};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use writer::Writer;

/// Writes what the hosts report. If several commands follow one run, the one that holds the folder's lock writes.
pub struct Mirror {
    dir: PathBuf,
    plan: Plan,
    writer: Mutex<Option<Writer>>,
}

impl Mirror {
    /// Writes nothing yet.
    #[must_use]
    pub fn new(dir: &Path, plan: &Plan) -> Arc<Self> {
        Arc::new(Self { dir: dir.to_owned(), plan: plan.clone(), writer: Mutex::new(None) })
    }

    fn writer(&self) -> MutexGuard<'_, Option<Writer>> {
        self.writer.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Marks the run as running.
    pub fn start(&self, record: &Record) {
        self.open(record, INTERVAL);
    }

    /// Starts to write if the run has lost its writer.
    pub fn take_over(&self, record: &Record) {
        if self.writer().is_none() && is_unattended(&self.dir) {
            self.open(record, Duration::ZERO);
        }
    }

    fn open(&self, record: &Record, patience: Duration) {
        let mut writer = self.writer();
        if writer.is_none() {
            let live = Live::open(&self.dir.join(FOLDER), &self.plan.name, Kind::Deployment, patience);
            *writer = live.map(|live| Writer::new(live, &self.plan, record));
        }
    }

    /// Takes a line from a host; all but those of its feed are ignored.
    pub fn receive(&self, index: usize, host: &HostRecord, line: &str) {
        if let Some(writer) = &mut *self.writer()
            && let Some(item) = feed::Item::parse(line)
        {
            writer.receive(index, host, item);
        }
    }

    /// Takes the hosts' latest states.
    pub fn update(&self, record: &Record, states: &[HostState]) {
        self.take_over(record);
        if let Some(writer) = &mut *self.writer() {
            writer.update(&self.plan, record, states);
        }
    }

    /// The steps of long jobs, if there are any.
    pub fn working(&self) -> Option<String> {
        let text = hcddl_runtime::run::steps::describe(
            self.writer().as_ref()?.steps.iter().filter_map(|(node, step)| Some((node.as_str(), (*step)?))),
        );
        (!text.is_empty()).then_some(text)
    }

    /// Marks the run as ended. A mirror that is only dropped leaves it detached.
    pub fn finish(&self, record: Option<&RunRecord>) {
        let writer = self.writer().take();
        // A watcher may be the writer, and is about to end too.
        if let Some(live) = writer.map(Writer::into_live).or_else(|| reopen(&self.dir, 4 * INTERVAL)) {
            complete(live, &self.dir, record, State::Ended);
        }
    }
}

impl Drop for Mirror {
    fn drop(&mut self) {
        drop(self.writer().take().map(Writer::into_live));
    }
}

/// Updates a run that no command follows, after it was fetched or removed from its hosts.
pub fn settle(dir: &Path, record: Option<&RunRecord>, is_running: bool) {
    if let Some(live) = reopen(dir, INTERVAL) {
        complete(live, dir, record, if is_running { State::Detached } else { State::Ended });
    }
}

fn status(dir: &Path) -> Option<Status> {
    Status::read(&dir.join(FOLDER)).ok()?
}

fn is_unattended(dir: &Path) -> bool {
    status(dir).is_some_and(|status| matches!(status.state, State::Detached | State::Killed))
}

fn reopen(dir: &Path, patience: Duration) -> Option<Live> {
    Live::open(&dir.join(FOLDER), &status(dir)?.name, Kind::Deployment, patience)
}

fn complete(mut live: Live, dir: &Path, record: Option<&RunRecord>, state: State) {
    live.final_state = state;
    let mut frame: Frame = live.history.last().cloned().unwrap_or_default();
    // A root that is running or has crashed leaves no totals.
    if let Some(record @ RunRecord { time_s: Some(time_s), .. }) = record {
        let status = &mut live.status;
        (status.time_s, status.commits) = (*time_s, record.totals.commits);
        (status.accuracy, status.loss, status.energy_j) =
            (record.value("accuracy"), record.value("loss"), Some(record.totals.energy_j));
        (status.updates, status.bytes) =
            (record.totals.client_fits, record.totals.bytes_up.saturating_add(record.totals.bytes_down));
    }
    if record.is_some() {
        curves::replace_with_fetched(&mut live, dir);
    }
    if state == State::Ended {
        (frame.time_s, frame.commits) = (frame.time_s.max(live.status.time_s), live.status.commits);
        frame.states = frame.states.replace(['c', 's', 'w'], "i");
        live.write_frame(&frame);
        live.history.push(frame);
    }
}
