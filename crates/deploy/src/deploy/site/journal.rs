//! What a site keeps: what it was asked to do, what left it, and each run's scenario, scores and model.

use super::{Device, home};
use hcddl_domain::text::in_cell;
use hcddl_files::lock::Lock;
use hcddl_learn::disclosure::{Entry, Log};
use hcddl_runtime::record::utc;
use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

const SENT: &str = "sent.csv";
const STATISTICS: &str = "statistics.csv";

/// The folder of these records. Several processes append whole lines to its logs.
#[derive(Clone, Debug)]
pub struct Journal(PathBuf);

impl Journal {
    /// Beside a fine-tuned model: the pretrained one that it needs.
    pub const BASE: &str = ".base";

    /// That of this user.
    #[must_use]
    pub fn at_home() -> Self {
        Self(home().join("site"))
    }

    /// The same, if this process works for a site.
    pub(in crate::deploy) fn of_process() -> Option<Self> {
        Device::of_process()?.consent.as_ref().map(|_| Self::at_home())
    }

    pub(in crate::deploy) fn create(&self) -> io::Result<()> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.0)?;
        let headers = [
            (SENT, "time,run,kind,bytes,receiver"),
            (STATISTICS, "time,statistic,of,released,withheld,least_support"),
        ];
        let mut missing = headers
            .into_iter()
            .filter(|(name, _)| !self.0.join(name).metadata().is_ok_and(|file| file.len() > 0));
        missing.try_for_each(|(name, header)| append(&self.0.join(name), header))
    }

    #[must_use]
    pub fn dir(&self) -> &Path {
        &self.0
    }

    /// What the site prints.
    #[must_use]
    pub fn log(&self) -> PathBuf {
        self.0.join("log.txt")
    }

    /// A full disk must not hide the refusal or the progress from the controller too, so this never fails.
    pub(in crate::deploy) fn say(&self, text: &str) {
        let _ = append(&self.log(), &format!("{} {}", utc::stamp(SystemTime::now()), in_cell(text, 2000)));
    }

    /// Call it before sending, and send nothing if it fails.
    pub(in crate::deploy) fn sent(
        &self,
        run: &str,
        kind: &str,
        bytes: u64,
        receiver: &str,
    ) -> io::Result<()> {
        let [run, kind, receiver] = [run, kind, receiver].map(plain);
        append(
            &self.0.join(SENT),
            &format!("{},{run},{kind},{bytes},{receiver}", utc::stamp(SystemTime::now())),
        )
    }

    /// Opens the folder of a run that is installed in `dir`.
    pub(in crate::deploy) fn keep_scenario(&self, dir: &Path) -> io::Result<()> {
        let own = self.0.join("runs").join(dir.file_name().unwrap_or_default());
        fs::create_dir_all(&own)?;
        // The nodes of one host start together.
        let _lock = Lock::take(&own)?;
        keep_base(&dir.join("data"), &own.join(Self::BASE))?;
        hcddl_files::atomic::replace(&own.join("scenario.yml"), &fs::read(dir.join("scenario.yml"))?)
    }

    /// A script that enters a notice of the controller, as one line that cannot pass for the site's own.
    pub(in crate::deploy) fn tell_script(text: &str) -> String {
        let text = crate::deploy::remote::quote(&in_cell(text, 1000));
        format!(
            "printf '%s the controller says: %s\\n' \"$(date -u +%Y%m%dT%H%M%SZ)\" {text} >>\"$HOME\"/.hcddl/site/log.txt"
        )
    }

    /// A script that stores its input in the folder of a run which the site took part in. Both names are quoted for the shell.
    /// It replaces a file only if that no longer has the checksum with which it arrived.
    pub(in crate::deploy) fn keep_script(run: &str, name: &str, bytes: u64) -> String {
        format!(
            "is_intact() {{ [ -s {name} ] && {{ [ ! -s .{name}.sum ] || [ \"$(cksum <{name})\" = \"$(cat .{name}.sum)\" ]; }}; }}; \
             cd \"$HOME\"/.hcddl/site/runs/{run} 2>/dev/null && ! is_intact || exec cat >/dev/null; \
             head -c {bytes} >.part && [ $(wc -c <.part) -eq {bytes} ] && cksum <.part >.{name}.sum && \
             sync .part .{name}.sum && mv .part {name} && \
             echo \"$(date -u +%Y%m%dT%H%M%SZ) received $PWD/\"{name} >>../../log.txt && sync . .. ../.. ../../*.csv ../../log.txt"
        )
    }
}

impl Log for Journal {
    fn record(
        &self,
        Entry { topic, subject, released, withheld, least_support, .. }: &Entry<'_>,
    ) -> io::Result<()> {
        let support = least_support.map(|support| support.to_string()).unwrap_or_default();
        let now = utc::stamp(SystemTime::now());
        append(
            &self.0.join(STATISTICS),
            &format!("{now},{},{},{released},{withheld},{support}", topic.name(), plain(subject)),
        )
    }

    fn warn(&self, text: &str) {
        self.say(text);
    }
}

/// Hard links take no space, and outlast the cache.
fn keep_base(pushed: &Path, kept: &Path) -> io::Result<()> {
    if !pushed.join("config.json").exists() {
        return Ok(());
    }
    fs::create_dir_all(kept)?;
    for entry in fs::read_dir(pushed)? {
        let name = entry?.file_name();
        let from = fs::canonicalize(pushed.join(&name))?;
        let to = kept.join(&name);
        if name != crate::deploy::bundle::INITIAL_MODEL && !to.exists() && fs::hard_link(&from, &to).is_err()
        {
            let mut copy = hcddl_files::atomic::Replacement::create(&to)?;
            io::copy(&mut fs::File::open(from)?, &mut copy)?;
            copy.keep()?;
        }
    }
    hcddl_files::atomic::sync_folder(kept)
}

/// Others choose these names, and a spreadsheet may open them.
fn plain(name: &str) -> String {
    name.trim_start_matches('-').replace(|c: char| !c.is_alphanumeric() && !"._-".contains(c), "_")
}

fn append(path: &Path, line: &str) -> io::Result<()> {
    let mut file = OpenOptions::new().create(true).append(true).open(path)?;
    let _lock = Lock::take(path)?;
    let len = file.metadata()?.len();
    // A full disk leaves no half line.
    file.write_all(format!("{line}\n").as_bytes()).inspect_err(|_| _ = file.set_len(len))
}
