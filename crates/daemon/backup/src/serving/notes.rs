//! What a serving standby remembers across a restart, after which the target may be unreachable.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_store::{read_file, remove_file, replace_file};

const FILE: &str = "standby-notes";
const BYTES_MAX: u64 = 64 << 10;

#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(super) struct Notes {
    /// The history that the standby has last found live, and chosen or begun by a promotion.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub(super) checked: Option<[u8; 8]>,
    /// The digest of a journal file.
    #[cbor(n(1), with = "minicbor::bytes")]
    file: [u8; 32],
    /// The age that it has reached.
    #[n(2)]
    seconds: u64,
    /// How far the main site's clock is ahead, in seconds.
    #[n(3)]
    pub(super) lead_seconds: u64,
    /// Why the standby does not serve, and the next step.
    #[n(4)]
    pub(super) obstacle: Option<(String, String)>,
}

impl Notes {
    /// Without notes, only a whole look at the target shows that the standby has no obstacle.
    pub(super) fn read(data: &Path) -> Self {
        let bytes = read_file(&data.join(FILE), BYTES_MAX).ok().flatten();
        let notes = bytes.and_then(|bytes| minicbor::decode(&bytes).ok());
        notes.unwrap_or_default()
    }

    pub(super) fn write(&self, data: &Path) -> io::Result<()> {
        let bytes = minicbor::to_vec(self).map_err(|_| ErrorKind::InvalidData)?;
        replace_file(data, FILE, &bytes)
    }

    pub(super) fn remove(data: &Path) -> io::Result<()> {
        remove_file(data, FILE)
    }

    /// Returns the age that the journal file with `digest` is known to have reached.
    pub(super) fn age_of(&self, digest: &[u8; 32]) -> Duration {
        match self.file == *digest {
            true => Duration::from_secs(self.seconds),
            false => Duration::ZERO,
        }
    }

    pub(super) fn set_age(&mut self, digest: [u8; 32], age: Duration) {
        (self.file, self.seconds) = (digest, age.as_secs());
    }
}

#[cfg(test)]
mod tests {
    use strongroom_base::hex;

    use super::*;

    #[test]
    fn notes_have_fixed_bytes_and_their_loss_leaves_no_history_checked() {
        let data = tempfile::tempdir().unwrap();
        let mut notes = Notes::read(data.path());
        assert_eq!(notes.checked, None);
        (notes.checked, notes.lead_seconds) = (Some([1; 8]), 5);
        notes.set_age([9; 32], Duration::from_secs(7));
        notes.obstacle = Some(("a".into(), "b".into()));
        notes.write(data.path()).unwrap();
        let bytes = std::fs::read(data.path().join(FILE)).unwrap();
        assert_eq!(
            hex::encode(&bytes),
            format!(
                "8548{}5820{}07058261616162",
                "01".repeat(8),
                "09".repeat(32)
            )
        );
        assert_eq!(Notes::read(data.path()), notes);

        std::fs::write(data.path().join(FILE), b"x").unwrap();
        assert_eq!(Notes::read(data.path()).checked, None);
    }
}
