//! A sink that writes each object to `ROOT/BUCKET/KEY`, with its metadata in a file beside it.
//! Files appear atomically, and no object name can escape from the folder.

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use strongroom_base::access;
use strongroom_base::durable::Draft;
use strongroom_base::mounts::MountGuard;
use strongroom_store::make_folder;

use super::sink::{Object, PutFuture, Sink, SinkError};

/// The suffix of the file that holds an object's metadata.
pub const METADATA_SUFFIX: &str = ".metadata.json";

const UNFINISHED: &str = ".unfinished";

/// A sink that stores objects in a local folder.
#[derive(Clone)]
pub struct FolderSink {
    root: PathBuf,
    guard: Option<MountGuard>,
    /// A folder that disappears is not created again, because its disk may have been unmounted.
    has_existed: Arc<AtomicBool>,
}

impl FolderSink {
    /// Returns a sink for `root`, and creates that folder if needed. Its parent must exist.
    ///
    /// # Errors
    /// If the folder cannot be created.
    pub fn open(root: &Path) -> io::Result<Self> {
        make_folder(root)?;
        Ok(Self {
            root: root.to_owned(),
            guard: None,
            has_existed: Arc::new(true.into()),
        })
    }

    /// Returns a sink whose disk may be missing. Deliveries fail until it is there.
    pub fn guarded(root: &Path, guard: MountGuard) -> Self {
        Self {
            root: root.to_owned(),
            guard: Some(guard),
            has_existed: Arc::default(),
        }
    }

    /// Checks the disk, and creates the folder the first time. This may block.
    ///
    /// # Errors
    /// The code for clients. The cause is logged.
    pub fn prepare(&self) -> Result<(), SinkError> {
        self.make_root().map_err(|error| {
            let (folder, cause) = (self.root.display(), access::explain(&self.root, &error));
            tracing::warn!(%folder, cause, "cannot use the delivery folder; trails wait for it");
            failed(&error)
        })
    }

    fn make_root(&self) -> io::Result<()> {
        if let Some(guard) = &self.guard {
            guard.check_and_remember()?;
        }
        if !self.has_existed.load(Ordering::Relaxed) {
            make_folder(&self.root)?;
            self.has_existed.store(true, Ordering::Relaxed);
        }
        Ok(())
    }
}

impl Sink for FolderSink {
    fn put<'a>(&'a self, object: &'a Object) -> PutFuture<'a> {
        let (sink, object) = (self.clone(), object.clone());
        Box::pin(async move {
            let write = strongroom_workers::spawn_blocking(move || {
                sink.prepare()?;
                write(&sink.root, &object)
            });
            write
                .await
                .unwrap_or_else(|_| Err(SinkError::new("InternalError")))
        })
    }
}

fn write(root: &Path, object: &Object) -> Result<(), SinkError> {
    let parts: Vec<&str> = object.key.split('/').collect();
    let all = std::iter::once(object.bucket.as_str()).chain(parts.iter().copied());
    if !all.clone().all(is_plain) || object.bucket.contains('/') {
        return Err(SinkError::invalid_name());
    }
    let (name, folders) = parts.split_last().ok_or_else(SinkError::invalid_name)?;
    let mut folder = root.to_owned();
    for part in std::iter::once(object.bucket.as_str()).chain(folders.iter().copied()) {
        folder.push(part);
        make_folder(&folder).map_err(|error| failed(&error))?;
    }
    put_files(&folder, name, object).map_err(|error| failed(&error))
}

/// Writes the metadata first, so that an object never exists without it.
fn put_files(folder: &Path, name: &str, object: &Object) -> io::Result<()> {
    if !object.metadata.is_empty() {
        let metadata = object.metadata.iter().cloned();
        let json = serde_json::Value::from_iter(metadata).to_string();
        put_file(folder, &format!("{name}{METADATA_SUFFIX}"), json.as_bytes())?;
    }
    put_file(folder, name, &object.body)
}

fn put_file(folder: &Path, name: &str, bytes: &[u8]) -> io::Result<()> {
    let unfinished = folder.join(format!("{name}{UNFINISHED}"));
    let mut draft = Draft::at(unfinished, &folder.join(name))?;
    draft.write_all(bytes)?;
    draft.replace()
}

/// Returns whether `part` is a safe path component. Clients choose the prefixes of object keys.
fn is_plain(part: &str) -> bool {
    !matches!(part, "" | "." | "..") && !part.contains('\0') && !part.ends_with(UNFINISHED)
}

fn failed(error: &io::Error) -> SinkError {
    SinkError::new(match error.kind() {
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => "AccessDenied",
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => "StorageFull",
        io::ErrorKind::InvalidFilename | io::ErrorKind::NotADirectory => "InvalidObjectName",
        io::ErrorKind::NotFound => "NoSuchBucket",
        _ => "InternalError",
    })
}

#[cfg(test)]
mod tests;
