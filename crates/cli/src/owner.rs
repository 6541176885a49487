//! The server's user, for whom root creates the data folder and checks a configuration.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::process::{Gid, Uid, geteuid};
use rustix::thread::{set_thread_groups, set_thread_res_gid, set_thread_res_uid};
use strongroom_base::access::{nearest_visible, user_name};
use strongroom_core::domain::SEAL_FILE;
use strongroom_store::folder_of;

use crate::{BoxError, ownership, package, server};

/// The user and group IDs of the server, unless it runs as the caller.
#[derive(Clone, Copy)]
pub(crate) struct Owner(Option<(u32, u32)>);

impl Owner {
    /// Root acts for the owner of the folder above `data`. Other callers act for themselves.
    pub(crate) fn of(data: &Path) -> Result<Self, BoxError> {
        let parent = folder_of(data);
        let metadata = parent.metadata().map_err(|error| {
            let parent = parent.display();
            format!("{parent}: {error}; create this folder for the server's user")
        })?;
        let is_another = geteuid().is_root() && metadata.uid() != 0;
        Ok(Self(is_another.then(|| (metadata.uid(), metadata.gid()))))
    }

    /// Root acts for the user of the server that has the file `config` and the folder `data`.
    pub(crate) fn of_server(config: &Path, data: &Path) -> Self {
        // The unit's user owns the state folder, even if root has created the data in it.
        let state = package::has_unit_for(config).then(|| folder_of(data));
        let files = [SEAL_FILE, "format"].map(|name| data.join(name));
        let places = files.iter().map(AsRef::as_ref).chain(state);
        let mut owners = places
            .filter_map(nearest_visible)
            .map(|(_, found)| (found.uid(), found.gid()));
        Self(owners.find(|(uid, _)| *uid != 0 && geteuid().is_root()))
    }

    /// Root acts for the package's user if the new folder `data` is within that user's files.
    pub(crate) fn of_new(data: &Path) -> Self {
        Self(ownership::other_user_ids(data, &ownership::SERVER))
    }

    pub(crate) fn uid(self) -> Option<u32> {
        self.0.map(|(uid, _)| uid)
    }

    pub(crate) fn gid(self) -> Option<u32> {
        self.0.map(|(_, gid)| gid)
    }

    /// Runs `work` as the server's user. On Linux each thread has its own IDs, which the threads and
    /// processes that it starts inherit, so the calling thread remains root.
    pub(crate) fn run<T: Send>(
        self,
        work: impl FnOnce() -> Result<T, BoxError> + Send,
    ) -> Result<T, BoxError> {
        let Some((uid, gid)) = self.0 else {
            return work();
        };
        std::thread::scope(|scope| {
            let thread = scope.spawn(move || -> Result<T, BoxError> {
                become_user(uid, gid).map_err(|error| {
                    format!("cannot act as user {uid} ({error}); run this command as that user")
                })?;
                // A change of user resets this protection.
                server::forbid_dumps()?;
                work()
            });
            let joined = thread.join();
            joined.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }
}

/// Takes the groups of a local user, as systemd does. Any other user gets only `gid`.
fn become_user(uid: u32, gid: u32) -> io::Result<()> {
    let name = user_name(uid);
    let primary = group_ids("/etc/passwd", |fields| match *fields {
        [user, _, _, gid, ..] if user == name => gid.parse().ok(),
        _ => None,
    });
    let others = group_ids("/etc/group", |fields| match *fields {
        [_, _, gid, users] if users.split(',').any(|user| user == name) => gid.parse().ok(),
        _ => None,
    });
    let gid = primary.first().copied().unwrap_or(Gid::from_raw(gid));
    let uid = Uid::from_raw(uid);
    // The user last: only root may change groups.
    set_thread_groups(&others)?;
    set_thread_res_gid(gid, gid, gid)?;
    Ok(set_thread_res_uid(uid, uid, uid)?)
}

/// getgrouplist would load the system's NSS modules into a process that holds secrets.
fn group_ids(file: &str, select: impl Fn(&[&str]) -> Option<u32>) -> Vec<Gid> {
    let text = std::fs::read_to_string(file).unwrap_or_default();
    let entries = text.lines().map(|line| Vec::from_iter(line.split(':')));
    entries
        .filter_map(|fields| select(&fields))
        .map(Gid::from_raw)
        .collect()
}
