//! Tells an error of one file, such as a bad sector or a wrong owner, from an outage of its folder.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use rustix::fs::{Advice, fadvise};
use rustix::io::Errno;

use crate::schedule::unreadable::{Obstacle, Unreadable};

/// The last two are how ext4 and XFS report corruption.
const FILE_ERRORS: [Errno; 5] = [
    Errno::ACCESS,
    Errno::ISDIR,
    Errno::IO,
    Errno::BADMSG,
    Errno::UCLEAN,
];

/// A file that exists. If it cannot be opened, reading it fails.
pub(super) struct StoredFile {
    name: String,
    file: Result<File, Errno>,
}

impl StoredFile {
    pub(super) fn open(folder: &Path, name: String) -> io::Result<Self> {
        let path = folder.join(&name);
        let file = match File::open(&path) {
            Ok(file) => Ok(file),
            Err(error) => Err(file_error(&error).filter(|_| path.exists()).ok_or(error)?),
        };
        Ok(Self { name, file })
    }

    /// Drops the cached pages, so that the disk is verified instead of memory. It is only advice.
    pub(super) fn uncached(self) -> Self {
        if let Ok(file) = &self.file {
            let _ignored = fadvise(file, 0, None, Advice::DontNeed);
        }
        self
    }
}

impl Read for StoredFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let errno = match self.file.as_mut().map(|file| file.read(buffer)) {
            Ok(Ok(count)) => return Ok(count),
            Ok(Err(error)) => file_error(&error).ok_or(error)?,
            Err(errno) => *errno,
        };
        Err(io::Error::new(
            errno.kind(),
            Unreadable {
                name: self.name.clone(),
                obstacle: Obstacle::System(errno),
            },
        ))
    }
}

fn file_error(error: &io::Error) -> Option<Errno> {
    Errno::from_io_error(error).filter(|errno| FILE_ERRORS.contains(errno))
}
