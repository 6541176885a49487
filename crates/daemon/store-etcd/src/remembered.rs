//! `etcd.members` in the data folder: the addresses of etcd, while they differ from the configured
//! ones. It applies only to the configuration under which it was written.

use std::path::Path;
use std::{fs, io};

use strongroom_store::{read_file, replace_file};

use crate::location::{Location, Member};

const FILE: &str = "etcd.members";
const TITLE: &str = "strongroom-etcd-members 1";
const FILE_BYTES_MAX: u64 = 64 * 1024;

/// The lines of the file are its title, the location, the cluster ID in hexadecimal, and one for
/// each address.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Remembered {
    pub configured: Location,
    pub cluster_id: u64,
    /// Never empty.
    pub addresses: Vec<Member>,
}

impl Remembered {
    /// Returns what `folder` remembers about `configured`. A damaged file is logged and ignored.
    pub(crate) fn read(folder: &Path, configured: &Location) -> Option<Self> {
        let path = folder.join(FILE);
        let read = read_file(&path, FILE_BYTES_MAX).transpose()?;
        let parsed = read.and_then(|bytes| {
            let parsed = Self::parse(&String::from_utf8_lossy(&bytes));
            parsed.ok_or_else(|| io::Error::other("it is damaged, or from a newer version"))
        });
        match parsed {
            Ok(remembered) => Some(remembered).filter(|one| one.configured == *configured),
            Err(error) => {
                let file = path.display();
                tracing::warn!(%file, %error, "using only the configured addresses of etcd");
                None
            }
        }
    }

    pub(crate) fn write(&self, folder: &Path) -> io::Result<()> {
        if self.addresses == self.configured.members {
            return forget_members(folder);
        }
        replace_file(folder, FILE, self.to_text().as_bytes())
    }

    fn parse(text: &str) -> Option<Self> {
        let mut lines = text.strip_suffix('\n')?.lines();
        lines.next().filter(|title| *title == TITLE)?;
        let configured = lines.next()?.parse().ok()?;
        let cluster_id = u64::from_str_radix(lines.next()?, 16).ok()?;
        let addresses: Vec<Member> = lines.map(Member::parse).collect::<Result<_, _>>().ok()?;
        (!addresses.is_empty()).then_some(Self {
            configured,
            cluster_id,
            addresses,
        })
    }

    fn to_text(&self) -> String {
        let addresses: Vec<String> = self.addresses.iter().map(Member::to_string).collect();
        let (configured, cluster_id) = (&self.configured, self.cluster_id);
        format!(
            "{TITLE}\n{configured}\n{cluster_id:x}\n{}\n",
            addresses.join("\n")
        )
    }
}

/// Removes what the data folder `folder` remembers of etcd's members.
///
/// # Errors
/// The file exists and cannot be removed.
pub fn forget_members(folder: &Path) -> io::Result<()> {
    match fs::remove_file(folder.join(FILE)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::Remembered;

    const TEXT: &str = "strongroom-etcd-members 1\netcd://a:1,b:1/keys\nff\nb:1\n[::1]:2\n";

    #[test]
    fn the_file_has_fixed_bytes_and_a_version() {
        let remembered = Remembered::parse(TEXT).unwrap();
        assert_eq!(
            (remembered.cluster_id, remembered.addresses.len()),
            (255, 2)
        );
        assert_eq!(remembered.to_text(), TEXT);
        for (part, damage) in [
            (" 1", " 2"),
            ("ff", "fg"),
            (":2\n", ":2"),
            ("b:1\n[::1]:2\n", ""),
        ] {
            assert_eq!(
                Remembered::parse(&TEXT.replace(part, damage)),
                None,
                "{part}"
            );
        }
    }
}
