//! Read-only access to a folder that a gateway may be using, for backups and operators' commands.

mod export;
mod import;
mod record;

use std::fs::File;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use rusqlite::Connection;

use super::content::{Segment, Segments};
use super::files::FileName;
use super::{OpenError, buckets, database, files};
use crate::store::Binding;

pub use export::Export;
pub use import::Import;

/// A consistent state of `index.db`. The gateway removes no files while this value exists.
pub struct Snapshot {
    index: Connection,
    /// The locked directory of the files.
    retention: File,
}

impl Snapshot {
    /// The name of the index in a folder.
    pub const INDEX: &str = database::FILE;

    /// Copies the index of `folder` into the existing directory `target`.
    ///
    /// # Errors
    /// [`OpenError`] if `folder` has no usable index, or the copy cannot be written.
    pub fn create(folder: &Path, target: &Path) -> Result<Self, OpenError> {
        let source = database::open_read_only(folder)?;
        let retention = files::retain(folder)?;
        let copy = std::path::absolute(target.join(Self::INDEX))?;
        database::create(&copy)?;
        source.execute(
            "VACUUM INTO CAST(?1 AS TEXT)",
            [copy.as_os_str().as_bytes()],
        )?;
        // If this index is put beside the live files, the newer ones must not count as orphans.
        Connection::open(&copy)?.execute("UPDATE runs SET is_swept=1", [])?;
        File::open(&copy)?.sync_all()?;
        Ok(Self {
            index: database::open_read_only(target)?,
            retention,
        })
    }

    /// Calls `visit` with the relative path and the length of every file that the index needs.
    ///
    /// # Errors
    /// The first error of `visit`, or a damaged index.
    pub fn for_each_file(
        &self,
        mut visit: impl FnMut(PathBuf, u64) -> io::Result<()>,
    ) -> io::Result<()> {
        self.for_each_segment(|content, name, length| {
            visit(name.relative_path(), length).map_err(|error| self.name_owner(content, error))
        })
    }

    /// Calls `visit` with the content, name and length of every file that the index needs.
    fn for_each_segment(
        &self,
        mut visit: impl FnMut(i64, FileName, u64) -> io::Result<()>,
    ) -> io::Result<()> {
        let select = "SELECT number, segments FROM contents WHERE users>0 AND has_files=1";
        let mut select = self.index.prepare(select).map_err(io::Error::other)?;
        let rows = select.query_map([], |row| {
            Ok((row.get::<_, i64>(0)?, row.get::<_, Vec<u8>>(1)?))
        });
        for row in rows.map_err(io::Error::other)? {
            let (content, segments) = row.map_err(io::Error::other)?;
            let segments = Segments::decode(&segments);
            for segment in segments.map_err(|it| io::Error::other(it.to_string()))?.0 {
                if let Segment::File(name, length) = segment {
                    visit(content, name, length)?;
                }
            }
        }
        Ok(())
    }

    /// Adds the name of the object or upload that references `content` to an error.
    fn name_owner(&self, content: i64, error: io::Error) -> io::Error {
        let select = "SELECT b.name || '/' || CAST(o.key AS TEXT) FROM buckets AS b JOIN
             (SELECT bucket, key FROM objects WHERE content=?1 UNION ALL
              SELECT bucket, key FROM uploads
              WHERE number IN (SELECT upload FROM parts WHERE content=?1)) AS o
             ON o.bucket=b.number";
        match self
            .index
            .query_row(select, [content], |row| row.get::<_, String>(0))
        {
            Ok(name) => io::Error::other(format!(
                "{error}\n  while copying {name:?}; if its file is damaged, restore the file or delete the object"
            )),
            Err(_) => error,
        }
    }
}

/// Returns the buckets in `folder`, sorted by name.
///
/// # Errors
/// [`OpenError`] if `folder` has no usable index.
pub fn bindings(folder: &Path) -> Result<Vec<(String, Binding)>, OpenError> {
    Ok(buckets::bindings(&database::open_read_only(folder)?)?)
}

#[cfg(test)]
mod tests;
