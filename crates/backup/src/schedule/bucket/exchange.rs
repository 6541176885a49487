//! One blocking request to an S3 store, over a connection and a runtime of its own. Both bodies are
//! streamed, and every wait has a limit.

use std::error::Error;
use std::fmt;
use std::io::{self, Read, Seek, Take};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::header::{CONTENT_LENGTH, IF_NONE_MATCH};
use http::{Method, Request, StatusCode};
use http_body_util::{BodyExt, Empty};
use hyper::body::{Body, Frame, Incoming, SizeHint};
use strongroom_aws::s3::document::{Event, Malformed, scan};
use strongroom_client::{Flow, Flowing, S3Client, Unreachable};
use strongroom_crypto::digest::{Sha256, sha256};
use tokio::runtime::{Builder, Runtime};
use tokio::time::timeout;

/// How long a store may be silent.
const SILENCE_MAX: Duration = Duration::from_secs(30);
/// An upload that is slower on average times out.
const UPLOAD_BYTES_PER_SECOND_MIN: u64 = 128 << 10;
const CHUNK_BYTES: usize = 64 << 10;
/// The longest XML response. The largest is a listing of 1,000 keys.
const DOCUMENT_BYTES_MAX: u64 = 8 << 20;
const DEPTH_MAX: usize = 8;
const CODE_BYTES_MAX: usize = 64;

/// A file as the body of a request.
pub(super) struct Upload {
    rest: Take<Box<dyn Read + Send>>,
    /// Whether the store must refuse to replace an object.
    pub(super) is_exclusive: bool,
    sha256: [u8; 32],
}

/// The body of a response.
pub(super) struct Download {
    body: Incoming,
    received: Bytes,
    _connection: Flow,
    runtime: Runtime,
}

/// An error response.
#[derive(Debug)]
pub(super) struct Refused {
    status: StatusCode,
    /// S3's error code; empty unless it is a short word, so that a store cannot write to the log.
    code: String,
}

/// Sends a request, and returns the body of a successful response.
pub(super) fn send(
    client: &S3Client,
    method: Method,
    path: &str,
    upload: Option<Upload>,
) -> io::Result<Download> {
    let upload_seconds = upload.as_ref().map_or(0, Upload::length) / UPLOAD_BYTES_PER_SECOND_MIN;
    let time_max = SILENCE_MAX.saturating_add(Duration::from_secs(upload_seconds));
    let request = signed_request(client, method, path, upload)?;
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let exchanged = runtime.block_on(async {
        let mut connection = client.endpoint().open_flow().await?;
        let response = timeout(time_max, connection.send(request)).await;
        let response = response.map_err(|_| Unreachable::Timeout)??;
        Ok::<_, Unreachable>((connection, response))
    });
    let (connection, response) = exchanged.map_err(io::Error::other)?;
    let (head, body) = response.into_parts();
    let download = Download {
        body,
        received: Bytes::new(),
        _connection: connection,
        runtime,
    };
    if head.status.is_success() {
        return Ok(download);
    }
    let is_word = |code: &String| {
        code.len() <= CODE_BYTES_MAX && code.bytes().all(|byte| byte.is_ascii_alphanumeric())
    };
    let codes = download
        .document()
        .and_then(|document| texts(&document, "Error", "Code"));
    let code = codes
        .unwrap_or_default()
        .into_iter()
        .find(is_word)
        .unwrap_or_default();
    if code == "RequestTimeTooSkewed" {
        client.follow_clock(&head.headers);
    }
    let status = head.status;
    Err(io::Error::other(Refused { status, code }))
}

/// Returns the texts of the elements called `wanted`, in a document whose root is called `root`.
pub(super) fn texts(document: &[u8], root: &str, wanted: &str) -> io::Result<Vec<String>> {
    let (mut found, mut is_root, mut is_wanted) = (Vec::new(), true, false);
    let scanned = scan(document.trim_ascii_start(), DEPTH_MAX, |event| {
        match event {
            Event::Start(tag) if is_root && tag.name() != root => return Err(Malformed),
            Event::Start(tag) => (is_root, is_wanted) = (false, tag.name() == wanted),
            Event::End(text) => found.extend(std::mem::take(&mut is_wanted).then_some(text)),
        }
        Ok(())
    });
    match scanned {
        Ok(()) => Ok(found),
        Err(Malformed) => Err(io::Error::other(format!("the response is not S3's {root}"))),
    }
}

fn signed_request(
    client: &S3Client,
    method: Method,
    path: &str,
    upload: Option<Upload>,
) -> io::Result<Request<Flowing>> {
    let request = Request::builder().method(method).uri(path);
    let (request, hash) = match upload {
        Some(upload) => {
            let hash = upload.sha256;
            // S3 API, PutObject: a bucket with Object Lock requires a checksum.
            let request = request.header("x-amz-checksum-sha256", STANDARD.encode(hash));
            let mut request = request.header(CONTENT_LENGTH, upload.length());
            if upload.is_exclusive {
                request = request.header(IF_NONE_MATCH, "*");
            }
            (request.body(Flowing::new(upload)), hash)
        }
        None => {
            let empty = Empty::<Bytes>::new().map_err(Box::<dyn Error + Send + Sync>::from);
            (request.body(Flowing::new(empty)), sha256(&[]))
        }
    };
    let mut request = request.map_err(io::Error::other)?;
    client.sign(&mut request, hash)?;
    Ok(request)
}

impl Upload {
    /// Prepares to send all of `file`.
    pub(super) fn of(mut file: impl Read + Seek + Send + 'static) -> io::Result<Self> {
        let (mut digest, mut chunk) = (Sha256::new(), vec![0; CHUNK_BYTES]);
        file.rewind()?;
        while let count @ 1.. = file.read(&mut chunk)? {
            digest.update(chunk.get(..count).unwrap_or_default());
        }
        let length = file.stream_position()?;
        file.rewind()?;
        let file: Box<dyn Read + Send> = Box::new(file);
        Ok(Self {
            rest: file.take(length),
            is_exclusive: false,
            sha256: digest.finish(),
        })
    }

    /// Returns how many bytes are left to send.
    pub(super) fn length(&self) -> u64 {
        self.rest.limit()
    }
}

impl Body for Upload {
    type Data = Bytes;
    type Error = Box<dyn Error + Send + Sync>;

    /// Blocks on the file, which delays only this request.
    fn poll_frame(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        let mut chunk = vec![0; CHUNK_BYTES];
        Poll::Ready(match self.get_mut().rest.read(&mut chunk) {
            Ok(0) => None,
            Ok(count) => Some(Ok(Frame::data(Bytes::from(chunk).slice(..count)))),
            Err(error) => Some(Err(error.into())),
        })
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.length())
    }
}

impl Download {
    /// Reads an XML response. One that is too long is cut, and so is malformed.
    pub(super) fn document(self) -> io::Result<Vec<u8>> {
        let mut document = Vec::new();
        self.take(DOCUMENT_BYTES_MAX).read_to_end(&mut document)?;
        Ok(document)
    }
}

impl Read for Download {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while self.received.is_empty() {
            let body = &mut self.body;
            let frame = self
                .runtime
                .block_on(async { timeout(SILENCE_MAX, body.frame()).await });
            let Some(frame) = frame.map_err(|_| io::Error::other(Unreachable::Timeout))? else {
                return Ok(0);
            };
            self.received = frame
                .map_err(io::Error::other)?
                .into_data()
                .unwrap_or_default();
        }
        let mut unread: &[u8] = &self.received;
        let count = unread.read(out)?;
        self.received = self.received.slice(count..);
        Ok(count)
    }
}

impl Refused {
    /// Returns S3's error code if `error` is an error response.
    pub(super) fn code_of(error: &io::Error) -> Option<&str> {
        Some(error.get_ref()?.downcast_ref::<Self>()?.code.as_str())
    }
}

impl fmt::Display for Refused {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "the store answered with status {}",
            self.status.as_u16()
        )?;
        if !self.code.is_empty() {
            write!(out, " and {}", self.code)?;
        }
        Ok(())
    }
}

impl Error for Refused {}
