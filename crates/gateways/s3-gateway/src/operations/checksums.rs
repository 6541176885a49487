//! Decrypts stored checksums, and writes checksums into responses.

use http::HeaderMap;
use strongroom_aws::s3::{Code, Error};

use crate::checksum::{Algorithm, Checksum, ChecksumType};
use crate::headers::insert_header;
use crate::object::{ContentKey, Index, Piece, open_bytes};
use crate::store::{StoreError, StoredObject, Upload};
use crate::xml::Xml;

/// Returns an object's checksum and its type, if it has one.
pub(super) fn object_checksum(
    stored: &StoredObject,
    key: &ContentKey,
    index: Option<&Index>,
) -> Result<Option<(Checksum, ChecksumType)>, StoreError> {
    if let Some(index) = index {
        let whole = index.checksum.clone();
        return Ok(whole.map(|whole| (whole.checksum, whole.kind)));
    }
    let checksum = open_checksum(key, &stored.attributes.checksum)?;
    Ok(checksum.map(|checksum| (checksum, ChecksumType::FullObject)))
}

/// Decrypts a sealed checksum. An empty value means that there is none.
pub(super) fn open_checksum(
    key: &ContentKey,
    sealed: &[u8],
) -> Result<Option<Checksum>, StoreError> {
    Ok(open_checksums(key, sealed)?.into_iter().next())
}

/// Decrypts a sealed checksum, and the client's checksum that may follow it.
pub(super) fn open_checksums(key: &ContentKey, sealed: &[u8]) -> Result<Vec<Checksum>, StoreError> {
    if sealed.is_empty() {
        return Ok(Vec::new());
    }
    let corrupt = || StoreError::Corrupt("a checksum");
    let plaintext = open_bytes(key, Piece::Checksum, sealed)?;
    let (mut checksums, mut rest) = (Vec::new(), &plaintext[..]);
    while let Some((number, values)) = rest.split_first() {
        let algorithm = Algorithm::from_number(*number).ok_or_else(corrupt)?;
        let (value, next) = values
            .split_at_checked(algorithm.bytes())
            .ok_or_else(corrupt)?;
        checksums.push(Checksum {
            algorithm,
            value: value.to_vec(),
        });
        rest = next;
    }
    Ok(checksums)
}

pub(super) fn add_object_checksum(
    headers: &mut HeaderMap,
    stored: &StoredObject,
    key: &ContentKey,
    index: Option<&Index>,
) -> Result<(), StoreError> {
    let Some((checksum, kind)) = object_checksum(stored, key, index)? else {
        return Ok(());
    };
    let parts = match (kind, index) {
        (ChecksumType::Composite, Some(index)) => format!("-{}", index.parts.len()),
        _ => String::new(),
    };
    let text = format!("{}{parts}", checksum.text());
    let value = insert_header(headers, checksum.algorithm.header(), &text)
        .and_then(|()| insert_header(headers, "x-amz-checksum-type", kind.name()));
    value.map_err(StoreError::Client)
}

/// Adds the checksum of the part with this number, counted from 1, if it has one.
pub(super) fn add_part_checksum(
    headers: &mut HeaderMap,
    index: &Index,
    number: u16,
) -> Result<(), Error> {
    let part = index.parts.get(usize::from(number).saturating_sub(1));
    let part = part.filter(|part| !part.checksum.is_empty());
    let (Some(whole), Some(part)) = (&index.checksum, part) else {
        return Ok(());
    };
    let checksum = Checksum {
        algorithm: whole.checksum.algorithm,
        value: part.checksum.clone(),
    };
    add_checksum_headers(headers, Some(&checksum), Some(whole.kind))
}

/// Returns the checksum algorithm and type chosen at creation, or S3's defaults.
pub(super) fn upload_checksums(upload: &Upload) -> (Algorithm, ChecksumType) {
    let (algorithm, kind) = upload.checksums;
    let chosen = Algorithm::from_number(algorithm).zip(ChecksumType::from_number(kind));
    chosen.unwrap_or((Algorithm::Crc64Nvme, ChecksumType::FullObject))
}

/// Adds the checksum headers to a response.
pub(super) fn add_checksum_headers(
    headers: &mut HeaderMap,
    checksum: Option<&Checksum>,
    kind: Option<ChecksumType>,
) -> Result<(), Error> {
    if let Some(checksum) = checksum {
        insert_header(headers, checksum.algorithm.header(), &checksum.text())?;
    }
    match kind {
        Some(kind) => insert_header(headers, "x-amz-checksum-type", kind.name()),
        None => Ok(()),
    }
}

/// Writes a checksum element, which is named after the algorithm.
pub(super) fn write_checksum(xml: &mut Xml, checksum: &Checksum) {
    xml.text(checksum.algorithm.element(), checksum.text());
}

/// Writes an upload's checksum algorithm and type, if the client chose them.
pub(super) fn write_upload_checksums(xml: &mut Xml, upload: &Upload) {
    if upload.checksums.0 != 0 {
        let (algorithm, kind) = upload_checksums(upload);
        xml.text("ChecksumAlgorithm", algorithm.name());
        xml.text("ChecksumType", kind.name());
    }
}

pub(super) fn unknown_algorithm() -> Error {
    let names: Vec<&str> = Algorithm::all().map(Algorithm::name).collect();
    let names = names.join(", ");
    Error::new(
        Code::InvalidRequest,
        format!(
            "Checksum algorithm provided is unsupported. Please try again with any of the valid types: [{names}]"
        ),
    )
}
