//! The store of the records that change too often for etcd or a journal: metrics, deferred last
//! uses, and a node's position in the syslog stream. It is encrypted like the main store, but no
//! anchor protects it from a rollback.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use strongroom_backup::LOCAL_FOLDER;
use strongroom_core::domain;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::runner::{self, Next, Routine};
use strongroom_core::unsealed::Core;
use strongroom_core::usage::last_use::load_deferred;
use strongroom_core::usage::series::sharing::share_next;
use strongroom_key_protocol::command::GetStoreKeys;
use strongroom_store::{
    Cursor, Engine, Folder, Kind, Sqlite, SqliteOptions, StoreError, remove_file, replace_file,
};

use super::{Parts, Server, StartError, key_process_failed};

/// Marks a local store whose samples belong in the store of its new cluster.
const MOVING_FILE: &str = "moving";
const MOVING_JOB: &str = "the move of CloudWatch samples to etcd";
const MOVING_PAUSE: Duration = Duration::from_millis(10);
const RETRY: Next = Next::Retry {
    min: Duration::from_millis(250),
    max: Duration::from_secs(60),
};

/// Marks the single server in `data` to move its CloudWatch samples to etcd once it runs as an
/// unsealed node.
pub fn plan_move_of_samples(data: &Path) -> io::Result<()> {
    let local = data.join(LOCAL_FOLDER);
    match Folder::check(&local, Kind::Server) {
        Ok(()) => replace_file(&local, MOVING_FILE, &[]),
        Err(_) => Ok(()),
    }
}

/// Opens the local store, if the server has or needs one.
pub(super) fn open_engine(parts: &Parts) -> io::Result<Option<Arc<dyn Engine>>> {
    let path = parts.folder.path().join(LOCAL_FOLDER);
    let is_wanted = parts.node.is_some() || parts.settings.journal.is_some();
    // A single server without a journal opens the folder only if it already is a local store. Any
    // other folder of that name is not ours.
    if !is_wanted && Folder::check(&path, Kind::Server).is_err() {
        return Ok(None);
    }
    let failed = |error: &dyn std::fmt::Display| {
        // The error may advise a restore. Remove that advice, which is meant for the main store.
        let error = error.to_string();
        let (cause, _) = error.split_once("; restore").unwrap_or((&error, ""));
        io::Error::other(format!(
            "{}: {cause}; it holds only this node's CloudWatch metrics, latest key uses and syslog position, so you can remove it",
            path.display()
        ))
    };
    let opened = Folder::open_or_create(&path, Kind::Server)
        .map_err(|error| failed(&error))
        .and_then(|folder| {
            Sqlite::open(&folder, SqliteOptions::default()).map_err(|error| failed(&error))
        });
    match opened {
        // A single server continues without its local store, because it must also start on a full
        // disk.
        Err(error) if parts.node.is_none() => {
            tracing::warn!(%error, "metrics go to the main store until the next start");
            Ok(None)
        }
        opened => Ok(Some(Arc::new(opened?))),
    }
}

impl Server {
    /// Opens the records that only this server has, if there are any.
    pub(super) async fn open_local_records(&self, core: &Arc<Core>) -> Result<(), StartError> {
        let Some(engine) = &self.local_engine else {
            return Ok(());
        };
        let keys = self.key_process.call(&GetStoreKeys {}).await;
        let keys = keys.map_err(key_process_failed)?;
        core.keep_locally(domain::sealed_store(keys, Arc::clone(engine), &self.env));
        if let Err(failure) =
            load_deferred(core, &core.last_uses).and(load_deferred(core, &core.signers.uses))
        {
            tracing::warn!(%failure, "the last uses of up to an hour before a crash are lost");
        }
        let folder = self.folder.path().join(LOCAL_FOLDER);
        if self.is_node() && folder.join(MOVING_FILE).exists() {
            strongroom_workers::spawn(runner::repeat(
                Arc::downgrade(core),
                SampleMove {
                    folder,
                    after: None,
                },
            ));
        }
        Ok(())
    }
}

struct SampleMove {
    folder: PathBuf,
    after: Option<Cursor>,
}

impl Routine for SampleMove {
    async fn round(&mut self, core: Arc<Core>) -> Next {
        let result = self.advance(&core).await;
        core.record_job(MOVING_JOB, result.as_ref().err());
        result.unwrap_or(RETRY)
    }
}

impl SampleMove {
    async fn advance(&mut self, core: &Core) -> Result<Next, Failure> {
        if core.nodes().is_none() || !core.is_current() {
            return Err(StoreError::NotLeader.into());
        }
        core.check_room()?;
        self.after = share_next(core, &core.measurements, self.after.as_ref()).await?;
        if self.after.is_some() {
            return Ok(Next::After(MOVING_PAUSE));
        }
        remove_file(&self.folder, MOVING_FILE)
            .map_err(|error| Cause::File(MOVING_FILE, error.kind()))?;
        tracing::info!("moved the earlier CloudWatch samples to etcd");
        Ok(Next::Stop)
    }
}
