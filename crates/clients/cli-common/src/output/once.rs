//! Output that a server shows only once, such as new credentials.

use std::io::{self, ErrorKind};
use std::os::fd::AsFd;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{FileType, fstat};
use rustix::io::{ioctl_fionread, retry_on_intr};

use super::{Binary, print, written};

/// How often, and for how long each time, a reader is waited for that leaves what was written in the pipe: ten seconds in all.
const LOOKS_MAX: usize = 500;
const PAUSE: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 20_000_000,
};

/// Writes `text`, which is shown only now, and returns when all of it is on the disk, on the terminal, or taken by the program
/// that reads it.
///
/// A program such as `head -1` closes the pipe after the lines that it wants. So each line is written when the one before was
/// taken: what is left in a closed pipe is an error.
pub fn show_once(text: &str) -> io::Result<()> {
    let stdout = io::stdout();
    let kind = fstat(&stdout).map(|found| FileType::from_raw_mode(found.st_mode))?;
    let mut looks = 0;
    for line in text.split_inclusive('\n') {
        print(line)?;
        while kind == FileType::Fifo && looks < LOOKS_MAX && !is_taken(&stdout)? {
            looks += 1;
        }
    }
    if kind == FileType::RegularFile {
        written(Binary::open()?.0.sync_all())?;
    }
    Ok(())
}

/// Whether the pipe is empty; an error when nobody will read what is in it. Waits a little for either.
fn is_taken(pipe: &impl AsFd) -> io::Result<bool> {
    if ioctl_fionread(pipe)? == 0 {
        return Ok(true);
    }
    // Asks for nothing, and is told all the same that the reader is gone.
    let mut ends = [PollFd::new(pipe, PollFlags::empty())];
    retry_on_intr(|| poll(&mut ends, Some(&PAUSE)))?;
    let [end] = &ends;
    // What a reader took before it went is taken all the same.
    match end.revents().contains(PollFlags::ERR) && ioctl_fionread(pipe)? > 0 {
        true => written(Err(ErrorKind::BrokenPipe.into())),
        false => Ok(false),
    }
}

/// Whether whatever is written to standard output is lost.
pub fn is_discarded() -> bool {
    // A program that is started without a standard output has this one.
    let (Ok(output), Ok(null)) = (fstat(io::stdout()), rustix::fs::stat("/dev/null")) else {
        return false;
    };
    output.st_rdev == null.st_rdev && output.st_mode == null.st_mode
}
