//! The bound: what HTTP alone costs. Speaks with the hyper and the settings of the service's `http.rs`, reads the body and
//! answers with fixed bytes; it checks, keeps and audits nothing, so no server of the same shape can be cheaper.
#![allow(clippy::print_stdout, reason = "tells the benchmark where it listens")]

use std::convert::Infallible;
use std::error::Error;
use std::net::{SocketAddr, TcpListener};
use std::thread;
use std::time::Duration;

use bytes::Bytes;
use clap::Parser;
use http::header::{CACHE_CONTROL, CONTENT_TYPE, HeaderName, HeaderValue};
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use rustix::net::{AddressFamily, SocketType, bind, listen, socket, sockopt};
use tokio::net::TcpStream;

// The settings of crates/daemon/server/src/http.rs.
const HEADERS_MAX: usize = 64;
const HEADER_BYTES_MAX: usize = 32 << 10;
const STREAMS_PER_CONNECTION_MAX: u32 = 32;
const RECEIVE_TIME_MAX: Duration = Duration::from_secs(30);

/// Connections that wait to be accepted.
const BACKLOG: i32 = 1024;

/// As long as the reply to an Encrypt of 64 bytes.
const BODY: &str = concat!(
    r#"{"CiphertextBlob":""#,
    "AQICAHhjdXN0b21lci1rZXktMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAw",
    "AQICAHhjdXN0b21lci1rZXktMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAw",
    "AQICAHhjdXN0b21lci1rZXktMDAwMDAwMDAwMDAwMMMMMMMMMMMMMMMMMMMMMMMMMMMMMMMMMMMMMMMMMMMMMMMM",
    r#"","EncryptionAlgorithm":"SYMMETRIC_DEFAULT","#,
    r#""KeyId":"arn:aws:kms:us-east-1:000000000000:key/1234abcd-12ab-34cd-56ef-1234567890ab"}"#
);

/// Answers every POST with the same bytes.
#[derive(Parser)]
struct Arguments {
    /// Where to listen; port 0 chooses a free one
    #[arg(long, default_value = "127.0.0.1:0")]
    listen: SocketAddr,
    /// Threads, each with a runtime and a listening socket of its own
    #[arg(long, default_value_t = 2)]
    workers: usize,
}

fn main() -> Result<(), Box<dyn Error>> {
    let arguments = Arguments::parse();
    let first = listener(arguments.listen)?;
    let address = first.local_addr()?;
    let mut listeners = vec![first];
    for _ in 1..arguments.workers {
        listeners.push(listener(address)?);
    }
    println!("{{\"endpoint\":\"http://{address}\"}}");
    let workers = listeners.into_iter().map(|own| thread::spawn(|| work(own)));
    let workers: Vec<_> = workers.collect();
    for worker in workers {
        worker.join().map_err(|_| "a worker ended")??;
    }
    Ok(())
}

/// A socket that shares its address: the kernel spreads connections over all that listen there.
fn listener(address: SocketAddr) -> Result<TcpListener, std::io::Error> {
    let family = match address {
        SocketAddr::V4(_) => AddressFamily::INET,
        SocketAddr::V6(_) => AddressFamily::INET6,
    };
    let socket = socket(family, SocketType::STREAM, None)?;
    sockopt::set_socket_reuseaddr(&socket, true)?;
    sockopt::set_socket_reuseport(&socket, true)?;
    bind(&socket, &address)?;
    listen(&socket, BACKLOG)?;
    Ok(TcpListener::from(socket))
}

fn work(listener: TcpListener) -> Result<(), std::io::Error> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(accept(listener))
}

async fn accept(listener: TcpListener) -> Result<(), std::io::Error> {
    listener.set_nonblocking(true)?;
    let listener = tokio::net::TcpListener::from_std(listener)?;
    loop {
        let (stream, _) = listener.accept().await?;
        let _ = stream.set_nodelay(true);
        tokio::spawn(serve(stream));
    }
}

async fn serve(stream: TcpStream) {
    let mut builder = Builder::new(TokioExecutor::new());
    builder
        .http1()
        .timer(TokioTimer::new())
        .header_read_timeout(RECEIVE_TIME_MAX)
        .max_headers(HEADERS_MAX)
        .max_buf_size(HEADER_BYTES_MAX)
        .writev(true);
    builder
        .http2()
        .timer(TokioTimer::new())
        .max_header_list_size(u32::try_from(HEADER_BYTES_MAX).unwrap_or(u32::MAX))
        .max_concurrent_streams(STREAMS_PER_CONNECTION_MAX)
        .keep_alive_interval(RECEIVE_TIME_MAX);
    let serving = builder.serve_connection(TokioIo::new(stream), service_fn(respond));
    // What ends a connection early is the client's affair.
    let _ = serving.await;
}

async fn respond(request: Request<Incoming>) -> Result<Response<Full<Bytes>>, Infallible> {
    let read = request.into_body().collect().await;
    let mut response = Response::new(Full::new(Bytes::from_static(BODY.as_bytes())));
    if read.is_err() {
        *response.status_mut() = StatusCode::BAD_REQUEST;
    }
    let headers = response.headers_mut();
    headers.insert(
        HeaderName::from_static("x-amzn-requestid"),
        HeaderValue::from_static("1234abcd-12ab-34cd-56ef-1234567890ab"),
    );
    headers.insert(
        CONTENT_TYPE,
        HeaderValue::from_static("application/x-amz-json-1.1"),
    );
    headers.insert(
        CACHE_CONTROL,
        HeaderValue::from_static("no-cache, no-store, must-revalidate, private"),
    );
    Ok(response)
}
