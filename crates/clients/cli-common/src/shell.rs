//! Text that people or scripts pass to a POSIX shell.

pub use strongroom_base::command::quoted;

/// Returns the command that loads `file` in the usual shell of this system.
pub fn load_command(file: &str) -> String {
    match cfg!(windows) {
        true => format!("strongroom env {file} | Invoke-Expression"),
        false => format!(". {file}"),
    }
}
