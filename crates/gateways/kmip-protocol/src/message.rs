//! The framing and the headers of messages (§6, §7).

use strongroom_base::UnixMillis;

use crate::failure::{Failure, Reason};
use crate::tag;
use crate::ttlv::{HEADER_BYTES, Item, Scalar, Structure, Writer};
use crate::version::Version;

/// The size of the largest request.
pub const REQUEST_BYTES_MAX: usize = 128 << 10;
/// The size of a response without its batch items.
pub(crate) const ENVELOPE_BYTES: usize = 88;
const BATCH_ITEMS_MAX: usize = 128;

// §9.1.3.2.30: Batch Error Continuation Option.
const CONTINUE: u32 = 1;
const STOP: u32 = 2;
const UNDO: u32 = 3;

// §9.1.3.2.28: Result Status.
const SUCCESS: u32 = 0;
const OPERATION_FAILED: u32 = 1;

/// A request of which no item is performed.
#[derive(Debug)]
pub struct Rejection {
    version: Version,
    /// The cause.
    pub failure: Failure,
}

pub(crate) struct Request<'m> {
    pub(crate) version: Version,
    pub(crate) maximum_response_size: Option<usize>,
    pub(crate) continues_after_failure: bool,
    pub(crate) items: Vec<RequestItem<'m>>,
}

#[derive(Clone, Copy)]
pub(crate) struct RequestItem<'m> {
    pub(crate) operation: u32,
    id: Option<&'m [u8]>,
    fields: Structure<'m>,
}

/// Returns the size of the request that begins with `header`, including the header.
///
/// # Errors
/// It is not a request, or exceeds [`REQUEST_BYTES_MAX`]. The rest of the stream is then unusable.
pub fn request_length(header: [u8; HEADER_BYTES]) -> Result<usize, Rejection> {
    let [0x42, 0x00, 0x78, 0x01, length @ ..] = header else {
        return Err(not_a_request().into());
    };
    match usize::try_from(u32::from_be_bytes(length)) {
        Ok(length) if length <= REQUEST_BYTES_MAX - HEADER_BYTES => Ok(length + HEADER_BYTES),
        _ => {
            let message = format!("the request exceeds {REQUEST_BYTES_MAX} bytes");
            Err(Reason::INVALID_MESSAGE.because(message).into())
        }
    }
}

impl Rejection {
    /// Returns the response: one batch item without an operation (§11.1).
    pub fn response(&self, now: UnixMillis) -> Writer {
        let mut item = Writer::new(self.version);
        item.structure(tag::BATCH_ITEM, |out| write_failure(out, &self.failure));
        response(now, 1, &item)
    }
}

impl From<Failure> for Rejection {
    /// Rejects a request whose version is unknown.
    fn from(failure: Failure) -> Self {
        Self {
            version: Version::V1_0,
            failure,
        }
    }
}

impl<'m> Request<'m> {
    pub(crate) fn parse(bytes: &'m [u8]) -> Result<Self, Rejection> {
        let message = Item::parse(bytes)?;
        if message.tag != tag::REQUEST_MESSAGE {
            return Err(not_a_request().into());
        }
        let message: Structure<'_> = message.value()?;
        let header: Structure<'_> = message.required(tag::REQUEST_HEADER)?;
        let (major, minor) = read_version(header.required(tag::PROTOCOL_VERSION)?)?;
        let closest = Version::ALL
            .into_iter()
            .find(|known| major == 1 && known.numbers() <= (major, minor));
        let version = closest.ok_or_else(|| {
            Reason::INVALID_MESSAGE.because(format!(
                "KMIP {major}.{minor} is not supported; use 1.0 to 1.4"
            ))
        })?;
        Self::read(version, header, message).map_err(|failure| Rejection { version, failure })
    }

    fn read(
        version: Version,
        header: Structure<'m>,
        message: Structure<'m>,
    ) -> Result<Self, Failure> {
        message.allow(&[tag::REQUEST_HEADER, tag::BATCH_ITEM])?;
        // Items always run in order and synchronously, and only the certificate identifies a client.
        header.allow(&[
            tag::PROTOCOL_VERSION,
            tag::MAXIMUM_RESPONSE_SIZE,
            tag::CLIENT_CORRELATION_VALUE,
            tag::SERVER_CORRELATION_VALUE,
            tag::ASYNCHRONOUS_INDICATOR,
            tag::ATTESTATION_CAPABLE_INDICATOR,
            tag::ATTESTATION_TYPE,
            tag::AUTHENTICATION,
            tag::BATCH_ERROR_CONTINUATION_OPTION,
            tag::BATCH_ORDER_OPTION,
            tag::TIME_STAMP,
            tag::BATCH_COUNT,
        ])?;
        let items: Vec<Structure<'_>> = message.repeated(tag::BATCH_ITEM)?;
        let count: i32 = header.required(tag::BATCH_COUNT)?;
        if usize::try_from(count) != Ok(items.len())
            || !(1..=BATCH_ITEMS_MAX).contains(&items.len())
        {
            return Err(Reason::INVALID_MESSAGE.because(format!(
                "Batch Count must be the number of items, from 1 to {BATCH_ITEMS_MAX}"
            )));
        }
        let continues_after_failure = match header.optional(tag::BATCH_ERROR_CONTINUATION_OPTION)? {
            Some(CONTINUE) => true,
            Some(STOP) | None => false,
            Some(UNDO) if count == 1 => false,
            Some(_) => {
                return Err(Reason::FEATURE_NOT_SUPPORTED
                    .because("Batch Error Continuation Option must be Stop or Continue"));
            }
        };
        let size: Option<i32> = header.optional(tag::MAXIMUM_RESPONSE_SIZE)?;
        Ok(Self {
            version,
            // No response could be this small, so zero or less means that the field is unset.
            maximum_response_size: size
                .and_then(|size| size.try_into().ok())
                .filter(|size| *size > 0),
            continues_after_failure,
            items: items
                .into_iter()
                .map(RequestItem::read)
                .collect::<Result<_, _>>()?,
        })
    }
}

impl<'m> RequestItem<'m> {
    fn read(fields: Structure<'m>) -> Result<Self, Failure> {
        // §6.16: an unknown critical extension rejects the entire message.
        for extension in fields.repeated::<Structure<'_>>(tag::MESSAGE_EXTENSION)? {
            if extension.required(tag::CRITICALITY_INDICATOR)? {
                return Err(
                    Reason::FEATURE_NOT_SUPPORTED.because("critical extensions are not supported")
                );
            }
        }
        Ok(Self {
            operation: fields.required(tag::OPERATION)?,
            id: fields.optional(tag::UNIQUE_BATCH_ITEM_ID)?,
            fields,
        })
    }

    pub(crate) fn payload(self) -> Result<Structure<'m>, Failure> {
        self.fields.allow(&[
            tag::OPERATION,
            tag::UNIQUE_BATCH_ITEM_ID,
            tag::REQUEST_PAYLOAD,
            tag::MESSAGE_EXTENSION,
        ])?;
        self.fields.required(tag::REQUEST_PAYLOAD)
    }

    /// Returns the batch item that answers this one.
    pub(crate) fn response(self, version: Version, result: &Result<Writer, Failure>) -> Writer {
        let mut item = Writer::new(version);
        item.structure(tag::BATCH_ITEM, |out| {
            out.enumeration(tag::OPERATION, self.operation);
            if let Some(id) = self.id {
                out.bytes(tag::UNIQUE_BATCH_ITEM_ID, id);
            }
            match result {
                Ok(payload) => {
                    out.enumeration(tag::RESULT_STATUS, SUCCESS);
                    out.structure(tag::RESPONSE_PAYLOAD, |out| out.append(payload));
                }
                Err(failure) => write_failure(out, failure),
            }
        });
        item
    }
}

pub(crate) fn response(now: UnixMillis, count: i32, items: &Writer) -> Writer {
    let mut message = Writer::new(items.version());
    message.structure(tag::RESPONSE_MESSAGE, |out| {
        out.structure(tag::RESPONSE_HEADER, |out| {
            write_version(out, items.version());
            out.scalar(tag::TIME_STAMP, &Scalar::DateTime(now.seconds()));
            out.integer(tag::BATCH_COUNT, count);
        });
        out.append(items);
    });
    message
}

pub(crate) fn read_version(version: Structure<'_>) -> Result<(i32, i32), Failure> {
    Ok((
        version.required(tag::PROTOCOL_VERSION_MAJOR)?,
        version.required(tag::PROTOCOL_VERSION_MINOR)?,
    ))
}

pub(crate) fn write_version(out: &mut Writer, version: Version) {
    let (major, minor) = version.numbers();
    out.structure(tag::PROTOCOL_VERSION, |out| {
        out.integer(tag::PROTOCOL_VERSION_MAJOR, major);
        out.integer(tag::PROTOCOL_VERSION_MINOR, minor);
    });
}

fn write_failure(out: &mut Writer, failure: &Failure) {
    out.enumeration(tag::RESULT_STATUS, OPERATION_FAILED);
    out.enumeration(
        tag::RESULT_REASON,
        failure.reason.in_version(out.version()).0,
    );
    out.text(tag::RESULT_MESSAGE, &failure.message);
}

fn not_a_request() -> Failure {
    Reason::INVALID_MESSAGE.because("the data is not a KMIP request in the TTLV encoding")
}
