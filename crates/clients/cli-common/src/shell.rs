//! Text that people or scripts pass to a POSIX shell.

#[cfg(test)]
mod tests;

/// Returns `text` as one word in which a shell expands nothing.
pub fn quoted(text: &str) -> String {
    let is_plain = |letter: char| letter.is_alphanumeric() || "/._-+@%:,".contains(letter);
    match !text.is_empty() && text.chars().all(is_plain) {
        true => text.to_owned(),
        false => format!("'{}'", text.replace('\'', r"'\''")),
    }
}

/// Returns the command that loads `file` in the usual shell of this system.
pub fn load_command(file: &str) -> String {
    match cfg!(windows) {
        true => format!("strongroom env {file} | Invoke-Expression"),
        false => format!(". {file}"),
    }
}
