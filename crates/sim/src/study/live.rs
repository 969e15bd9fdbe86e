//! Shows a study's runs in progress below `live/`. Finished runs are in the journal, so their folders are removed.

use super::design::Study;
use hcddl_domain::Time;
use hcddl_plan::measure::outcome::EvaluationRow;
use hcddl_plan::measure::snapshot::{NextFrame, Snapshot};
use hcddl_plan::plan::{Fault, Plan};
use hcddl_runtime::record::live::{FOLDER, INTERVAL, Kind, Live, Monitor};
use hcddl_runtime::record::rundir::file;
use hcddl_runtime::record::table::MetricsFile;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Instant;

/// Events between two checks whether a run has its folder yet.
const RECHECK_EVENTS: u64 = 64;

/// The study counts as running until this is dropped.
pub struct LiveStudy(Live);

impl Study<'_> {
    /// Shows this study in its directory, which the caller has locked.
    #[doc(hidden)]
    #[must_use]
    pub fn show_live(&self, dir: &Path) -> Option<LiveStudy> {
        // The runs that a killed process left start again.
        let _ = fs::remove_dir_all(dir.join(FOLDER));
        let mut live = Live::open(&dir.join(FOLDER), &self.name, Kind::Study, INTERVAL)?;
        live.write_status();
        let _ = self.live.set(live.path(""));
        Some(LiveStudy(live))
    }
}

impl Drop for LiveStudy {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(self.0.path(""));
    }
}

/// One run. Many take milliseconds, so it touches the disk only once it has lasted an interval.
#[derive(Debug)]
pub(super) struct LiveRun {
    /// Until it is created.
    folder: Option<PathBuf>,
    started: Instant,
    files: Option<(Monitor, MetricsFile)>,
    /// What has happened since the last write.
    pub rows: Vec<EvaluationRow>,
    pub faults: Vec<(Time, Fault)>,
}

impl LiveRun {
    pub fn new(study: &Study<'_>, number: u64) -> Option<Self> {
        let folder = Some(study.live.get()?.join(number.to_string()));
        Some(Self { folder, started: Instant::now(), files: None, rows: Vec::new(), faults: Vec::new() })
    }

    pub fn is_due(&self) -> bool {
        self.started.elapsed() >= INTERVAL
    }

    pub fn snapshot(&mut self, snapshot: &Snapshot<'_>) {
        if let Some(folder) = self.folder.take() {
            self.files = create(&folder, snapshot.plan);
        }
        let (rows, faults) = (self.rows.drain(..), self.faults.drain(..));
        let Some((monitor, metrics)) = &mut self.files else { return };
        for row in rows {
            monitor.live.status.evaluated(&row);
            monitor.live.check(metrics.push(&row));
        }
        faults.for_each(|(at, fault)| monitor.fault(snapshot.plan, at, &fault));
        monitor.snapshot(snapshot);
    }

    pub fn frame(&mut self, snapshot: &Snapshot<'_>, until: Time) -> NextFrame {
        let events = snapshot.account.events + RECHECK_EVENTS.max(2 * snapshot.plan.nodes.len() as u64);
        self.files
            .as_mut()
            .map_or(NextFrame { time: until, events }, |(monitor, _)| monitor.frame(snapshot, until))
    }
}

fn create(folder: &Path, plan: &Plan) -> Option<(Monitor, MetricsFile)> {
    let mut monitor = Monitor::open(folder, plan)?;
    let metrics = monitor.live.check(MetricsFile::create(folder.join(file::METRICS), plan))?;
    Some((monitor, metrics))
}

impl Drop for LiveRun {
    fn drop(&mut self) {
        if let Some((monitor, _)) = &self.files {
            let _ = fs::remove_dir_all(monitor.live.path(""));
        }
    }
}
