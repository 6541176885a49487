//! Buffers request bodies that hold a document rather than object content. All documents share one
//! memory budget, which is charged as their bytes arrive.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use strongroom_aws::s3::{Code, Error};
use tokio::time::timeout;

use crate::body::{Content, Declared, Framing, Incoming, Sender};
use crate::checksum::Algorithm;
use crate::gateway::Gateway;
use crate::owner::{Owner, Reservation, slow_down};
use crate::request::Request;

/// Maximum size of a document. A list of 10,000 parts with checksums takes 1.5 MB.
pub(crate) const DOCUMENT_BYTES_MAX: usize = 4 << 20;
/// This much of each document is not charged to the budget, so that large documents cannot starve
/// ordinary ones.
const UNCHARGED_BYTES: usize = 128 << 10;
/// Timeout for receiving a whole document, which happens before its sender is authenticated.
const DOCUMENT_TIMEOUT: Duration = Duration::from_secs(60);

/// A buffered document with its share of the memory budget.
pub(crate) struct Document {
    pub(crate) bytes: Bytes,
    _reservation: Option<Reservation>,
}

/// Reads the request body into memory and verifies its digests.
pub(crate) async fn read(
    gateway: &Gateway,
    request: &Request,
    body: Incoming,
    bytes_max: usize,
) -> Result<Document, Error> {
    if request.header("content-length").as_deref().unwrap_or("0") == "0"
        && request.header("transfer-encoding").is_none()
    {
        if matches!(request.route.method, "PUT" | "POST") {
            // Digests of other content mean that the document was lost on its way.
            let declared = Declared::without_body(request)?;
            Content::from_request(body, declared, &gateway.service)?.finish()?;
        }
        return Ok(Document {
            bytes: Bytes::new(),
            _reservation: None,
        });
    }
    let declared = Declared {
        sender: Sender::Unauthenticated,
        ..Declared::parse(request, Algorithm::Crc32)?
    };
    if matches!(declared.framing, Framing::Chunked { is_signed: true }) {
        let message = "Only uploads support signed chunks. Sign the SHA-256 of this body instead.";
        return Err(Error::new(Code::NotImplemented, message));
    }
    if declared.length > bytes_max as u64 {
        return Err(Code::MaxMessageLengthExceeded.into());
    }
    let content = Content::from_request(body, declared, &gateway.service)?;
    let permit = request.permit.as_deref();
    let owner = permit.map_or(Owner::Anonymous, Reservation::owner);
    let reservation = gateway.documents.take(owner, 0).map_err(slow_down)?;
    let received = timeout(DOCUMENT_TIMEOUT, receive(content, reservation)).await;
    received.map_err(|_| Code::RequestTimeout)?
}

async fn receive(mut content: Content, reservation: Reservation) -> Result<Document, Error> {
    let mut bytes = BytesMut::new();
    while let Some(part) = content.next().await? {
        let length = bytes.len().saturating_add(part.len());
        reservation
            .set(reservation.owner(), length.saturating_sub(UNCHARGED_BYTES))
            .map_err(slow_down)?;
        bytes.extend_from_slice(&part);
    }
    content.finish()?;
    Ok(Document {
        bytes: bytes.freeze(),
        _reservation: Some(reservation),
    })
}
