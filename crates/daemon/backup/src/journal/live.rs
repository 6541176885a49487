//! The target's record of which history is live (docs/design/takeover.md). Everything here blocks.

use std::io::{Read, Write};

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};
use rustix::io::Errno;
use strongroom_base::UnixMillis;
use strongroom_crypto::digest::sha256;
use strongroom_store::SealedStore;
use tempfile::spooled_tempfile;

use super::archive::Archive;
use super::fault::{Fault, Flaw};
use super::numbering;
use crate::link::Link;
use crate::schedule::unreadable::Obstacle;

const TITLE: &[u8] = b"strongroom-live 1\n";
const FILE_BYTES_MAX: u32 = 1 << 20;

/// The roles of a domain's histories. Zeros stand for the first one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct LiveRecord {
    #[n(0)]
    pub(crate) live: [u8; 8],
    /// Those that began beside a running original, or that an operator has discarded.
    #[n(1)]
    pub(crate) copies: Vec<[u8; 8]>,
    /// One that the live history has replaced, and whose server has run since.
    #[n(2)]
    pub(crate) contested_by: Option<[u8; 8]>,
    /// The histories that have left for another target.
    #[n(3)]
    pub(crate) moves: Vec<Move>,
}

/// A change of target.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Move {
    #[n(0)]
    pub(crate) history: [u8; 8],
    /// Its last file in this target.
    #[n(1)]
    pub(crate) last: u64,
    #[n(2)]
    pub(crate) target: String,
    /// Whether the entry is not from the history's own writer. It must not stop that, so only
    /// restores and standbys heed it.
    #[n(3)]
    pub(crate) may_be_copy: bool,
}

impl LiveRecord {
    /// Returns the record in force for the domain of `archive`. Only `keys` can authenticate it.
    pub(crate) fn read(
        archive: &Archive,
        keys: Option<&SealedStore>,
    ) -> Result<Option<Self>, Fault> {
        let folder = archive.beside("live");
        let listing = folder
            .numbers(1)
            .map_err(|fault| of_listing(&folder, fault));
        let Some(number) = listing?.pop() else {
            return Ok(None);
        };
        let mut bytes = Vec::new();
        let mut source = folder.open(number)?.take(FILE_BYTES_MAX.into());
        source.read_to_end(&mut bytes).map_err(Fault::of_read)?;
        let record = Self::parse(&bytes, number, keys);
        record
            .map(Some)
            .ok_or_else(|| folder.flawed(number, Flaw::Damaged))
    }

    /// As [`Self::read`], but a bad file counts as no record, so that it keeps nobody from a journal.
    pub(crate) fn read_if_sound(
        archive: &Archive,
        keys: Option<&SealedStore>,
    ) -> Result<Option<Self>, Fault> {
        match Self::read(archive, keys) {
            Err(fault) if fault.is_of_one_file() => Ok(None),
            read => read,
        }
    }

    /// Returns whether the writer of the file `link` was killed before it could make its history live.
    pub(crate) fn is_awaited_by(&self, link: &Link) -> bool {
        link.number == 1
            && link.home.is_some()
            && link
                .history
                .is_some_and(|id| id > self.live && !self.copies.contains(&id))
    }

    /// Puts it in force. If two servers do so at once, the loser enters itself again at its next check.
    pub(crate) fn write(
        &self,
        archive: &Archive,
        keys: &SealedStore,
        now: UnixMillis,
    ) -> Result<(), Fault> {
        let folder = archive.beside("live");
        folder.prepare()?;
        // A copy of the target may have records that the target has lost.
        let last = folder.numbers(1)?.pop().unwrap_or(0);
        let number = numbering::by_clock(now).max(last + 1);
        let body = minicbor::to_vec(self).map_err(Fault::local)?;
        let digest = sha256(&[TITLE, &number.to_be_bytes(), &body]);
        let proof = keys.seal_value(&[TITLE, &digest].concat(), &[]);
        let parts = [body, digest.to_vec(), proof].map(ByteVec::from);
        let parts = minicbor::to_vec(parts).map_err(Fault::local)?;
        let mut content = spooled_tempfile(FILE_BYTES_MAX as usize);
        content
            .write_all(&[TITLE, &parts].concat())
            .map_err(Fault::local)?;
        folder.create(number, content)
    }

    fn parse(bytes: &[u8], number: u64, keys: Option<&SealedStore>) -> Option<Self> {
        let [body, stated, proof]: [ByteVec; 3] =
            minicbor::decode(bytes.strip_prefix(TITLE)?).ok()?;
        let digest = sha256(&[TITLE, &number.to_be_bytes(), &body]);
        if let Some(keys) = keys {
            keys.open_value(&[TITLE, &digest].concat(), &proof)?;
        }
        minicbor::decode(&body).ok().filter(|_| *stated == digest)
    }
}

/// If only the `folder` of the records cannot be listed, as with a wrong owner, the record is unreadable.
fn of_listing(folder: &Archive, fault: Fault) -> Fault {
    let errno = match &fault {
        Fault::Target(error) => Errno::from_io_error(error),
        _ => None,
    };
    match errno.filter(|errno| matches!(*errno, Errno::ACCESS | Errno::LOOP)) {
        Some(errno) if folder.others().is_ok() => Fault::File(
            folder.name.clone(),
            Flaw::Unreadable(Obstacle::System(errno)),
        ),
        _ => fault,
    }
}

/// Returns the later histories that have a journal or a backup and are no copies, the oldest first.
pub(crate) fn successors(archive: &Archive) -> Result<Vec<Archive>, Fault> {
    let record = LiveRecord::read_if_sound(archive, None)?.unwrap_or_default();
    let mut successors = Vec::new();
    for other in archive.others().map_err(Fault::Target)? {
        let id = other.id();
        if id > archive.id()
            && !record.copies.contains(&id)
            && (id == record.live || other.has_files().map_err(Fault::Target)?)
        {
            successors.push(other);
        }
    }
    Ok(successors)
}

#[cfg(test)]
mod tests {
    use strongroom_base::hex;

    use super::*;

    #[test]
    fn a_record_has_fixed_bytes_and_is_bound_to_its_number() {
        let body =
            hex::decode("8488010101010101010181880202020202020202880000000000000000818488000000000000000007622f62f5")
                .unwrap();
        let digest = sha256(&[b"strongroom-live 1\n\0\0\0\0\0\0\0\x09", &body]);
        let file = [
            TITLE,
            &[0x83, 0x58, 45],
            &body,
            &[0x58, 32],
            &digest,
            &[0x40],
        ]
        .concat();
        let record = LiveRecord {
            live: [1; 8],
            copies: vec![[2; 8]],
            contested_by: Some([0; 8]),
            moves: vec![Move {
                history: [0; 8],
                last: 7,
                target: "/b".to_owned(),
                may_be_copy: true,
            }],
        };
        assert_eq!(LiveRecord::parse(&file, 9, None), Some(record));
        assert_eq!(LiveRecord::parse(&file, 10, None), None);
    }
}
