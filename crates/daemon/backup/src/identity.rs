//! Recognizes a copied data folder by what copying does not preserve (docs/design/takeover.md).

use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use minicbor::{Decode, Encode};
use strongroom_core::domain::SEAL_FILE;
use strongroom_core::unsealed::Machine;
use strongroom_crypto::digest::sha256;
use strongroom_store::{read_file, replace_file};

use crate::journal::numbering;

const FILE: &str = "identity";
const FILE_BYTES_MAX: u64 = 16 << 10;

/// How a data folder relates to the one that last wrote its history, the closest first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(index_only)]
pub(crate) enum Provenance {
    /// It is that folder, whose lock excludes another server.
    #[default]
    #[n(0)]
    Same,
    /// It is that folder after a reboot, a clone of its disk, or a copy in its place.
    #[n(1)]
    Rebooted,
    /// It is another folder, or on another machine.
    #[n(2)]
    Moved,
    /// It is another folder, and that one still exists.
    #[n(3)]
    Copied,
}

#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
struct Identity {
    #[cbor(n(0), with = "minicbor::bytes")]
    path: Vec<u8>,
    #[n(1)]
    device: u64,
    #[n(2)]
    inode: u64,
    #[n(3)]
    birth: Option<Duration>,
    #[cbor(n(4), with = "minicbor::bytes")]
    machine_id: Option<Vec<u8>>,
    #[cbor(n(5), with = "minicbor::bytes")]
    boot_id: Option<Vec<u8>>,
    /// Kept until the server has acted on it, so that a restart hides nothing.
    #[n(6)]
    pending: Provenance,
}

impl Identity {
    fn of(data: &Path, machine: &Machine) -> io::Result<Self> {
        let found = data.metadata()?;
        let birth = found.created().ok();
        Ok(Self {
            path: data.canonicalize()?.into_os_string().into_vec(),
            device: found.dev(),
            inode: found.ino(),
            birth: birth.and_then(|time| time.duration_since(UNIX_EPOCH).ok()),
            machine_id: machine.id.clone().filter(|id| !id.is_empty()),
            boot_id: machine.boot_id.clone(),
            pending: Provenance::Same,
        })
    }

    fn read(data: &Path) -> Option<Self> {
        minicbor::decode(&read_file(&data.join(FILE), FILE_BYTES_MAX).ok()??).ok()
    }

    /// Device numbers change with a reboot, and not every system has the other values.
    fn may_be(&self, other: &Self) -> bool {
        fn agree<T: PartialEq>(one: Option<T>, other: Option<T>) -> bool {
            one.zip(other).is_none_or(|(one, other)| one == other)
        }
        self.inode == other.inode
            && agree(self.birth, other.birth)
            && agree(self.machine_id.as_ref(), other.machine_id.as_ref())
    }

    /// `at_former_path` is the data folder that is now where `noted` was.
    fn relate(&self, noted: &Self, at_former_path: Option<&Self>) -> Provenance {
        let is_original = |other: &Self| {
            other.may_be(noted) && (other.device, other.inode) != (self.device, self.inode)
        };
        let is_in_place = self.machine_id.is_some()
            && (&self.machine_id, &self.path) == (&noted.machine_id, &noted.path);
        let is_same_boot = self.boot_id.is_some() && self.boot_id == noted.boot_id;
        noted
            .pending
            .max(if at_former_path.is_some_and(is_original) {
                Provenance::Copied
            } else if self.may_be(noted) && is_same_boot && self.device == noted.device {
                Provenance::Same
            } else if self.may_be(noted) || is_in_place {
                Provenance::Rebooted
            } else {
                Provenance::Moved
            })
    }
}

/// Compares the folder `data` with its note.
pub(crate) fn examine(data: &Path, machine: &Machine) -> Provenance {
    let (Ok(own), Some(noted)) = (Identity::of(data, machine), Identity::read(data)) else {
        // An older folder has no note. A file that was born after its last change is a copy.
        let found = data.join(numbering::FILE).metadata();
        return match found.and_then(|found| Ok(found.created()? > found.modified()?)) {
            Ok(true) => Provenance::Moved,
            _ => Provenance::Rebooted,
        };
    };
    let former = Path::new(OsStr::from_bytes(&noted.path));
    let original = Identity::of(former, machine).ok();
    // Only its owner can look into a data folder, so another user's copy must assume that it is in use.
    let original = original.filter(|_| former.join(SEAL_FILE).try_exists().unwrap_or(true));
    own.relate(&noted, original.as_ref())
}

/// Returns a digest of the machine and the path of `data`, which outlast a revert or restore in place.
pub(crate) fn home(data: &Path, machine: &Machine) -> Option<u64> {
    let own = Identity::of(data, machine).ok()?;
    // Containers share their paths, and have no ID.
    let machine = own
        .machine_id
        .or_else(|| minicbor::to_vec((own.inode, own.birth)).ok())?;
    sha256(&[&machine, &own.path])
        .first_chunk()
        .copied()
        .map(u64::from_be_bytes)
}

/// Notes the present identity of the folder `data`.
pub(crate) fn note(data: &Path, machine: &Machine, pending: Provenance) -> io::Result<()> {
    let identity = Identity {
        pending,
        ..Identity::of(data, machine)?
    };
    if Identity::read(data).as_ref() == Some(&identity) {
        return Ok(());
    }
    let bytes = minicbor::to_vec(identity).map_err(|_| io::ErrorKind::InvalidData)?;
    replace_file(data, FILE, &bytes)
}

#[cfg(test)]
mod tests {
    use strongroom_base::hex;

    use super::Provenance::*;
    use super::*;

    fn noted() -> Identity {
        Identity {
            path: b"/d".to_vec(),
            device: 1,
            inode: 2,
            birth: Some(Duration::from_secs(3)),
            machine_id: Some(vec![4]),
            boot_id: Some(vec![5]),
            pending: Same,
        }
    }

    #[test]
    fn a_folder_is_recognized_by_what_a_copy_loses() {
        type Change = fn(&mut Identity);
        // Without and with a folder that matches the note at the former path.
        let cases: [(Change, _); 11] = [
            (|_| {}, [Same, Same]),
            (|own| own.path.clear(), [Same, Same]),
            (
                |own| (own.birth, own.machine_id) = (None, None),
                [Same, Same],
            ),
            (|own| own.boot_id = Some(vec![6]), [Rebooted, Rebooted]),
            (|own| own.boot_id = None, [Rebooted, Rebooted]),
            (|own| own.device = 6, [Rebooted, Copied]),
            (|own| own.inode = 6, [Rebooted, Copied]),
            (
                |own| (own.inode, own.path) = (6, Vec::new()),
                [Moved, Copied],
            ),
            (
                |own| (own.inode, own.machine_id) = (6, None),
                [Moved, Copied],
            ),
            (
                |own| (own.birth, own.path) = (Some(Duration::ZERO), Vec::new()),
                [Moved, Moved],
            ),
            (|own| own.machine_id = Some(vec![6]), [Moved, Moved]),
        ];
        for (change, expected) in cases {
            let mut own = noted();
            change(&mut own);
            let found = [None, Some(&noted())].map(|former| own.relate(&noted(), former));
            assert_eq!(found, expected, "{own:?}");
        }
    }

    #[test]
    fn a_restart_does_not_hide_a_move() {
        let (folder, machine) = (tempfile::tempdir().unwrap(), Machine::default());
        note(folder.path(), &machine, Moved).unwrap();
        assert_eq!(examine(folder.path(), &machine), Moved);
    }

    #[test]
    fn an_original_counts_unless_it_is_known_to_be_emptied() {
        let ([original, copy], machine) = (
            [(); 2].map(|()| tempfile::tempdir().unwrap()),
            Machine::default(),
        );
        note(original.path(), &machine, Same).unwrap();
        std::fs::copy(original.path().join(FILE), copy.path().join(FILE)).unwrap();
        assert_eq!(examine(copy.path(), &machine), Moved);
        // A loop of links makes the look-up fail for root too.
        std::os::unix::fs::symlink(SEAL_FILE, original.path().join(SEAL_FILE)).unwrap();
        assert_eq!(examine(copy.path(), &machine), Copied);
    }

    #[test]
    fn without_a_note_the_times_of_a_file_reveal_a_copy() {
        let (folder, machine) = (tempfile::tempdir().unwrap(), Machine::default());
        let file = std::fs::File::create(folder.path().join(numbering::FILE)).unwrap();
        assert_eq!(examine(folder.path(), &machine), Rebooted);
        file.set_modified(UNIX_EPOCH).unwrap();
        let has_birth_time = file.metadata().unwrap().created().is_ok();
        assert_eq!(examine(folder.path(), &machine) == Moved, has_birth_time);
    }

    #[test]
    fn the_note_has_fixed_bytes() {
        let bytes = minicbor::to_vec(noted()).unwrap();
        assert_eq!(hex::encode(&bytes), "87422f6401028203004104410500");
    }
}
