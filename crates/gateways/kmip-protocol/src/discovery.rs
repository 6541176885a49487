//! Query (§4.25) and Discover Versions (§4.26), which need no enrolled certificate.

use crate::failure::Failure;
use crate::message::{read_version, write_version};
use crate::object;
use crate::operation::Operation;
use crate::tag;
use crate::ttlv::{Structure, Writer};
use crate::version::Version;

pub(crate) const QUERY: u32 = 0x18;
pub(crate) const DISCOVER_VERSIONS: u32 = 0x1E;

// §9.1.3.2.24: Query Function. The answers to the other functions are empty.
const OPERATIONS: u32 = 1;
const OBJECTS: u32 = 2;
const SERVER_INFORMATION: u32 = 3;

pub(crate) fn query(version: Version, payload: Structure<'_>) -> Result<Writer, Failure> {
    payload.allow(&[tag::QUERY_FUNCTION])?;
    let functions: Vec<u32> = payload.repeated(tag::QUERY_FUNCTION)?;
    let mut out = Writer::new(version);
    if functions.contains(&OPERATIONS) {
        for operation in Operation::of(version) {
            out.enumeration(tag::OPERATION, operation as u32);
        }
        out.enumeration(tag::OPERATION, QUERY);
        if version >= Version::V1_1 {
            out.enumeration(tag::OPERATION, DISCOVER_VERSIONS);
        }
    }
    if functions.contains(&OBJECTS) {
        for (object_type, _) in object::TYPES {
            out.enumeration(tag::OBJECT_TYPE, object_type);
        }
    }
    if functions.contains(&SERVER_INFORMATION) {
        out.text(tag::VENDOR_IDENTIFICATION, "Strongroom");
        out.structure(tag::SERVER_INFORMATION, |_| {});
    }
    Ok(out)
}

pub(crate) fn versions(version: Version, payload: Structure<'_>) -> Result<Writer, Failure> {
    payload.allow(&[tag::PROTOCOL_VERSION])?;
    let offered = payload
        .repeated(tag::PROTOCOL_VERSION)?
        .into_iter()
        .map(read_version)
        .collect::<Result<Vec<_>, _>>()?;
    let mut out = Writer::new(version);
    for supported in Version::ALL {
        if offered.is_empty() || offered.contains(&supported.numbers()) {
            write_version(&mut out, supported);
        }
    }
    Ok(out)
}
