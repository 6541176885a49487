use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::pin::Pin;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::body::{Frame, Incoming};
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use strongroom_base::Env;
use tokio::net::UnixStream;

use super::{Gateway, is_for_s3, pass};
use crate::protocol::{Channel, Peer};

fn peer(address: impl Into<IpAddr>, channel: Channel) -> Peer {
    let address = address.into();
    Peer { address, channel }
}

#[test]
fn requests_to_s3_are_told_apart() {
    let signed = |service: &str| {
        format!(
            "AWS4-HMAC-SHA256 Credential=AKIAX/20261221/us-east-1/{service}/aws4_request, SignedHeaders=host, Signature=0"
        )
    };
    let presigned = |service: &str| {
        format!("/a?X-Amz-Credential=AKIAX%2F20261221%2Fus-east-1%2F{service}%2Faws4_request")
    };
    let check = |method: &str, target: &str, header: Option<(&str, &str)>, expected: bool| {
        let request = Request::builder().method(method).uri(target);
        let request = match header {
            Some((name, value)) => request.header(name, value),
            None => request,
        };
        let request = request.body(()).unwrap();
        let local = peer(Ipv4Addr::LOCALHOST, Channel::Clear);
        assert_eq!(
            is_for_s3(&request, &local),
            expected,
            "{method} {target} {header:?}"
        );
        let service = peer(
            Ipv4Addr::LOCALHOST,
            Channel::Service("s3.amazonaws.com".into()),
        );
        assert!(!is_for_s3(&request, &service));
    };
    check("PUT", "/b", Some(("authorization", &signed("s3"))), true);
    check("POST", "/", Some(("authorization", &signed("kms"))), false);
    check("GET", "/b", Some(("authorization", "AWS AKIAX:a=")), true);
    check("GET", &presigned("s3"), None, true);
    check("GET", &presigned("sts"), None, false);
    check(
        "GET",
        "/b/k?AWSAccessKeyId=A&Signature=b&Expires=1",
        None,
        true,
    );
    check("GET", "/b/k", None, true);
    check("POST", "/", None, false);
    check("GET", "/?Action=GetCallerIdentity", None, false);
    check("GET", "/_strongroom/health", None, false);
    check(
        "POST",
        "/service/a/operation/b",
        Some(("smithy-protocol", "rpc-v2-cbor")),
        false,
    );
}

/// The target of a request, and its headers.
type Seen = (String, Vec<(String, String)>);

/// A gateway that records the head of each request, and echoes its body.
#[derive(Default)]
struct Echo {
    seen: Arc<Mutex<Vec<Seen>>>,
    is_gone: bool,
}

impl Gateway for Echo {
    fn connect(
        &self,
        _: Arc<super::GatewayHealth>,
    ) -> Pin<Box<dyn Future<Output = io::Result<UnixStream>> + Send + '_>> {
        Box::pin(async {
            if self.is_gone {
                return Err(io::ErrorKind::ConnectionRefused.into());
            }
            let (ours, theirs) = UnixStream::pair()?;
            let seen = Arc::clone(&self.seen);
            let respond = service_fn(move |request: Request<Incoming>| {
                let text = |value: &http::HeaderValue| value.to_str().unwrap().to_owned();
                let headers = request.headers().iter();
                let headers = headers.map(|(name, value)| (name.to_string(), text(value)));
                let head = (request.uri().to_string(), headers.collect());
                seen.lock().unwrap().push(head);
                async { Ok::<_, hyper::Error>(Response::new(request.into_body())) }
            });
            let serving = hyper::server::conn::http1::Builder::new();
            tokio::spawn(serving.serve_connection(TokioIo::new(theirs), respond));
            Ok(ours)
        })
    }
}

/// Sends `request` through [`pass`] to `gateway`, and returns the status and body of the response.
async fn through<B>(gateway: Echo, request: Request<B>) -> (StatusCode, Bytes)
where
    B: hyper::body::Body<Data = Bytes, Error = std::convert::Infallible> + Send + 'static,
{
    let gateway: Arc<dyn Gateway> = Arc::new(gateway);
    let (ours, theirs) = UnixStream::pair().unwrap();
    let respond = service_fn(move |request| {
        let gateway = Arc::clone(&gateway);
        async move {
            let from = peer(Ipv4Addr::new(203, 0, 113, 7), Channel::Clear);
            let env = Env::system();
            let passed = pass(&gateway, &Arc::default(), &env, (request, &from), ()).await;
            Ok::<_, hyper::Error>(passed)
        }
    });
    let serving = hyper::server::conn::http1::Builder::new();
    tokio::spawn(serving.serve_connection(TokioIo::new(theirs), respond));
    let connected = hyper::client::conn::http1::handshake(TokioIo::new(ours)).await;
    let (mut sender, connection) = connected.unwrap();
    tokio::spawn(connection);
    let (parts, body) = sender.send_request(request).await.unwrap().into_parts();
    (parts.status, body.collect().await.unwrap().to_bytes())
}

#[tokio::test]
async fn requests_pass_as_they_were_sent_with_who_sent_them() {
    let gateway = Echo::default();
    let seen = Arc::clone(&gateway.seen);
    let request = Request::put("/b/a/../c%20d?x=%2F")
        .header("host", "h")
        .header("x-strongroom-peer", "127.0.0.1")
        .header("x-strongroom-secure", "true")
        .header("x-amz-meta-a", "1");
    let body = Full::new(Bytes::from(vec![7; 3 << 20]));
    let (status, body) = through(gateway, request.body(body).unwrap()).await;
    assert_eq!((status, body.len()), (StatusCode::OK, 3 << 20));
    let (target, headers) = seen.lock().unwrap().remove(0);
    assert_eq!(target, "/b/a/../c%20d?x=%2F");
    let all = |wanted: &str| {
        let named = headers.iter().filter(|(name, _)| name == wanted);
        named.map(|(_, value)| value.as_str()).collect::<Vec<_>>()
    };
    assert_eq!(all("x-strongroom-peer"), ["203.0.113.7"]);
    assert_eq!(all("x-strongroom-secure"), ["false"]);
    assert_eq!((all("host"), all("x-amz-meta-a")), (vec!["h"], vec!["1"]));
    assert_eq!(all("content-length"), ["3145728"]);
}

/// A body of two pieces.
struct Pieces(u8);

impl hyper::body::Body for Pieces {
    type Data = Bytes;
    type Error = std::convert::Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut std::task::Context<'_>,
    ) -> std::task::Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        self.0 += 1;
        let piece = (self.0 <= 2).then(|| Ok(Frame::data(Bytes::from_static(b"ab"))));
        std::task::Poll::Ready(piece)
    }
}

#[tokio::test]
async fn bodies_of_unknown_length_pass_whole() {
    let request = Request::post("/b")
        .header("host", "h")
        .body(Pieces(0))
        .unwrap();
    let (status, body) = through(Echo::default(), request).await;
    assert_eq!((status, &*body), (StatusCode::OK, &b"abab"[..]));
}

#[tokio::test]
async fn without_the_gateway_s3_is_unavailable() {
    let gateway = Echo {
        is_gone: true,
        ..Echo::default()
    };
    let request = Request::get("/b/a%3C").header("host", "h");
    let (status, body) = through(gateway, request.body(Full::default()).unwrap()).await;
    assert_eq!(status, StatusCode::SERVICE_UNAVAILABLE);
    let body = String::from_utf8(body.to_vec()).unwrap();
    assert!(body.contains("<Code>ServiceUnavailable</Code>"), "{body}");
}

#[tokio::test]
async fn an_early_response_survives_the_rest_of_the_upload() {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    let (ours, mut gateway) = tokio::net::UnixStream::pair().unwrap();
    gateway.write_all(b"response").await.unwrap();
    drop(gateway);
    let mut stream = super::GatewayStream(ours);
    stream.write_all(b"rest of the body").await.unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    assert_eq!(response, "response");
}
