//! Reads input files, and replaces output files atomically.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::answer::Refused;

/// The maximum size of a file that is read into memory.
const BYTES_MAX: u64 = 256 << 20;
/// RFC 7468 §2: how long lines are.
const LINE_LENGTH: usize = 64;
/// The mode of new files, before the umask applies.
const USUAL: u32 = 0o666;

/// Input data, given as an argument or a file.
#[derive(clap::Args)]
#[group(required = true, multiple = false)]
pub(super) struct Data {
    /// The data, in base64
    #[arg(long)]
    data: Option<String>,
    /// A file that contains the data
    #[arg(long, value_name = "FILE")]
    data_path: Option<PathBuf>,
}

impl Data {
    pub(super) fn read(&self) -> Result<Vec<u8>, Refused> {
        given(self.data.as_deref(), self.data_path.as_deref())
    }
}

/// Decodes the base64 `text`, or else reads the file at `path`.
pub(super) fn given(text: Option<&str>, path: Option<&Path>) -> Result<Vec<u8>, Refused> {
    match (text, path) {
        (Some(text), _) => crate::input::standard_base64(text).ok_or_else(not_base64),
        (None, Some(path)) => read(path),
        (None, None) => Ok(Vec::new()),
    }
}

fn not_base64() -> Refused {
    Refused::new("The data is not valid base64")
}

/// Reads a whole file.
pub(super) fn read(path: &Path) -> Result<Vec<u8>, Refused> {
    let mut content = Vec::new();
    let read = File::open(path).and_then(|file| file.take(BYTES_MAX + 1).read_to_end(&mut content));
    read.map_err(|error| fault(path, &error))?;
    match u64::try_from(content.len()) {
        Ok(length) if length <= BYTES_MAX => Ok(content),
        _ => Err(Refused::new(format!(
            "{}: the file is larger than {} MiB",
            path.display(),
            BYTES_MAX >> 20
        ))),
    }
}

/// Creates or atomically replaces the file at `path`.
pub(super) fn write(path: &Path, content: &[u8]) -> Result<(), Refused> {
    make(path, |file| {
        file.write_all(content).map_err(|error| fault(path, &error))
    })
}

/// Like [`write`], with the content that `fill` writes. If `fill` fails, a regular file is left
/// unchanged.
pub(super) fn make(
    path: &Path,
    fill: impl FnOnce(&mut File) -> Result<(), Refused>,
) -> Result<(), Refused> {
    let fault = |error: std::io::Error| fault(path, &error);
    if fs::metadata(path).is_ok_and(|found| !found.is_file()) {
        // A pipe or a device cannot be replaced.
        let mut file = OpenOptions::new().write(true).open(path).map_err(fault)?;
        return fill(&mut file);
    }
    let mut file = tempfile::Builder::new()
        .permissions(Permissions::from_mode(USUAL))
        .tempfile_in(folder_of(path))
        .map_err(fault)?;
    fill(file.as_file_mut())?;
    file.persist(path).map_err(|error| fault(error.error))?;
    Ok(())
}

/// Returns the folder that contains `path`.
pub(super) fn folder_of(path: &Path) -> &Path {
    let folder = path
        .parent()
        .filter(|folder| !folder.as_os_str().is_empty());
    folder.unwrap_or(Path::new("."))
}

pub(super) fn fault(path: &Path, error: &std::io::Error) -> Refused {
    Refused::new(format!("{}: {error}", path.display()))
}

/// RFC 7468 §3.
pub(super) fn pem(label: &str, der: &[u8]) -> String {
    let base64 = STANDARD.encode(der);
    let mut text = format!("-----BEGIN {label}-----\n");
    for line in base64.as_bytes().chunks(LINE_LENGTH) {
        text.push_str(&String::from_utf8_lossy(line));
        text.push('\n');
    }
    text.push_str(&format!("-----END {label}-----\n"));
    text
}

#[cfg(test)]
mod tests {
    use super::pem;

    #[test]
    fn lines_of_pem_have_64_characters() {
        let text = pem("X", &[0; 49]);
        let lines: Vec<_> = text.lines().map(str::len).collect();
        assert_eq!(lines, [17, 64, 4, 15]);
    }
}
