//! Asks through the target whether a server is writing a journal. The question names the journal's
//! next file, and the answer is that file.

use std::io::Write;
use std::time::Duration;

use tempfile::spooled_tempfile;
use tokio::time::{Instant, sleep};

use super::decision::Original;
use super::evidence::History;
use crate::Backups;
use crate::journal::archive::Archive;
use crate::journal::fault::Fault;

const FOLDER: &str = "questions";
const CONTENT: &[u8] = b"strongroom-question 1\n";
const POLL_INTERVAL: Duration = Duration::from_millis(200);

impl Backups {
    /// Asks the writer of `history` for a file, and waits for it.
    pub(crate) async fn ask(&self, history: &History) -> Result<Original, Fault> {
        let (archive, next) = (&history.archive, history.listed + 1);
        let folder = archive.beside(FOLDER);
        let put = move |folder: &Archive| {
            let mut content = spooled_tempfile(CONTENT.len());
            content.write_all(CONTENT).map_err(Fault::local)?;
            folder.prepare()?;
            match folder.create(next, content) {
                // Another server asks too.
                Err(Fault::Overtaken) => Ok(()),
                created => created,
            }
        };
        folder.run(put).await?;
        let deadline = Instant::now() + archive.target.answer_time();
        let original = loop {
            if let Some(journal) = &self.journal {
                journal.restart_waits();
            }
            archive.pulse.beat();
            let is_last = Instant::now() >= deadline;
            match self.read_file(archive, next).await? {
                // A server that has just been resumed may still be storing its last file of the hold.
                Some(tip) if self.report().held_span == Some(tip.point.span) => {
                    break Original::Silent;
                }
                Some(_) => break Original::Running,
                None if is_last => break Original::Silent,
                None => sleep(POLL_INTERVAL).await,
            }
        };
        let withdraw = move |folder: &Archive| {
            folder
                .target
                .journals()
                .delete(&folder.name, next)
                .map_err(Fault::Target)
        };
        // A question that remains costs at most one file.
        let _remaining = folder.run(withdraw).await;
        Ok(original)
    }
}

/// Returns whether a server waits for the file `next`. A bad question must not stop the journal.
pub(crate) async fn is_asked(archive: &Archive, next: u64) -> bool {
    let folder = archive.beside(FOLDER);
    matches!(folder.run(move |folder| folder.has(next)).await, Ok(true))
}
