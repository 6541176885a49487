//! The functions that depend on the operating system. Each has the same signature on Linux, macOS
//! and Windows.

#[cfg_attr(unix, path = "platform/unix/files.rs")]
#[cfg_attr(windows, path = "platform/windows/files.rs")]
mod files;
#[cfg_attr(unix, path = "platform/unix/process.rs")]
#[cfg_attr(windows, path = "platform/windows/process.rs")]
mod process;

pub(crate) use files::{
    cache_folder, copy_access, create_private_folder, is_private, is_same_file, is_write_protected,
    link_count, revision,
};
pub use process::forbid_dumps;
pub(crate) use process::{
    BROWSER, command, hand_over, hide_memory, is_terminating, on_termination, run_in_foreground,
    split_command_line,
};
