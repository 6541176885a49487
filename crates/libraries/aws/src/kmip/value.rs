//! The values of attributes. Objects store them in the same CBOR encoding.

use minicbor::{Decode, Encode};

use crate::shape::{Bounds, Malformed, Sensitivity, parts};

/// A TTLV value other than a structure.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Encode, Decode)]
pub enum Scalar {
    /// An Integer.
    #[n(2)]
    Integer(#[n(0)] i32),
    /// A Long Integer.
    #[n(3)]
    LongInteger(#[n(0)] i64),
    /// A Big Integer, in big-endian two's complement.
    #[n(4)]
    BigInteger(#[cbor(n(0), with = "minicbor::bytes")] Vec<u8>),
    /// An Enumeration.
    #[n(5)]
    Enumeration(#[n(0)] u32),
    /// A Boolean.
    #[n(6)]
    Boolean(#[n(0)] bool),
    /// A Text String.
    #[n(7)]
    Text(#[n(0)] String),
    /// A Byte String.
    #[n(8)]
    Bytes(#[cbor(n(0), with = "minicbor::bytes")] Vec<u8>),
    /// A Date-Time, in seconds since 1970.
    #[n(9)]
    DateTime(#[n(0)] i64),
    /// An Interval, in seconds.
    #[n(10)]
    Interval(#[n(0)] u32),
}

/// The value of an attribute. It travels as a blob, which the audit log never records.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Encode, Decode)]
pub enum Value {
    /// A single value.
    #[n(0)]
    Scalar(#[n(0)] Scalar),
    /// Fields with their tags, such as 0x420055. Structures do not nest (KMIP 1.4 §3.39).
    #[n(1)]
    Structure(#[n(0)] Vec<(u32, Scalar)>),
}

impl From<Scalar> for Value {
    fn from(scalar: Scalar) -> Self {
        Self::Scalar(scalar)
    }
}

crate::shape! {
    Value,
    Blob(Some(Bounds { min: 1, max: 4096 }), Sensitivity::Plain),
    |json, path, violations| parts::decode_blob(Self::MODEL, json, path, violations)?
        .map(|bytes| minicbor::decode(&bytes).map_err(|_| Malformed::new("Value", json)))
        .transpose(),
    |value, out| parts::encode_blob(&minicbor::to_vec(value).unwrap_or_default(), out)
}
