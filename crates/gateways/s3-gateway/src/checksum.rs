//! Streaming computation of S3's object checksums (S3 User Guide, "Checking object integrity").

use std::hash::Hasher as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use crc_fast::{CrcAlgorithm, Digest, checksum_combine};
use strongroom_crypto::digest::{Sha256, Sha512};
use strongroom_crypto::legacy_digest::{Md5, Sha1};
use twox_hash::{XxHash3_64, XxHash3_128, XxHash64};

/// A checksum algorithm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Algorithm {
    /// CRC-32 (ISO-HDLC), as used by zip.
    Crc32,
    /// CRC-32C (Castagnoli).
    Crc32c,
    /// CRC-64/NVME, which S3 uses if the client sends no checksum.
    Crc64Nvme,
    /// SHA-1.
    Sha1,
    /// SHA-256.
    Sha256,
    /// SHA-512.
    Sha512,
    /// MD5.
    Md5,
    /// XXH64 with seed 0.
    XxHash64,
    /// 64-bit XXH3.
    XxHash3,
    /// 128-bit XXH3.
    XxHash128,
}

/// How the checksum of a multipart object is computed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChecksumType {
    /// A checksum of the concatenated part checksums.
    Composite,
    /// A checksum of the whole content.
    FullObject,
}

/// The identifiers of an algorithm.
struct Row {
    algorithm: Algorithm,
    /// Identifies the algorithm in stored objects.
    number: u8,
    name: &'static str,
    header: &'static str,
    element: &'static str,
}

const ROWS: [Row; 10] = [
    Row {
        algorithm: Algorithm::Crc32,
        number: 1,
        name: "CRC32",
        header: "x-amz-checksum-crc32",
        element: "ChecksumCRC32",
    },
    Row {
        algorithm: Algorithm::Crc32c,
        number: 2,
        name: "CRC32C",
        header: "x-amz-checksum-crc32c",
        element: "ChecksumCRC32C",
    },
    Row {
        algorithm: Algorithm::Crc64Nvme,
        number: 3,
        name: "CRC64NVME",
        header: "x-amz-checksum-crc64nvme",
        element: "ChecksumCRC64NVME",
    },
    Row {
        algorithm: Algorithm::Sha1,
        number: 4,
        name: "SHA1",
        header: "x-amz-checksum-sha1",
        element: "ChecksumSHA1",
    },
    Row {
        algorithm: Algorithm::Sha256,
        number: 5,
        name: "SHA256",
        header: "x-amz-checksum-sha256",
        element: "ChecksumSHA256",
    },
    Row {
        algorithm: Algorithm::Sha512,
        number: 6,
        name: "SHA512",
        header: "x-amz-checksum-sha512",
        element: "ChecksumSHA512",
    },
    Row {
        algorithm: Algorithm::Md5,
        number: 7,
        name: "MD5",
        header: "x-amz-checksum-md5",
        element: "ChecksumMD5",
    },
    Row {
        algorithm: Algorithm::XxHash64,
        number: 8,
        name: "XXHASH64",
        header: "x-amz-checksum-xxhash64",
        element: "ChecksumXXHASH64",
    },
    Row {
        algorithm: Algorithm::XxHash3,
        number: 9,
        name: "XXHASH3",
        header: "x-amz-checksum-xxhash3",
        element: "ChecksumXXHASH3",
    },
    Row {
        algorithm: Algorithm::XxHash128,
        number: 10,
        name: "XXHASH128",
        header: "x-amz-checksum-xxhash128",
        element: "ChecksumXXHASH128",
    },
];

impl Algorithm {
    /// Returns all algorithms.
    pub fn all() -> impl Iterator<Item = Self> {
        ROWS.iter().map(|row| row.algorithm)
    }

    /// Looks up an algorithm by its API name, ignoring case.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::find(|row| row.name.eq_ignore_ascii_case(name))
    }

    /// Looks up an algorithm by the name of its HTTP header.
    pub fn from_header(name: &str) -> Option<Self> {
        Self::find(|row| row.header.eq_ignore_ascii_case(name))
    }

    /// Looks up an algorithm by the name of its XML element.
    pub fn from_element(name: &str) -> Option<Self> {
        Self::find(|row| row.element == name)
    }

    pub(crate) fn from_number(number: u8) -> Option<Self> {
        Self::find(|row| row.number == number)
    }

    fn find(predicate: impl Fn(&Row) -> bool) -> Option<Self> {
        ROWS.iter()
            .find(|row| predicate(row))
            .map(|row| row.algorithm)
    }

    pub(crate) fn number(self) -> u8 {
        self.row().number
    }

    /// Returns the API name, such as `CRC32`.
    pub fn name(self) -> &'static str {
        self.row().name
    }

    /// Returns the name of the HTTP header that carries the checksum.
    pub fn header(self) -> &'static str {
        self.row().header
    }

    /// Returns the name of the XML element that carries the checksum.
    pub fn element(self) -> &'static str {
        self.row().element
    }

    fn row(self) -> &'static Row {
        let [first, ..] = &ROWS;
        let mut rows = ROWS.iter();
        rows.find(|row| row.algorithm == self).unwrap_or(first)
    }

    /// Returns the length of a checksum in bytes.
    pub fn bytes(self) -> usize {
        match self {
            Self::Crc32 | Self::Crc32c => 4,
            Self::Crc64Nvme | Self::XxHash64 | Self::XxHash3 => 8,
            Self::Md5 | Self::XxHash128 => 16,
            Self::Sha1 => 20,
            Self::Sha256 => 32,
            Self::Sha512 => 64,
        }
    }

    /// Returns the checksum type of a multipart upload that does not specify one.
    pub fn default_type(self) -> ChecksumType {
        match self {
            Self::Crc64Nvme => ChecksumType::FullObject,
            _ => ChecksumType::Composite,
        }
    }

    /// Returns whether the algorithm supports this type. Per the S3 User Guide, only CRCs have
    /// full-object checksums, and CRC-64 has no composite ones.
    pub fn supports(self, kind: ChecksumType) -> bool {
        match kind {
            ChecksumType::Composite => self != Self::Crc64Nvme,
            ChecksumType::FullObject => self.crc().is_some(),
        }
    }

    fn crc(self) -> Option<CrcAlgorithm> {
        match self {
            Self::Crc32 => Some(CrcAlgorithm::Crc32IsoHdlc),
            Self::Crc32c => Some(CrcAlgorithm::Crc32Iscsi),
            Self::Crc64Nvme => Some(CrcAlgorithm::Crc64Nvme),
            Self::Sha1
            | Self::Sha256
            | Self::Sha512
            | Self::Md5
            | Self::XxHash64
            | Self::XxHash3
            | Self::XxHash128 => None,
        }
    }
}

impl ChecksumType {
    pub(crate) fn number(self) -> u8 {
        match self {
            Self::Composite => 1,
            Self::FullObject => 2,
        }
    }

    pub(crate) fn from_number(number: u8) -> Option<Self> {
        let mut kinds = [Self::Composite, Self::FullObject].into_iter();
        kinds.find(|kind| kind.number() == number)
    }

    /// Returns the API name, such as `COMPOSITE`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Composite => "COMPOSITE",
            Self::FullObject => "FULL_OBJECT",
        }
    }

    /// Looks up a checksum type by its API name.
    pub fn from_name(name: &str) -> Option<Self> {
        let mut kinds = [Self::Composite, Self::FullObject].into_iter();
        kinds.find(|kind| kind.name() == name)
    }
}

/// A checksum value with its algorithm.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checksum {
    /// The algorithm.
    pub algorithm: Algorithm,
    /// The raw value, [`Algorithm::bytes`] long.
    pub value: Vec<u8>,
}

impl Checksum {
    /// Parses a base64 value. Returns `None` if it is invalid or has the wrong length.
    pub fn parse(algorithm: Algorithm, text: &str) -> Option<Self> {
        let value = STANDARD.decode(text.trim()).ok()?;
        (value.len() == algorithm.bytes()).then_some(Self { algorithm, value })
    }

    /// Returns the value in base64, as sent in headers and XML.
    pub fn text(&self) -> String {
        STANDARD.encode(&self.value)
    }

    /// Combines part checksums, each paired with the size of its part. Returns `None` if there are
    /// no parts, a part has no checksum, or a full-object checksum is requested for a non-CRC.
    pub fn from_parts<'p>(
        algorithm: Algorithm,
        kind: ChecksumType,
        parts: impl Iterator<Item = (&'p [u8], u64)>,
    ) -> Option<Self> {
        let mut parts = parts.peekable();
        parts.peek()?;
        let value = match kind {
            ChecksumType::Composite => {
                let mut hasher = Hasher::new(algorithm);
                for (value, _) in parts {
                    (value.len() == algorithm.bytes()).then(|| hasher.update(value))?;
                }
                return Some(hasher.finish());
            }
            ChecksumType::FullObject => {
                let crc = algorithm.crc()?;
                parts.try_fold(0, |all, (value, length)| {
                    Some(checksum_combine(
                        crc,
                        all,
                        number(algorithm, value)?,
                        length,
                    ))
                })?
            }
        };
        Some(Self::from_crc(algorithm, value))
    }

    fn from_crc(algorithm: Algorithm, crc: u64) -> Self {
        let bytes = crc.to_be_bytes();
        let start = bytes.len().saturating_sub(algorithm.bytes());
        let value = bytes.get(start..).unwrap_or_default().to_vec();
        Self { algorithm, value }
    }
}

/// Decodes a big-endian CRC value.
fn number(algorithm: Algorithm, value: &[u8]) -> Option<u64> {
    let all = value
        .iter()
        .fold(0, |all: u64, byte| all << 8 | u64::from(*byte));
    (value.len() == algorithm.bytes()).then_some(all)
}

/// Computes a checksum incrementally.
pub struct Hasher {
    algorithm: Algorithm,
    state: State,
}

enum State {
    Crc(Box<Digest>),
    Sha1(Sha1),
    Sha256(Sha256),
    Sha512(Sha512),
    Md5(Md5),
    XxHash64(XxHash64),
    XxHash3(Box<XxHash3_64>),
    XxHash128(Box<XxHash3_128>),
}

impl Hasher {
    /// Starts a new computation.
    pub fn new(algorithm: Algorithm) -> Self {
        let state = match algorithm {
            Algorithm::Sha1 => State::Sha1(Sha1::new()),
            Algorithm::Sha256 => State::Sha256(Sha256::new()),
            Algorithm::Sha512 => State::Sha512(Sha512::new()),
            Algorithm::Md5 => State::Md5(Md5::new()),
            Algorithm::XxHash64 => State::XxHash64(XxHash64::with_seed(0)),
            Algorithm::XxHash3 => State::XxHash3(Box::new(XxHash3_64::new())),
            Algorithm::XxHash128 => State::XxHash128(Box::new(XxHash3_128::new())),
            Algorithm::Crc32 => State::crc(CrcAlgorithm::Crc32IsoHdlc),
            Algorithm::Crc32c => State::crc(CrcAlgorithm::Crc32Iscsi),
            Algorithm::Crc64Nvme => State::crc(CrcAlgorithm::Crc64Nvme),
        };
        Self { algorithm, state }
    }

    /// Returns the algorithm.
    pub fn algorithm(&self) -> Algorithm {
        self.algorithm
    }

    /// Feeds `data` into the checksum.
    pub fn update(&mut self, data: &[u8]) {
        match &mut self.state {
            State::Crc(digest) => digest.update(data),
            State::Sha1(digest) => digest.update(data),
            State::Sha256(digest) => digest.update(data),
            State::Sha512(digest) => digest.update(data),
            State::Md5(digest) => digest.update(data),
            State::XxHash64(hash) => hash.write(data),
            State::XxHash3(hash) => hash.write(data),
            State::XxHash128(hash) => hash.write(data),
        }
    }

    /// Returns the checksum of all data.
    pub fn finish(self) -> Checksum {
        let algorithm = self.algorithm;
        let value = match self.state {
            State::Crc(digest) => return Checksum::from_crc(algorithm, digest.finalize()),
            State::Sha1(digest) => digest.finish().to_vec(),
            State::Sha256(digest) => digest.finish().to_vec(),
            State::Sha512(digest) => digest.finish().to_vec(),
            State::Md5(digest) => digest.finish().to_vec(),
            // xxHash's canonical representation is big-endian.
            State::XxHash64(hash) => hash.finish().to_be_bytes().to_vec(),
            State::XxHash3(hash) => hash.finish().to_be_bytes().to_vec(),
            State::XxHash128(hash) => hash.finish_128().to_be_bytes().to_vec(),
        };
        Checksum { algorithm, value }
    }
}

impl State {
    fn crc(algorithm: CrcAlgorithm) -> Self {
        Self::Crc(Box::new(Digest::new(algorithm)))
    }
}

#[cfg(test)]
mod tests {
    use super::{Algorithm, Checksum, ChecksumType, Hasher};

    fn compute(algorithm: Algorithm, content: &[u8]) -> Checksum {
        let mut hasher = Hasher::new(algorithm);
        content.chunks(3).for_each(|part| hasher.update(part));
        hasher.finish()
    }

    /// Expected values for `123456789` come from the CRC catalogue, OpenSSL and the xxHash C
    /// library.
    #[test]
    fn checksums_match_known_answers() {
        for (algorithm, hexadecimal) in [
            (Algorithm::Crc32, "cbf43926"),
            (Algorithm::Crc32c, "e3069283"),
            (Algorithm::Crc64Nvme, "ae8b14860a799888"),
            (Algorithm::Sha1, "f7c3bc1d808e04732adf679965ccc34ca7ae3441"),
            (
                Algorithm::Sha256,
                "15e2b0d3c33891ebb0f1ef609ec419420c20e320ce94c65fbc8c3312448eb225",
            ),
            (
                Algorithm::Sha512,
                "d9e6762dd1c8eaf6d61b3c6192fc408d4d6d5f1176d0c29169bc24e71c3f274ad27fcd5811b313d681f7e55ec02d73d499c95455b6b5bb503acf574fba8ffe85",
            ),
            (Algorithm::Md5, "25f9e794323b453885f5181f1b624d0b"),
            (Algorithm::XxHash64, "8cb841db40e6ae83"),
            (Algorithm::XxHash3, "72dcb18b67a17dff"),
            (Algorithm::XxHash128, "33119477ede5dcd5e9716427681d5860"),
        ] {
            let found = compute(algorithm, b"123456789");
            assert_eq!(
                strongroom_base::hex::encode(&found.value),
                hexadecimal,
                "{algorithm:?}"
            );
            assert_eq!(found.value.len(), algorithm.bytes());
            assert_eq!(Checksum::parse(algorithm, &found.text()), Some(found));
            assert_eq!(Algorithm::from_name(algorithm.name()), Some(algorithm));
            assert_eq!(Algorithm::from_header(algorithm.header()), Some(algorithm));
            assert_eq!(
                Algorithm::from_element(algorithm.element()),
                Some(algorithm)
            );
            assert_eq!(Algorithm::from_number(algorithm.number()), Some(algorithm));
        }
    }

    #[test]
    fn part_checksums_combine() {
        let parts: [&[u8]; 4] = [b"12", b"", b"3456", b"789"];
        for algorithm in Algorithm::all() {
            let values = parts.map(|part| (compute(algorithm, part).value, part.len() as u64));
            let from_parts = |kind| {
                let parts = values.iter().map(|(value, length)| (&**value, *length));
                Checksum::from_parts(algorithm, kind, parts)
            };
            let whole = algorithm
                .supports(ChecksumType::FullObject)
                .then(|| compute(algorithm, b"123456789"));
            assert_eq!(from_parts(ChecksumType::FullObject), whole, "{algorithm:?}");
            let joined: Vec<u8> = values.iter().flat_map(|(value, _)| value.clone()).collect();
            assert_eq!(
                from_parts(ChecksumType::Composite),
                Some(compute(algorithm, &joined))
            );
        }
        let missing = [(&b""[..], 3)].into_iter();
        assert_eq!(
            Checksum::from_parts(Algorithm::Crc32, ChecksumType::FullObject, missing),
            None
        );
    }
}
