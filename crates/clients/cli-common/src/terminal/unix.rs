//! The standard streams on Linux and macOS.

use std::fs::File;
use std::io::{self, IsTerminal};
use std::os::fd::AsFd;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::termios::{LocalModes, OptionalActions, SpecialCodeIndex, tcgetattr, tcsetattr};

/// How long to wait for the next line of a paste.
const PASTE_PAUSE: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 100_000_000,
};
/// How long to wait for further shares on a pipe that stays open.
const PIPE_PAUSE: Timespec = Timespec {
    tv_sec: 3,
    tv_nsec: 0,
};

/// `_POSIX_VDISABLE`, the value that turns a special key off.
const KEY_DISABLED: u8 = if cfg!(target_os = "macos") { 0xff } else { 0 };

/// Returns a standard stream as a file, which has no buffer.
pub fn duplicate(stream: impl AsFd) -> io::Result<File> {
    stream.as_fd().try_clone_to_owned().map(File::from)
}

/// Runs `read` without echo, and discards unread input before and after it.
pub(super) fn without_echo<T>(read: impl FnOnce() -> T) -> io::Result<T> {
    let shown = tcgetattr(io::stdin())?;
    let mut hidden = shown.clone();
    hidden.local_modes.remove(LocalModes::ECHO);
    // A shell turns the echo on when a command is suspended, and leaves it on when it continues.
    hidden.special_codes[SpecialCodeIndex::VSUSP] = KEY_DISABLED;
    #[cfg(target_os = "macos")]
    {
        hidden.special_codes[SpecialCodeIndex::VDSUSP] = KEY_DISABLED;
    }
    tcsetattr(io::stdin(), OptionalActions::Flush, &hidden)?;
    let result = read();
    tcsetattr(io::stdin(), OptionalActions::Flush, &shown)?;
    Ok(result)
}

/// Returns whether more was pasted than was read. Call it last within [`without_echo`].
pub(super) fn is_paste_unread() -> io::Result<bool> {
    // In canonical mode, a last line without a line break would not count as input.
    let mut modes = tcgetattr(io::stdin())?;
    modes.local_modes.remove(LocalModes::ICANON);
    tcsetattr(io::stdin(), OptionalActions::Now, &modes)?;
    is_input_waiting()
}

pub fn is_input_waiting() -> io::Result<bool> {
    let stdin = io::stdin();
    let pause = if stdin.is_terminal() {
        PASTE_PAUSE
    } else {
        PIPE_PAUSE
    };
    Ok(poll(&mut [PollFd::new(&stdin, PollFlags::IN)], Some(&pause))? > 0)
}
