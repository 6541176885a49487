//! Streams and verifies incoming content: a request body, or the source of a copy. Lengths,
//! digests, checksums and signatures are all checked before the content counts as complete.

pub(crate) mod chunked;
mod declared;
mod form_data;
mod signatures;
mod stream;

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use bytes::Bytes;
use strongroom_aws::s3::{Code, Error};
use strongroom_crypto::digest::Sha256;
use strongroom_crypto::legacy_digest::Md5;

use self::chunked::{ChunkDecoder, Event};
pub(crate) use self::declared::{Declared, Framing, LENGTH_MAX};
pub(crate) use self::form_data::FormData;
use self::signatures::ChunkVerifier;
pub use self::stream::Incoming;
pub(crate) use self::stream::{BodyStream, Sender};
use crate::checksum::{Checksum, Hasher};
use crate::service::Service;

/// A stream of plaintext.
pub(crate) trait ContentSource: Send {
    /// Returns the next data, or `None` at the end.
    fn next(&mut self) -> Pin<Box<dyn Future<Output = Result<Option<Bytes>, Error>> + Send + '_>>;

    /// Returns the trailing checksum, once the stream has ended.
    fn trailer(&mut self) -> Option<Checksum> {
        None
    }
}

/// A plaintext stream that is checked against the client's declarations.
pub(crate) struct Content {
    source: Box<dyn ContentSource>,
    declared: Declared,
    bytes: u64,
    sha256: Option<Sha256>,
    md5: Option<Md5>,
    /// Computes the stored checksum. `client_checksum` is set if the client uses another algorithm.
    checksum: Hasher,
    client_checksum: Option<Hasher>,
}

/// The digests of verified content.
pub(crate) struct Verified {
    /// Present only if the MD5 becomes the ETag.
    pub(crate) md5: Option<[u8; 16]>,
    /// The checksum to store with the object.
    pub(crate) checksum: Checksum,
    /// The checksum that the client sent, if it has another algorithm.
    pub(crate) client_checksum: Option<Checksum>,
}

impl Content {
    /// Decodes a request body according to its declared framing.
    pub(crate) fn from_request(
        incoming: Incoming,
        declared: Declared,
        service: &Arc<Service>,
    ) -> Result<Self, Error> {
        let stream = BodyStream::new(incoming, declared.sender);
        let source: Box<dyn ContentSource> = match &declared.framing {
            Framing::Plain => Box::new(stream),
            Framing::Chunked { is_signed } => {
                let verifier = match (is_signed, &declared.chunks) {
                    (false, _) => None,
                    (true, Some(claim)) => {
                        Some(ChunkVerifier::new(claim.clone(), Arc::clone(service)))
                    }
                    (true, None) => return Err(Code::SignatureDoesNotMatch.into()),
                };
                Box::new(ChunkedBody {
                    stream,
                    input: Bytes::new(),
                    chunks: ChunkDecoder::default(),
                    verifier,
                    trailer: None,
                    announced: declared.trailer,
                })
            }
        };
        Ok(Self::new(source, declared))
    }

    pub(crate) fn new(source: Box<dyn ContentSource>, declared: Declared) -> Self {
        Self {
            source,
            bytes: 0,
            sha256: declared.sha256.map(|_| Sha256::new()),
            md5: (declared.needs_md5 || declared.md5.is_some()).then(Md5::new),
            checksum: Hasher::new(declared.stored_algorithm),
            client_checksum: declared
                .client_algorithm()
                .filter(|it| *it != declared.stored_algorithm)
                .map(Hasher::new),
            declared,
        }
    }

    /// Returns the declared length.
    pub(crate) fn length(&self) -> u64 {
        self.declared.length
    }

    /// Returns the next data, or `None` at the end.
    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, Error> {
        let Some(data) = self.source.next().await? else {
            return Ok(None);
        };
        self.bytes = self.bytes.saturating_add(data.len() as u64);
        if self.bytes > self.declared.length {
            return Err(Code::IncompleteBody.into());
        }
        if let Some(sha256) = &mut self.sha256 {
            sha256.update(&data);
        }
        if let Some(md5) = &mut self.md5 {
            md5.update(&data);
        }
        self.checksum.update(&data);
        if let Some(client_checksum) = &mut self.client_checksum {
            client_checksum.update(&data);
        }
        Ok(Some(data))
    }

    /// Verifies the length, digests and checksum of the received content.
    pub(crate) fn finish(mut self) -> Result<Verified, Error> {
        if self.bytes != self.declared.length {
            return Err(Code::IncompleteBody.into());
        }
        if self.sha256.map(Sha256::finish) != self.declared.sha256 {
            return Err(Code::XAmzContentSha256Mismatch.into());
        }
        let md5 = self.md5.map(Md5::finish);
        if self.declared.md5.is_some() && self.declared.md5 != md5 {
            return Err(Code::BadDigest.into());
        }
        // As an ETag, the MD5 would let anyone who can list the bucket test guesses of the content.
        let md5 = md5.filter(|_| self.declared.needs_md5);
        let checksum = self.checksum.finish();
        let client_checksum = self.client_checksum.map(Hasher::finish);
        let computed = client_checksum.as_ref().unwrap_or(&checksum);
        match self.declared.checksum.or_else(|| self.source.trailer()) {
            Some(claimed) if claimed != *computed => Err(mismatch(computed)),
            _ => Ok(Verified {
                md5,
                checksum,
                client_checksum,
            }),
        }
    }
}

/// Returns the BadDigest error for content that does not match its checksum.
pub(crate) fn mismatch(checksum: &Checksum) -> Error {
    let name = checksum.algorithm.name();
    Error::new(
        Code::BadDigest,
        format!("The {name} you specified did not match the calculated checksum."),
    )
}

impl ContentSource for BodyStream {
    fn next(&mut self) -> Pin<Box<dyn Future<Output = Result<Option<Bytes>, Error>> + Send + '_>> {
        Box::pin(self.next_data())
    }
}

/// A body with `aws-chunked` framing.
struct ChunkedBody {
    stream: BodyStream,
    input: Bytes,
    chunks: ChunkDecoder,
    verifier: Option<ChunkVerifier>,
    trailer: Option<Checksum>,
    /// The checksum algorithm announced in `x-amz-trailer`.
    announced: Option<crate::checksum::Algorithm>,
}

impl ChunkedBody {
    async fn next_data(&mut self) -> Result<Option<Bytes>, Error> {
        loop {
            let event = self.chunks.next(&mut self.input);
            match event.map_err(|_| Error::from(Code::IncompleteBody))? {
                Event::Data(data) => {
                    if let Some(verifier) = &mut self.verifier {
                        verifier.update(&data);
                    }
                    return Ok(Some(data));
                }
                Event::Chunk(signature) => {
                    if let Some(verifier) = &mut self.verifier {
                        verifier.begin(signature).await?;
                    }
                }
                Event::Trailer(name, value) => self.take_trailer(&name, &value)?,
                Event::NeedMore => match self.stream.next_data().await? {
                    Some(input) => self.input = input,
                    None => return self.end().await,
                },
            }
        }
    }

    fn take_trailer(&mut self, name: &str, value: &str) -> Result<(), Error> {
        if let Some(verifier) = &mut self.verifier {
            verifier.trailer(name, value);
        }
        let Some(announced) = self.announced.filter(|it| it.header() == name) else {
            return match name.starts_with("x-amz-checksum-") {
                true => Err(Error::new(
                    Code::InvalidRequest,
                    format!("The trailer {name} must be announced in x-amz-trailer."),
                )),
                false => Ok(()),
            };
        };
        let checksum = Checksum::parse(announced, value);
        let checksum = checksum.filter(|_| self.trailer.is_none());
        self.trailer = Some(checksum.ok_or_else(|| declared::invalid_value(name))?);
        Ok(())
    }

    async fn end(&mut self) -> Result<Option<Bytes>, Error> {
        if !self.chunks.has_ended() {
            return Err(Code::IncompleteBody.into());
        }
        if let Some(verifier) = &mut self.verifier {
            verifier.finish().await?;
        }
        match (self.announced, &self.trailer) {
            (Some(_), None) => Err(Error::new(
                Code::InvalidRequest,
                "The body lacks the trailer that x-amz-trailer announces.",
            )),
            _ => Ok(None),
        }
    }
}

impl ContentSource for ChunkedBody {
    fn next(&mut self) -> Pin<Box<dyn Future<Output = Result<Option<Bytes>, Error>> + Send + '_>> {
        Box::pin(self.next_data())
    }

    fn trailer(&mut self) -> Option<Checksum> {
        self.trailer.take()
    }
}
