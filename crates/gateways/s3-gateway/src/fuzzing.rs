//! Exposes the gateway's private parsers to the fuzz targets. Never part of a shipped binary.

use std::collections::VecDeque;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use http_body::{Body, Frame};
use http_body_util::BodyExt;
use strongroom_aws::s3::Error;
use strongroom_aws::s3::admission::Head;

use crate::body::{BodyStream, Declared, FormData, Sender, chunked};
use crate::checksum::Algorithm;
use crate::keys::{COPY_SOURCE, CustomerKey, OBJECT};
use crate::operations::{completion, delete, range, reseal};
use crate::request::{Ids, Peer, Request, host_bucket};
use crate::xml::{self, Xml};

/// Names and values.
pub type Pairs = Vec<(String, String)>;

/// Parses a request and its headers, and returns the head that the service would receive.
pub fn request(parts: &http::request::Parts, peer: Peer) -> Result<Head, Error> {
    let in_host = host_bucket(&parts.headers, &["localhost".to_owned()]);
    let request = Request::parse(parts, peer, in_host, &Ids::default())?;
    CustomerKey::from_request(&request, OBJECT)?;
    CustomerKey::from_request(&request, COPY_SOURCE)?;
    range::parse(&request.header("range").unwrap_or_default(), 1000)?;
    if let Some(header) = request.header("x-amz-copy-source-range") {
        range::parse_copy_range(&header, 1000)?;
    }
    if request.header("content-length").is_some() {
        Declared::parse(&request, Algorithm::Crc32)?;
    }
    Ok(request.head)
}

/// Returns the path and the text of each element, children first.
pub fn elements(document: &[u8]) -> Result<Pairs, Error> {
    let mut all = Pairs::new();
    xml::read(document, |path, text| {
        all.push((path.to_owned(), text));
        Ok(())
    })?;
    Ok(all)
}

/// Returns a result document whose first element holds `text`.
pub fn result_with(text: &str) -> String {
    let mut xml = Xml::result("Result");
    xml.text("Key", text);
    xml.finish()
}

/// Returns whether DeleteObjects, CompleteMultipartUpload and UpdateObjectEncryption, in this
/// order, accept `document`.
pub fn accepted_by(document: &[u8]) -> [bool; 3] {
    [
        delete::parse(document).is_ok(),
        completion::parse(document).is_ok(),
        reseal::parse(document).is_ok(),
    ]
}

/// Decodes an `aws-chunked` body in slices of `piece` bytes, and returns its content and trailers.
pub fn dechunk(body: &[u8], piece: usize) -> Option<(Vec<u8>, Pairs)> {
    let (mut chunks, mut content, mut trailers) =
        (chunked::ChunkDecoder::default(), Vec::new(), Pairs::new());
    for mut input in Pieces::new(body, piece).0 {
        loop {
            match chunks.next(&mut input).ok()? {
                chunked::Event::NeedMore => break,
                chunked::Event::Chunk(_) => {}
                chunked::Event::Data(data) => content.extend_from_slice(&data),
                chunked::Event::Trailer(name, value) => trailers.push((name, value)),
            }
        }
    }
    chunks.has_ended().then_some((content, trailers))
}

/// Decodes a form in slices of `piece` bytes, and returns its fields and file.
pub async fn form(
    content_type: &str,
    body: &[u8],
    piece: usize,
) -> Result<(Pairs, Vec<u8>), Error> {
    let frames = BodyStream::new(
        Pieces::new(body, piece).boxed_unsync(),
        Sender::Authenticated,
    );
    let mut form = FormData::new(content_type, frames)?;
    let (fields, mut file) = (form.fields().await?, Vec::new());
    while let Some(data) = form.next_data().await? {
        file.extend_from_slice(&data);
    }
    form.finish().await?;
    Ok((fields, file))
}

struct Pieces(VecDeque<Bytes>);

impl Pieces {
    fn new(body: &[u8], piece: usize) -> Self {
        Self(body.chunks(piece).map(Bytes::copy_from_slice).collect())
    }
}

impl Body for Pieces {
    type Data = Bytes;
    type Error = Box<dyn std::error::Error + Send + Sync>;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        Poll::Ready(self.0.pop_front().map(|data| Ok(Frame::data(data))))
    }
}
