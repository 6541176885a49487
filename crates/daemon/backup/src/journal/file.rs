//! Reads one journal file.

use std::fs;
use std::io::{self, BufReader, Read};
use std::path::Path;

use minicbor::{Decode, Encode};
use strongroom_core::domain::{SEAL_BYTES_MAX, SEAL_FILE};
use strongroom_core::unsealed::deletion_grace;
use strongroom_service_cloudhsm::hsm_hosting::roster;
use strongroom_store::{BackupFault, BackupReader, Row, SealedStore, read_file, replace_file};

use crate::journal::replayed::Replayed;
use crate::link::Link;
use crate::making::{NotMade, read_optional};
use crate::{Summary, domain_of};

/// The last part of a journal file.
pub(crate) const PROOF_PART: &str = "journal-proof";
/// Larger files pass through the data folder's disk instead of memory.
pub(crate) const MEMORY_BYTES_MAX: usize = 4 << 20;

/// The files of a data folder that every journal file repeats, with their limits. The seal is first.
const SIDE_FILES: [(&str, u64); 3] = [
    (SEAL_FILE, SEAL_BYTES_MAX),
    (roster::FILE, roster::BYTES_MAX),
    (deletion_grace::FILE, deletion_grace::BYTES_MAX),
];

/// The content of each of [`SIDE_FILES`] that exists.
#[derive(Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct SideFiles(#[n(0)] [Option<Vec<u8>>; 3]);

impl SideFiles {
    pub(crate) fn read(data: &Path) -> Result<Self, NotMade> {
        let [seal, roster, grace] =
            SIDE_FILES.map(|(name, limit)| read_optional(data.join(name), limit));
        Ok(Self([Some(seal?.ok_or(NotMade::NoSeal)?), roster?, grace?]))
    }

    /// Makes the files in the folder `data` equal to these.
    pub(crate) fn write(&self, data: &Path) -> io::Result<()> {
        for ((name, limit), content) in SIDE_FILES.into_iter().zip(&self.0) {
            match content {
                _ if read_file(&data.join(name), limit)? == *content => {}
                Some(content) => replace_file(data, name, content)?,
                None => fs::remove_file(data.join(name))?,
            }
        }
        Ok(())
    }

    pub(crate) fn parts(&self) -> impl Iterator<Item = (&str, &[u8])> {
        let files = SIDE_FILES.into_iter().zip(&self.0);
        files.filter_map(|((name, _), content)| Some((name, content.as_deref()?)))
    }

    pub(crate) fn domain(&self) -> Option<[u8; 16]> {
        domain_of(self.seal()?)
    }

    pub(crate) fn seal(&self) -> Option<&[u8]> {
        self.0.first()?.as_deref()
    }
}

/// A journal file without its rows.
#[derive(Clone)]
pub(crate) struct JournalFile {
    pub(crate) summary: Summary,
    /// The number of commits in the writer's store.
    pub(crate) sequence: u64,
    pub(crate) link: Link,
    pub(crate) side_files: SideFiles,
    pub(crate) id: Replayed,
}

impl JournalFile {
    /// Reads `source` to its end, and checks all that needs no key.
    pub(crate) fn read(source: impl Read) -> Result<Self, BackupFault> {
        Self::read_with_rows(source, &mut |_| {})
    }

    /// As [`Self::read`], and gives each row to `take`.
    pub(crate) fn read_with_rows(
        source: impl Read,
        take: &mut dyn FnMut(Row<'_>),
    ) -> Result<Self, BackupFault> {
        let malformed = || BackupFault::NotABackup;
        let mut reader = BackupReader::open(BufReader::new(source))?;
        let summary = Summary::of(reader.head()).ok_or_else(malformed)?;
        let link = Link::read(&mut reader)?.ok_or_else(malformed)?;
        reader.changes(|row| {
            take(row);
            Ok::<_, BackupFault>(())
        })?;
        let (mut side_files, mut digest) = (SideFiles::default(), [0; 32]);
        let proof = loop {
            let part = reader.file()?.ok_or_else(malformed)?;
            if part.name == PROOF_PART {
                break part.content;
            }
            let mut places = SIDE_FILES.iter().zip(&mut side_files.0);
            let (_, place) = places
                .find(|((name, _), _)| *name == part.name)
                .ok_or_else(malformed)?;
            (*place, digest) = (Some(part.content), reader.digest());
        };
        if reader.file()?.is_some() || side_files.domain() != Some(summary.domain) {
            return Err(malformed());
        }
        Ok(Self {
            id: Replayed {
                history: link.history,
                number: link.number,
                time: summary.made.into(),
                digest,
                proof,
                progress: Some(link.progress(reader.head().store.sequence)),
                link: Some(link.clone()),
            },
            sequence: reader.head().store.sequence,
            summary,
            link,
            side_files,
        })
    }

    pub(crate) fn root(&self) -> &[u8; 32] {
        &self.summary.position.root
    }

    pub(crate) fn is_authentic(&self, keys: &SealedStore) -> bool {
        self.id.verify(keys, self.root()).is_some()
    }
}

/// Reads only the beginning of a backup or journal file.
pub(crate) fn peek(source: impl Read) -> Result<(Summary, Option<Link>), BackupFault> {
    let mut reader = BackupReader::open(source)?;
    let summary = Summary::of(reader.head()).ok_or(BackupFault::NotABackup)?;
    Ok((summary, Link::read(&mut reader)?))
}
