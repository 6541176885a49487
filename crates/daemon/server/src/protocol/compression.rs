//! Request compression (Smithy 2.0, "requestCompression"), which SDKs apply to large PutMetricData
//! requests. The signature covers the compressed body.

use std::pin::pin;

use http::header::CONTENT_ENCODING;
use strongroom_audit::gzip;
use strongroom_aws::unsupported;
use strongroom_core::threads::aside::aside;
use strongroom_core::threads::queue::{Party, body};
use strongroom_core::threads::scope;
use strongroom_core::unsealed::Core;
use strongroom_service_cloudwatch::SERVICE;

use super::callers::authenticate;
use super::{Protocol, ReplyForm, Request, Unanswered, sealed};

/// The maximum size of a decompressed body. It equals the limit for a body that is not compressed.
const BYTES_MAX: usize = 1 << 20;
/// Each compressed body is charged at least this much of the memory for request bodies, which
/// limits how many bodies can wait for decompression.
const COUNTED_BYTES_MIN: usize = 64 << 10;
const GZIP_MAGIC: &[u8] = &[0x1f, 0x8b];

/// Returns whether this is a gzip-compressed request to CloudWatch.
pub(super) fn is_compressed(request: &Request) -> bool {
    request.body.starts_with(GZIP_MAGIC)
        && (request.headers.get(CONTENT_ENCODING)).is_some_and(|encoding| encoding == "gzip")
        && unsupported::signing_name(&request.uri, &request.headers) == Some(SERVICE.name)
}

/// Returns the reply format for a request whose body was not decompressed.
pub(super) fn reply_form(protocol: Protocol) -> ReplyForm {
    ReplyForm {
        protocol,
        service: &SERVICE,
    }
}

/// Verifies the signature, and only then decompresses the body. The decompression is long work, so
/// it waits in a queue where accounts take turns. Returns `None` for a damaged or oversized body,
/// which stays compressed, so that the parser rejects it.
pub(super) async fn decompress(
    core: Option<&Core>,
    request: &Request,
) -> Result<Option<Vec<u8>>, Unanswered> {
    let (caller, _) = authenticate(core.ok_or_else(sealed)?, request, &SERVICE).await?;
    let party = Party::Account(caller.account);
    let length = stated_length(&request.body).min(BYTES_MAX);
    body::grow(length.max(COUNTED_BYTES_MIN));
    body::assign(party)?;
    let expanding = pin!(async {
        aside().await;
        let mut content = Vec::with_capacity(length);
        let result = gzip::decompress(&*request.body, length as u64, |piece| content.extend(piece));
        result.is_ok().then_some(content)
    });
    Ok(scope::run(party, expanding).await)
}

/// Returns the decompressed length that a gzip file states in its last four bytes (RFC 1952
/// §2.3.1).
fn stated_length(file: &[u8]) -> usize {
    let length = file.last_chunk().copied().map_or(0, u32::from_le_bytes);
    usize::try_from(length).unwrap_or(usize::MAX)
}
