//! The CA certificates that the image trusts for outgoing HTTPS connections.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use crate::Outcome;

/// The file that the Containerfile copies.
const BUNDLE: &str = "ca-certificates.crt";
/// In order of preference. The first is a folder with only Mozilla's roots; a system's bundle also
/// has the private authorities of the machine that builds the image.
const SOURCES: [&str; 3] = [
    "/usr/share/ca-certificates/mozilla",
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
];

/// Writes the bundle into `folder`, and prints its source.
pub(crate) fn write_bundle(folder: &Path) -> Outcome<()> {
    let mut sources = SOURCES.into_iter().map(Path::new);
    let source = sources.find(|source| source.exists());
    let source = source.ok_or("missing, install: ca-certificates")?;
    let bundle = folder.join(BUNDLE);
    let count = copy(source, &bundle).map_err(|error| format!("{}: {error}", source.display()))?;
    let (bundle, source) = (bundle.display(), source.display());
    println!("{bundle}: {count} certificates from {source}");
    Ok(())
}

/// Copies a file, or all files of a folder, to `bundle`. Returns the number of certificates.
fn copy(source: &Path, bundle: &Path) -> io::Result<usize> {
    let mut text = String::new();
    for file in files(source)? {
        text.push_str(fs::read_to_string(file)?.trim_end());
        text.push('\n');
    }
    let count = text.matches("-----BEGIN CERTIFICATE-----").count();
    if count == 0 {
        return Err(io::Error::other(
            "no certificates; reinstall ca-certificates",
        ));
    }
    fs::write(bundle, text)?;
    // The image's user does not own the file, so the builder's umask must not apply.
    fs::set_permissions(bundle, Permissions::from_mode(0o644))?;
    Ok(count)
}

fn files(source: &Path) -> io::Result<Vec<PathBuf>> {
    if !source.is_dir() {
        return Ok(vec![source.to_owned()]);
    }
    let mut files = Vec::new();
    for entry in fs::read_dir(source)? {
        files.push(entry?.path());
    }
    files.sort();
    Ok(files)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::{BUNDLE, copy};

    #[test]
    fn the_image_has_the_bundle_where_tls_clients_look() {
        let line = format!("\nCOPY {BUNDLE} /etc/ssl/certs/\n");
        assert!(include_str!("../../Containerfile").contains(&line));
    }

    #[test]
    fn certificates_are_joined_in_order_and_an_empty_source_is_refused() {
        let folder = std::env::temp_dir().join(format!("xtask-roots-{}", std::process::id()));
        let (source, bundle) = (folder.join("source"), folder.join(BUNDLE));
        fs::create_dir_all(&source).unwrap();
        assert!(copy(&source, &bundle).is_err());

        let pem = |body| format!("-----BEGIN CERTIFICATE-----\n{body}\n-----END CERTIFICATE-----");
        fs::write(source.join("b.crt"), pem("b") + "\n").unwrap();
        fs::write(source.join("a.crt"), pem("a")).unwrap();
        assert_eq!(copy(&source, &bundle).unwrap(), 2);
        let expected = format!("{}\n{}\n", pem("a"), pem("b"));
        assert_eq!(fs::read_to_string(&bundle).unwrap(), expected);
        assert_eq!(copy(&source.join("a.crt"), &bundle).unwrap(), 1);
        fs::remove_dir_all(folder).unwrap();
    }
}
