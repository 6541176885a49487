//! The files that hold a key store's SigV4 credentials and its crypto user's password. Errors never
//! quote their content.

use std::fs::File;
use std::path::Path;
use std::time::SystemTime;

use strongroom_base::{FileFault, Secret, input, saved};
use strongroom_key_protocol::application::{
    PASSWORD_LENGTH_MAX, PASSWORD_LENGTH_MIN_IN_DEVELOPMENT,
};
use strongroom_xks::{is_access_key_id, is_secret_access_key};

const FILE_BYTES_MAX: u64 = 4096;

/// A SigV4 credential that KMS may sign with.
pub(super) struct Credential {
    pub access_key_id: String,
    pub secret_access_key: Secret<String>,
}

/// The password of a crypto user, as its file had it at one time.
pub(super) struct Password {
    pub text: Secret<String>,
    modified: Option<SystemTime>,
}

impl Credential {
    /// Reads one credential from each line that is neither blank nor a `#` comment. A file without
    /// any is valid, and revokes all.
    pub(super) fn read_all(path: &Path) -> Result<Vec<Self>, FileFault> {
        let (text, _) = read(path, "the file named by credentials_file of the XKS proxy")?;
        let credentials = Self::parse_all(text.expose());
        credentials.map_err(|(line, reason)| FileFault::new(path, reason).at_line(line))
    }

    /// An error has the line number and the reason.
    fn parse_all(text: &str) -> Result<Vec<Self>, (usize, &'static str)> {
        let mut all: Vec<Self> = Vec::new();
        for (number, line) in (1..).zip(text.lines().map(input::trim)) {
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let next = Self::parse(line).map_err(|reason| (number, reason))?;
            if all
                .iter()
                .any(|one| one.access_key_id == next.access_key_id)
            {
                return Err((number, "an earlier line has the same access key ID"));
            }
            all.push(next);
        }
        Ok(all)
    }

    fn parse(line: &str) -> Result<Self, &'static str> {
        let parts = line.split_once(':');
        let (id, secret) = parts.ok_or("a line must be ACCESS_KEY_ID:SECRET_ACCESS_KEY")?;
        let (id, secret) = (input::trim(id), input::trim(secret));
        if !is_access_key_id(id) {
            return Err("an access key ID must have 20 to 30 characters from A-Z and 2-7");
        }
        if !is_secret_access_key(secret) {
            return Err("a secret access key must have 43 to 64 Base64 characters");
        }
        Ok(Self {
            access_key_id: id.to_owned(),
            secret_access_key: Secret::new(secret.to_owned()),
        })
    }
}

impl Password {
    /// Reads the only line of the file at `path`. Spaces are part of the password.
    pub(super) fn read(path: &Path) -> Result<Self, FileFault> {
        let (text, modified) = read(path, "the file named by password_file of the XKS proxy")?;
        let line = text.expose().trim_end_matches(['\r', '\n']);
        let lengths = PASSWORD_LENGTH_MIN_IN_DEVELOPMENT..=PASSWORD_LENGTH_MAX;
        if !lengths.contains(&line.len()) || line.contains(['\r', '\n']) {
            let reason = "it must have one line, with the crypto user's password and nothing else";
            return Err(FileFault::new(path, reason));
        }
        Ok(Self {
            text: Secret::new(line.to_owned()),
            modified,
        })
    }

    /// Whether the file was neither changed nor touched between the two reads.
    pub(super) fn is_same_as(&self, other: &Self) -> bool {
        self.modified == other.modified && self.text.matches(other.text.expose().as_bytes())
    }
}

/// Returns the text and modification time of a file. If it cannot be opened, the error names
/// `setting`, because the path might be the secret itself.
fn read(
    path: &Path,
    setting: &'static str,
) -> Result<(Secret<String>, Option<SystemTime>), FileFault> {
    let file = File::open(path).map_err(|error| FileFault::unopened(setting, path, &error))?;
    let modified = file.metadata().and_then(|metadata| metadata.modified());
    let text = saved::read_text(file, FILE_BYTES_MAX);
    let text = text.map_err(|error| FileFault::unreadable(path, &error))?;
    Ok((text, modified.ok()))
}

#[cfg(test)]
mod tests;
