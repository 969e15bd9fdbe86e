//! Pushes local files to many hosts. Each is read and compressed once.

use anyhow::Context as _;
use hcddl_deploy::deploy::remote::{Program, Remote};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use tokio::sync::OnceCell;

/// Where a program is on a shared volume, once one of its hosts has received it.
type SharedCopy = Rc<OnceCell<String>>;

#[derive(Default)]
pub struct Uploads {
    files: RefCell<BTreeMap<PathBuf, Rc<Program>>>,
    shared: RefCell<BTreeMap<(String, PathBuf), SharedCopy>>,
    receivers: RefCell<BTreeSet<String>>,
}

impl Uploads {
    /// Pushes a file unless the host has it.
    pub async fn push(&self, remote: &Remote, from: &Path, to: &str) -> anyhow::Result<()> {
        if remote.push_program(to, &*self.read(from)?).await? {
            self.receivers.borrow_mut().insert(remote.name.clone());
        }
        Ok(())
    }

    /// Pushes a program into a host's cache, once for each `volume`. Returns its path there.
    pub async fn push_program(
        &self,
        remote: &Remote,
        from: &Path,
        (base, volume): (&str, Option<&str>),
    ) -> anyhow::Result<String> {
        let to = format!("{base}/bin/{}/hcddl", self.read(from)?.hash());
        let copy = volume.map_or_else(SharedCopy::default, |volume| {
            Rc::clone(self.shared.borrow_mut().entry((volume.to_owned(), from.to_owned())).or_default())
        });
        copy.get_or_try_init(|| async move { self.push(remote, from, &to).await.map(|()| to) }).await.cloned()
    }

    /// Frees the files' memory. Returns the number of hosts that received any.
    pub fn finish(&self) -> usize {
        self.files.take();
        self.receivers.take().len()
    }

    fn read(&self, path: &Path) -> anyhow::Result<Rc<Program>> {
        let mut files = self.files.borrow_mut();
        if !files.contains_key(path) {
            let bytes = std::fs::read(path).with_context(|| format!("cannot read `{}`", path.display()))?;
            files.insert(path.to_owned(), Rc::new(Program::new(bytes)));
        }
        Ok(Rc::clone(&files[path]))
    }
}
