//! The certificates of one CA in memory, ordered by expiry. The store cannot order them, because
//! its keys are hashes.

use std::collections::{BTreeMap, HashMap};
use std::fmt;

use strongroom_base::UnixMillis;
use strongroom_core::failure::Failure;
use strongroom_core::storage::repository::Repository;
use strongroom_core::storage::repository::views::{Changed, Current, View};
use strongroom_core::storage::scan::Listed;
use strongroom_core::unsealed::Core;
use strongroom_pki::{Serial, Summary};
use strongroom_store::Cursor;

use crate::acm_pca::queries::{CertificateQueries, INVENTORY_GROUP};
use crate::acm_pca::records::{CertificateRecord, RevocationRecord};

/// The index of one CA. The account's storage quota limits its size.
#[derive(Default)]
pub(super) struct Index {
    pub(super) entries: BTreeMap<Position, Entry>,
    expiries: HashMap<[u8; 16], UnixMillis>,
}

/// The place of a certificate in the index.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Position {
    pub(super) expires: UnixMillis,
    pub(super) serial: [u8; 16],
}

/// The fields that a search compares.
pub(super) struct Entry {
    /// The subject, its escaped values and the alternative names, one on each line, in lowercase.
    pub(super) names: Box<str>,
    pub(super) is_revoked: bool,
}

impl Index {
    /// Returns the index of the CA with this id. The first call on a node builds it.
    pub(super) async fn current(core: &Core, authority: &str) -> Result<Current<Self>, Failure> {
        core.records.view::<Self>(&authority.to_owned()).await
    }
}

impl View for Index {
    type Scope = String;
    type Id = [u8; 16];
    type Record = (Position, Entry);

    fn locate(changed: Changed<'_>) -> Option<(String, [u8; 16])> {
        let Changed::Member(group, serial) = changed else {
            return None;
        };
        let authority = group.strip_prefix(INVENTORY_GROUP)?;
        Some((authority.to_owned(), serial.try_into().ok()?))
    }

    fn list(
        records: &Repository,
        authority: &Self::Scope,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Self::Record>, Failure> {
        let page =
            records.list_keyed::<CertificateRecord>(&[authority.as_bytes()], after, limit)?;
        let entries = page.records.iter().map(|it| entry(records, &it.record));
        Ok(Listed {
            records: entries.collect::<Result<_, _>>()?,
            next: page.next,
        })
    }

    fn read(
        records: &Repository,
        authority: &Self::Scope,
        serial: &Self::Id,
    ) -> Result<Option<Self::Record>, Failure> {
        read(records, authority, *serial)
    }

    fn insert(&mut self, (position, entry): Self::Record) {
        self.expiries.insert(position.serial, position.expires);
        self.entries.insert(position, entry);
    }

    fn remove(&mut self, serial: &Self::Id) {
        if let Some((serial, expires)) = self.expiries.remove_entry(serial) {
            self.entries.remove(&Position { expires, serial });
        }
    }
}

impl Position {
    /// Returns a position that follows every certificate that expires at `millis`.
    pub(super) fn last_at(millis: i64) -> Self {
        Self {
            expires: UnixMillis(millis),
            serial: [u8::MAX; 16],
        }
    }

    /// Reverses [`fmt::Display`].
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (millis, serial) = text.split_once(' ')?;
        Some(Self {
            expires: UnixMillis(millis.parse().ok()?),
            serial: Serial::parse(serial)?.0,
        })
    }
}

impl fmt::Display for Position {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} {}", self.expires.0, Serial(self.serial))
    }
}

/// Reads the entry of one certificate from the store.
pub(super) fn read(
    records: &Repository,
    authority: &str,
    serial: [u8; 16],
) -> Result<Option<(Position, Entry)>, Failure> {
    let certificate = records.certificate(authority, Serial(serial))?;
    certificate.map(|it| entry(records, &it)).transpose()
}

pub(super) fn revocation(
    records: &Repository,
    certificate: &CertificateRecord,
) -> Result<Option<RevocationRecord>, Failure> {
    let name = [certificate.authority.as_bytes(), &certificate.serial];
    let stored = records.keyed::<RevocationRecord>(&name)?;
    Ok(stored.map(|stored| stored.record))
}

fn entry(
    records: &Repository,
    certificate: &CertificateRecord,
) -> Result<(Position, Entry), Failure> {
    let Summary {
        subject,
        subject_values,
        mut names,
        ..
    } = Summary::of_certificate(&certificate.der)?;
    // RFC 4514 escapes a comma, and writes a BMPString in hexadecimal.
    let values = subject_values.into_iter();
    names.extend(values.filter(|value| !subject.contains(value.as_str())));
    names.push(subject);
    let position = Position {
        expires: certificate.expires.into(),
        serial: certificate.serial,
    };
    let entry = Entry {
        names: names.join("\n").to_lowercase().into(),
        is_revoked: revocation(records, certificate)?.is_some(),
    };
    Ok((position, entry))
}
