//! The functions that depend on the operating system. Each has the same signature on Linux, macOS
//! and Windows.

#[cfg_attr(unix, path = "platform/unix/files.rs")]
#[cfg_attr(windows, path = "platform/windows/files.rs")]
mod files;
#[cfg_attr(unix, path = "platform/unix/process.rs")]
#[cfg_attr(windows, path = "platform/windows/process.rs")]
mod process;

pub(crate) use files::{copy_access, is_same_file, link_count, revision};
pub use process::forbid_dumps;
pub(crate) use process::{
    BROWSER, hand_over, hide_memory, is_terminating, on_termination, run_in_foreground,
};
pub(crate) use strongroom_credentials::platform::{
    cache_folder, command, create_private_folder, split_command_line,
};
