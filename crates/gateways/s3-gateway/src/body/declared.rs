//! Parses the length, framing and digests that a request declares for its body.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_aws::s3::admission::ChunkContext;
use strongroom_aws::s3::{Code, Error, Operation};
use strongroom_base::hex;

use super::stream::Sender;
use crate::checksum::{Algorithm, Checksum, Hasher};
use crate::request::Request;

/// Maximum content length of one request (S3 User Guide, "Uploading objects").
pub(crate) const LENGTH_MAX: u64 = 5 << 30;
const CHECKSUM_PREFIX: &str = "x-amz-checksum-";
const SDK_ALGORITHM: &str = "x-amz-sdk-checksum-algorithm";
/// Headers that share the prefix but carry no checksum.
const NON_CHECKSUM_HEADERS: [&str; 3] = [
    "x-amz-checksum-algorithm",
    "x-amz-checksum-mode",
    "x-amz-checksum-type",
];

/// The framing of a request body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Framing {
    /// The body is the content.
    Plain,
    /// `aws-chunked`.
    Chunked {
        /// Whether each chunk has a signature.
        is_signed: bool,
    },
}

/// The declared properties of some content, against which it is verified.
#[derive(Clone, Debug)]
pub(crate) struct Declared {
    pub(crate) framing: Framing,
    pub(crate) sender: Sender,
    /// The content length, excluding framing.
    pub(crate) length: u64,
    pub(crate) sha256: Option<[u8; 32]>,
    pub(crate) md5: Option<[u8; 16]>,
    /// Whether the MD5 becomes the ETag.
    pub(crate) needs_md5: bool,
    pub(crate) checksum: Option<Checksum>,
    /// The algorithm of the trailing checksum, if one is announced.
    pub(crate) trailer: Option<Algorithm>,
    /// The algorithm of the checksum that is stored with the object.
    pub(crate) stored_algorithm: Algorithm,
    /// The context for verifying chunk signatures.
    pub(crate) chunks: Option<ChunkContext>,
}

impl Declared {
    /// Describes content of which only the length is known.
    pub(crate) fn with_length(length: u64, stored_algorithm: Algorithm) -> Self {
        Self {
            framing: Framing::Plain,
            sender: Sender::Unauthenticated,
            length,
            sha256: None,
            md5: None,
            needs_md5: false,
            checksum: None,
            trailer: None,
            stored_algorithm,
            chunks: None,
        }
    }

    /// Parses the headers of `request`. The stored checksum uses the client's algorithm, or
    /// `default` if the client names none.
    pub(crate) fn parse(request: &Request, default: Algorithm) -> Result<Self, Error> {
        let (framing, sha256) = framing(request)?;
        let length = length(request, framing)?;
        let md5 = request.header("content-md5").map(|text| md5(&text));
        let md5 = md5.transpose()?;
        let checksum = match request.route.operation {
            // Its checksum headers describe the object, not the list of parts.
            Operation::CompleteMultipartUpload => None,
            _ => checksum(request)?,
        };
        let trailer = trailer(request, framing)?;
        let algorithm = checksum.as_ref().map(|checksum| checksum.algorithm);
        if algorithm.is_some() && trailer.is_some() {
            return Err(multiple_checksums());
        }
        let algorithm = algorithm.or(trailer);
        let is_announced = request.header(SDK_ALGORITHM).is_some()
            && !request.is_in_url(SDK_ALGORITHM)
            && request.route.operation != Operation::CompleteMultipartUpload;
        if algorithm.is_none() && is_announced {
            return Err(Error::new(
                Code::InvalidRequest,
                "x-amz-sdk-checksum-algorithm specified, but no corresponding x-amz-checksum-* or x-amz-trailer headers were found.",
            ));
        }
        Ok(Self {
            framing,
            length,
            sha256,
            sender: match request.is_signed() {
                true => Sender::Authenticated,
                false => Sender::Unauthenticated,
            },
            needs_md5: false,
            md5,
            checksum,
            trailer,
            stored_algorithm: algorithm
                .or(named_algorithm(request, SDK_ALGORITHM)?)
                .unwrap_or(default),
            chunks: None,
        })
    }

    /// Parses the digests of a request without a body.
    pub(crate) fn without_body(request: &Request) -> Result<Self, Error> {
        let md5 = request.header("content-md5").map(|text| md5(&text));
        let checksum = match request.route.operation {
            Operation::CompleteMultipartUpload => None,
            _ => checksum(request)?,
        };
        Ok(Self {
            md5: md5.transpose()?,
            checksum,
            ..Self::with_length(0, Algorithm::Crc32)
        })
    }

    /// Parses the fields of a form upload. The caller sets the length.
    pub(crate) fn from_form(request: &Request) -> Result<Self, Error> {
        let checksum = checksum(request)?;
        let named = named_algorithm(request, "x-amz-checksum-algorithm")?;
        let stored_algorithm = checksum.as_ref().map(|it| it.algorithm).or(named);
        let (Framing::Plain, sha256) = framing(request)? else {
            return Err(invalid_value("x-amz-content-sha256"));
        };
        Ok(Self {
            md5: request
                .header("content-md5")
                .map(|text| md5(&text))
                .transpose()?,
            sha256,
            checksum,
            ..Self::with_length(0, stored_algorithm.unwrap_or(Algorithm::Crc64Nvme))
        })
    }

    /// Returns the algorithm of the checksum that the client sends.
    pub(crate) fn client_algorithm(&self) -> Option<Algorithm> {
        let checksum = self.checksum.as_ref();
        checksum.map(|checksum| checksum.algorithm).or(self.trailer)
    }
}

/// Parses `x-amz-content-sha256` (S3 API Reference, "Common Request Headers").
fn framing(request: &Request) -> Result<(Framing, Option<[u8; 32]>), Error> {
    let chunked = |is_signed| Ok((Framing::Chunked { is_signed }, None));
    match request.header("x-amz-content-sha256").as_deref() {
        // Anonymous SDK clients announce a trailer without this header.
        None | Some("UNSIGNED-PAYLOAD") if has_chunked_trailer(request) => chunked(false),
        None | Some("UNSIGNED-PAYLOAD") => Ok((Framing::Plain, None)),
        Some("STREAMING-UNSIGNED-PAYLOAD-TRAILER") => chunked(false),
        Some(
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD" | "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER",
        ) => chunked(true),
        Some(text) => match hex::decode(text).and_then(|digest| digest.try_into().ok()) {
            Some(digest) => Ok((Framing::Plain, Some(digest))),
            None => Err(Error::new(
                Code::InvalidArgument,
                "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, STREAMING-UNSIGNED-PAYLOAD-TRAILER, STREAMING-AWS4-HMAC-SHA256-PAYLOAD, STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER or a valid sha256 value.",
            )),
        },
    }
}

fn has_chunked_trailer(request: &Request) -> bool {
    request.header("x-amz-trailer").is_some()
        && request
            .header("content-encoding")
            .is_some_and(|it| it.contains("aws-chunked"))
}

fn named_algorithm(request: &Request, header: &str) -> Result<Option<Algorithm>, Error> {
    let parse = |name: &str| Algorithm::from_name(name).ok_or_else(|| invalid_value(header));
    request.header(header).as_deref().map(parse).transpose()
}

/// The JavaScript SDK presigns uploads without their body, and puts the checksum of empty content
/// into the URL. That checksum does not describe the content that is uploaded later.
fn is_presigner_placeholder(request: &Request, checksum: &Checksum) -> bool {
    request.is_in_url(checksum.algorithm.header())
        && request.is_in_url(SDK_ALGORITHM)
        && *checksum == Hasher::new(checksum.algorithm).finish()
}

fn length(request: &Request, framing: Framing) -> Result<u64, Error> {
    let has_transfer_encoding = request.header("transfer-encoding").is_some();
    let name = match framing {
        Framing::Plain if !has_transfer_encoding => "content-length",
        _ => "x-amz-decoded-content-length",
    };
    let length = request.header(name);
    let length = length.ok_or_else(|| Error::from(Code::MissingContentLength))?;
    // Otherwise the chunk headers of an undeclared `aws-chunked` body would be stored as content.
    if request
        .header("x-amz-decoded-content-length")
        .is_some_and(|decoded| decoded != length)
    {
        let message = "x-amz-decoded-content-length differs from Content-Length. For an aws-chunked \
                       body, set x-amz-content-sha256 to a STREAMING value.";
        return Err(Error::new(Code::InvalidRequest, message));
    }
    match length.parse() {
        Ok(length) if length <= LENGTH_MAX => Ok(length),
        Ok(length) => Err(Error::from(Code::EntityTooLarge)
            .with("ProposedSize", length.to_string())
            .with("MaxSizeAllowed", LENGTH_MAX.to_string())),
        Err(_) => Err(invalid_value(name)),
    }
}

fn md5(text: &str) -> Result<[u8; 16], Error> {
    let digest = STANDARD.decode(text).ok();
    let digest = digest.and_then(|digest| digest.try_into().ok());
    digest.ok_or_else(|| Code::InvalidDigest.into())
}

/// Parses the `x-amz-checksum-*` header, of which there may be only one.
fn checksum(request: &Request) -> Result<Option<Checksum>, Error> {
    let mut found = None;
    for (name, value) in request.headers_with_prefix(CHECKSUM_PREFIX) {
        if NON_CHECKSUM_HEADERS.contains(&&*name) {
            continue;
        }
        let algorithm = Algorithm::from_header(&name).ok_or_else(|| unsupported(&name))?;
        let checksum = Checksum::parse(algorithm, &value);
        let checksum = checksum.ok_or_else(|| invalid_value(&name))?;
        if is_presigner_placeholder(request, &checksum) {
            continue;
        }
        if found.replace(checksum).is_some() {
            return Err(multiple_checksums());
        }
    }
    Ok(found)
}

/// Parses `x-amz-trailer` into the algorithm of the trailing checksum.
fn trailer(request: &Request, framing: Framing) -> Result<Option<Algorithm>, Error> {
    let Some(name) = request.header("x-amz-trailer") else {
        return Ok(None);
    };
    if framing == Framing::Plain {
        let message = "x-amz-trailer requires an aws-chunked body.";
        return Err(Error::new(Code::InvalidRequest, message));
    }
    let algorithm = Algorithm::from_header(name.trim());
    algorithm.map(Some).ok_or_else(|| unsupported(&name))
}

fn multiple_checksums() -> Error {
    Error::new(
        Code::InvalidRequest,
        "Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.",
    )
}

fn unsupported(name: &str) -> Error {
    let text = format!("The checksum {name} is not supported.");
    Error::new(Code::NotImplemented, text).with("Header", name)
}

pub(crate) fn invalid_value(name: &str) -> Error {
    Error::new(
        Code::InvalidRequest,
        format!("Value for {name} header is invalid."),
    )
}
