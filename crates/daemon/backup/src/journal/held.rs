//! The files with which a server on hold continues a journal (docs/design/takeover.md).
//!
//! They have a folder of their own, which names the journal's last file. It counts only while the
//! journal ends there, so an original that returns goes on as if the folder did not exist.

use super::archive::Archive;
use super::fault::Fault;
use super::live;
use crate::schedule::target::JOURNAL_PREFIX;

const PREFIX: &str = "held-";

impl Archive {
    /// Returns the folder that continues this journal after its file `base`.
    pub(crate) fn held(&self, base: u64) -> Self {
        Self {
            name: format!("{}{base}", self.held_prefix()),
            base: Some(base),
            ..self.clone()
        }
    }

    /// Returns the folder that continues this journal after its file `base`, if that has files.
    pub(crate) fn held_after(&self, base: u64) -> Result<Option<Self>, Fault> {
        let held = self.held(base);
        Ok((!held.numbers(1)?.is_empty()).then_some(held))
    }

    /// Returns the folder that continues the present end of this journal.
    pub(crate) fn held_at_end(&self) -> Result<Option<Self>, Fault> {
        match self.numbers(1)?.pop() {
            Some(last) => self.held_after(last),
            None => Ok(None),
        }
    }

    /// Returns all folders that have continued this journal.
    pub(crate) fn all_held(&self) -> Result<Vec<Self>, Fault> {
        let prefix = self.held_prefix();
        let names = self.target.journals().names(&prefix);
        let mut folders = Vec::new();
        for name in names.map_err(Fault::Target)? {
            if let Some(base) = name.strip_prefix(&prefix).and_then(|it| it.parse().ok()) {
                folders.extend(self.held_after(base)?);
            }
        }
        Ok(folders)
    }

    /// Returns the folder `name`, if that continues this journal.
    pub(crate) fn held_named(&self, name: &str) -> Option<Self> {
        let base = name.strip_prefix(&self.held_prefix())?.parse().ok()?;
        Some(self.held(base))
    }

    /// Returns the journal that this folder continues, or else this journal.
    pub(crate) fn journal(&self) -> Self {
        self.of_history(self.series.history)
    }

    /// Returns whether another server has gone on with the journal that this folder continues.
    pub(crate) fn is_bypassed(&self) -> Result<bool, Fault> {
        let (Some(base), journal) = (self.base, self.journal()) else {
            return Ok(false);
        };
        Ok(journal.numbers(base)? != [base] || !live::successors(&journal)?.is_empty())
    }

    fn held_prefix(&self) -> String {
        let name = self.journal().name;
        format!("{PREFIX}{}-", name.trim_start_matches(JOURNAL_PREFIX))
    }
}
