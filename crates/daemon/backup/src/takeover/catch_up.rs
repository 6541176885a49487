//! Replaces the rows and the seal of a single server with those of a journal.

use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_core::audit::log::segments;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::storage::records::restores::HoldCause;
use strongroom_store::{FILE_BYTES_MAX, read_file, remove_file, replace_file};

use super::copy::{JournalCopy, differing_rows};
use crate::Backups;
use crate::detached::detach;
use crate::journal::fault::Fault;
use crate::journal::file::SideFiles;
use crate::journal::replayed::Replayed;
use crate::link::Link;

/// Holds what follows the replacement of the rows, including a seal.
pub const CATCH_UP_FILE: &str = "catch-up";
/// How often a replacement of the audit log asks for the lock that a backup holds: for 15 seconds.
const LOCK_ATTEMPTS_MAX: usize = 150;
const LOCK_PAUSE: Duration = Duration::from_millis(100);

/// The treatment of changes that only the store has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OwnChanges {
    /// They prevent the catch-up.
    Keep,
    /// An operator has discarded them.
    Discard,
}

#[derive(Encode, Decode)]
struct Remainder {
    #[n(0)]
    file: Replayed,
    #[n(1)]
    side_files: SideFiles,
    #[n(2)]
    cause: HoldCause,
}

impl Backups {
    /// Closes the records, replaces them with `copy`, and opens them on hold.
    pub(super) async fn catch_up(
        &self,
        copy: JournalCopy,
        cause: HoldCause,
        own_changes: OwnChanges,
    ) -> Result<(), Fault> {
        let replace = async {
            // A call may have made a change since the comparison.
            if own_changes == OwnChanges::Keep
                && !self.describe_closed_store().await?.is_behind(&copy)
            {
                return Ok(self.mark_hold(HoldCause::Forked)?);
            }
            self.replace_rows(copy, cause).await
        };
        self.reopen(replace).await
    }

    /// Does `work` while the records are closed.
    pub(crate) async fn reopen(
        &self,
        work: impl Future<Output = Result<(), Fault>> + Send,
    ) -> Result<(), Fault> {
        let (host, mut outcome) = (self.host()?, Ok(()));
        let reopened = host.reopen(Box::pin(async { outcome = work.await })).await;
        outcome.and(reopened.map_err(Fault::Local))
    }

    /// The records must be closed, and [`Self::finish_catch_up`] must follow before they are opened.
    pub(super) async fn replace_rows(
        &self,
        copy: JournalCopy,
        cause: HoldCause,
    ) -> Result<(), Fault> {
        let (site, store) = (&self.site, copy.store);
        let own = Arc::clone(&site.engine);
        let find = move |_: &_| {
            let rows = differing_rows(&*own, &*store.engine);
            drop(store);
            Ok(rows?)
        };
        let rows = copy.archive.run(find).await?;
        let file = copy.tip.file;
        match self.describe_closed_store().await?.cause {
            Some(HoldCause::Behind | HoldCause::Forked) => {
                self.replace_audit_log(&file.link).await?
            }
            _ => self.keep_audit_log_after(&file.link).await?,
        }
        tracing::warn!(
            file = copy.archive.path(file.link.number),
            rows = rows.len(),
            "the store is catching up with the journal"
        );
        let remainder = Remainder {
            file: file.id,
            side_files: file.side_files,
            cause,
        };
        let bytes = minicbor::to_vec(&remainder).map_err(Fault::local)?;
        replace_file(&site.data, CATCH_UP_FILE, &bytes).map_err(Fault::local)?;
        site.engine
            .overwrite(Box::new(rows.into_iter().map(Ok)))
            .await?;
        Ok(())
    }

    /// The delivery positions in the file `link` must all precede this server's log.
    pub(crate) async fn keep_audit_log_after(&self, link: &Link) -> Result<(), Fault> {
        match self.is_audit_log_overtaken(link)? {
            true => self.replace_audit_log(link).await,
            false => Ok(()),
        }
    }

    /// Fails if [`Self::keep_audit_log_after`] would have to write to a folder that takes no file.
    pub(crate) fn check_audit_log_after(&self, link: &Link) -> Result<(), Fault> {
        if link.cluster.is_none() && self.is_audit_log_overtaken(link)? {
            tempfile::tempfile_in(self.site.audit.folder())
                .map_err(|error| Fault::local(format!("cannot begin a new audit log: {error}")))?;
        }
        Ok(())
    }

    fn is_audit_log_overtaken(&self, link: &Link) -> Result<bool, Fault> {
        let segments = segments(self.site.audit.folder()).map_err(Fault::local)?;
        Ok(matches!(segments.first(), Some((first, _)) if *first <= link.log_segment))
    }

    /// Begins a new audit log, because the writer of the file `link` has continued this one. The log of a
    /// node is compared with its copies instead. The records must be closed.
    pub(super) async fn replace_audit_log(&self, link: &Link) -> Result<(), Fault> {
        if link.cluster.is_some() {
            return Ok(());
        }
        let failed = |cause: &str| Fault::local(format!("cannot begin a new audit log: {cause}"));
        let segment = link.log_segment;
        for attempt in 0..LOCK_ATTEMPTS_MAX {
            let (log, env) = (Arc::clone(&self.site.audit), self.site.env.clone());
            let replaced = detach(move || log.replace_reverted(&env, segment)).await;
            match replaced.flatten() {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                done => return done.map_err(|error| failed(&error.to_string())),
            }
            if attempt == 0 {
                tracing::info!("waiting for a backup to finish reading the audit log");
            }
            tokio::time::sleep(LOCK_PAUSE).await;
        }
        Err(failed("a backup is still reading the current one"))
    }

    /// Completes a catch-up or a restore, and returns whether there was a catch-up.
    pub(super) async fn finish_catch_up(&self) -> Result<bool, Failure> {
        let site = &self.site;
        let unusable = |error: std::io::Error| Cause::File(CATCH_UP_FILE, error.kind());
        let mut is_replaced = false;
        if let Some(bytes) = read_file(&site.data.join(CATCH_UP_FILE), 4 * FILE_BYTES_MAX as u64)
            .map_err(unusable)?
        {
            let Remainder {
                file,
                side_files,
                cause,
            } = minicbor::decode(&bytes).map_err(|_| {
                Cause::Inconsistent(
                    "the file catch-up is damaged; move the data folder aside, and run \
                     `strongroom restore`",
                )
            })?;
            let root = site.measure(&site.engine).await?;
            is_replaced = file.verify(&site.store().await?, &root).is_some();
            if is_replaced {
                self.mark_hold(cause)?;
                file.write(&site.data)
                    .and_then(|()| side_files.write(&site.data))
                    .map_err(unusable)?;
            }
            remove_file(&site.data, CATCH_UP_FILE).map_err(unusable)?;
        }
        self.commit_intents().await?;
        Ok(is_replaced)
    }
}
