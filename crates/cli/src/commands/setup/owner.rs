//! The server's user, for whom root creates the data folder.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::process::{Gid, Uid, geteuid};
use rustix::thread::{set_thread_groups, set_thread_res_gid, set_thread_res_uid};
use strongroom_store::folder_of;

use crate::Failed;

/// The user and group IDs of the server, unless it runs as the caller.
#[derive(Clone, Copy)]
pub(super) struct Owner(Option<(u32, u32)>);

impl Owner {
    /// Root acts for the owner of the folder above `data`. Other callers act for themselves.
    pub(super) fn of(data: &Path) -> Result<Self, Failed> {
        let parent = folder_of(data);
        let metadata = parent.metadata().map_err(|error| {
            let parent = parent.display();
            format!("{parent}: {error}; create this folder for the server's user")
        })?;
        let is_another = geteuid().is_root() && metadata.uid() != 0;
        Ok(Self(is_another.then(|| (metadata.uid(), metadata.gid()))))
    }

    pub(super) fn uid(self) -> Option<u32> {
        self.0.map(|(uid, _)| uid)
    }

    pub(super) fn gid(self) -> Option<u32> {
        self.0.map(|(_, gid)| gid)
    }

    /// Runs `work` as the server's user. On Linux each thread has its own IDs, which the threads and
    /// processes that it starts inherit, so the calling thread remains root.
    pub(super) fn run<T: Send>(
        self,
        work: impl FnOnce() -> Result<T, Failed> + Send,
    ) -> Result<T, Failed> {
        let Some((uid, gid)) = self.0 else {
            return work();
        };
        std::thread::scope(|scope| {
            let thread = scope.spawn(move || -> Result<T, Failed> {
                become_user(Uid::from_raw(uid), Gid::from_raw(gid)).map_err(|error| {
                    format!("cannot act as user {uid} ({error}); run this command as that user")
                })?;
                work()
            });
            let joined = thread.join();
            joined.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }
}

fn become_user(uid: Uid, gid: Gid) -> io::Result<()> {
    // The user last: only root may change groups.
    set_thread_groups(&[])?;
    set_thread_res_gid(gid, gid, gid)?;
    Ok(set_thread_res_uid(uid, uid, uid)?)
}
