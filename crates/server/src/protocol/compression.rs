//! Request compression (Smithy 2.0, "requestCompression"), which SDKs apply to large PutMetricData
//! requests. The signature covers the compressed body.

use http::header::CONTENT_ENCODING;
use strongroom_audit::gzip;
use strongroom_aws::{cloudwatch, unsupported};

use super::Request;

/// The same limit as for a body that is not compressed.
const BYTES_MAX: u64 = 1 << 20;

/// Returns the content of a gzip-compressed request to CloudWatch. A damaged or oversized body
/// stays compressed, so the parser rejects it.
pub(super) fn decompress(request: &Request) -> Option<Vec<u8>> {
    const GZIP_MAGIC: &[u8] = &[0x1f, 0x8b];
    if !request.body.starts_with(GZIP_MAGIC) {
        return None;
    }
    let encoding = request.headers.get(CONTENT_ENCODING)?;
    let service = unsupported::signing_name(&request.uri, &request.headers)?;
    if encoding != "gzip" || service != cloudwatch::QUERY.signing_name {
        return None;
    }
    let mut content = Vec::new();
    gzip::decompress(&*request.body, BYTES_MAX, |piece| content.extend(piece)).ok()?;
    Some(content)
}
