//! Keeps the client of a long copy or completion from timing out. As in S3, the response then begins
//! with status 200 and spaces, and ends with the result or an error.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, StatusCode};
use http_body::{Body, Frame};
use http_body_util::BodyExt;
use strongroom_aws::s3::{Code, DECLARATION, Error};
use strongroom_workers::BoxFuture;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

use crate::outcome::Progress;
use crate::reply::{self, Reply, StreamAborted};
use crate::request::Ids;

/// The longest silence. The AWS CLI and boto3 give up after 60 seconds.
const INTERVAL: Duration = Duration::from_secs(10);

/// Returns the result of `work`. If that takes long and has [announced](Progress::announce) its
/// headers, returns a response that ends with it. `work` continues if the client disconnects.
pub(crate) async fn run(
    work: impl Future<Output = Result<Reply, Error>> + Send + 'static,
    progress: &Progress,
    resource: String,
    ids: Ids,
) -> Result<Reply, Error> {
    let task = strongroom_workers::spawn(work);
    let mut result = Box::pin(async { task.await.map_err(|_| Code::InternalError)? });
    let mut ticks = interval_at(Instant::now() + INTERVAL, INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let headers = loop {
        tokio::select! {
            biased;
            result = &mut result => return result,
            _ = ticks.tick() => {}
        }
        if let Some(headers) = progress.announced() {
            break headers;
        }
    };
    let mut reply = reply::with_xml(StatusCode::OK, String::new());
    reply.headers_mut().extend(headers);
    let sent = reply.headers().clone();
    // nginx must pass the spaces on, and the retry of a late error should be free to reach another node.
    for (name, value) in [("x-accel-buffering", "no"), ("connection", "close")] {
        reply
            .headers_mut()
            .insert(name, HeaderValue::from_static(value));
    }
    let document = async move {
        let reply = result.await.and_then(|reply| check_headers(reply, &sent));
        let reply = reply.unwrap_or_else(|error| reply::error(&error, &resource, &ids));
        let document = reply.into_body().collect().await?.to_bytes();
        let root = document.strip_prefix(DECLARATION.as_bytes());
        Ok(document.slice_ref(root.ok_or(StreamAborted)?))
    };
    let body = LateBody {
        declaration: Some(Bytes::from_static(DECLARATION.as_bytes())),
        root: Some(Box::pin(document)),
        ticks,
    };
    Ok(reply.map(|_| body.boxed_unsync()))
}

/// Fails if a header that the client has been sent is wrong, such as the version ID.
fn check_headers(reply: Reply, sent: &HeaderMap) -> Result<Reply, Error> {
    let is_right = |(name, value)| reply.headers().get(name) == Some(value);
    if reply.status() == StatusCode::OK && !sent.iter().all(is_right) {
        return Err(Error::new(
            Code::InternalError,
            "The object was written, but the source or the bucket's settings changed meanwhile, so \
             the headers of this response are wrong. Please try again.",
        ));
    }
    Ok(reply)
}

/// An XML document with spaces before its root element, until that is ready.
struct LateBody {
    declaration: Option<Bytes>,
    root: Option<BoxFuture<'static, Result<Bytes, StreamAborted>>>,
    ticks: Interval,
}

impl Body for LateBody {
    type Data = Bytes;
    type Error = StreamAborted;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, StreamAborted>>> {
        if let Some(declaration) = self.declaration.take() {
            return Poll::Ready(Some(Ok(Frame::data(declaration))));
        }
        let Some(root) = &mut self.root else {
            return Poll::Ready(None);
        };
        if let Poll::Ready(root) = root.as_mut().poll(context) {
            self.root = None;
            return Poll::Ready(Some(root.map(Frame::data)));
        }
        ready!(self.ticks.poll_tick(context));
        Poll::Ready(Some(Ok(Frame::data(Bytes::from_static(b" ")))))
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;
    use tokio::time::sleep;

    use super::*;
    use crate::xml::Xml;

    const VERSION: &str = "x-amz-version-id";
    /// Long enough for the headers and two spaces.
    const LONG: Duration = Duration::from_secs(35);

    fn version(id: &'static str) -> HeaderMap {
        HeaderMap::from_iter([(VERSION.parse().unwrap(), HeaderValue::from_static(id))])
    }

    fn success(id: &'static str) -> Result<Reply, Error> {
        let mut reply = reply::result(Xml::without_namespace("Result"));
        reply.headers_mut().extend(version(id));
        Ok(reply)
    }

    async fn announced(
        work: impl Future<Output = Result<Reply, Error>> + Send + 'static,
    ) -> Result<Reply, Error> {
        let progress = Progress::default();
        progress.announce(version("1"));
        run(work, &progress, "/orders/a".to_owned(), Ids::default()).await
    }

    async fn after(time: Duration, result: Result<Reply, Error>) -> Result<Reply, Error> {
        sleep(time).await;
        result
    }

    async fn text(reply: Reply) -> String {
        let body = reply.into_body().collect().await.unwrap().to_bytes();
        String::from_utf8(body.to_vec()).unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn a_late_result_follows_its_headers_and_spaces() {
        let start = Instant::now();
        let reply = announced(after(LONG, success("1"))).await.unwrap();
        assert_eq!(start.elapsed(), INTERVAL);
        assert_eq!(reply.headers()[VERSION], "1");
        assert_eq!(
            text(reply).await,
            format!("{DECLARATION}  <Result></Result>")
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_late_error_or_another_version_ends_as_an_error() {
        for (result, code) in [
            (Err(Code::PreconditionFailed.into()), "PreconditionFailed"),
            (success("2"), "InternalError"),
        ] {
            let text = text(announced(after(LONG, result)).await.unwrap()).await;
            let start = format!("{DECLARATION}  <Error><Code>{code}</Code>");
            assert!(text.starts_with(&start), "{text}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_early_or_unannounced_error_keeps_its_status() {
        let denied = |time| after(time, Err(Code::AccessDenied.into()));
        let early = announced(denied(INTERVAL / 2)).await;
        let progress = Progress::default();
        let unannounced = run(denied(LONG), &progress, String::new(), Ids::default()).await;
        for result in [early, unannounced] {
            assert_eq!(result.unwrap_err().code, Code::AccessDenied);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_work_outlasts_its_client() {
        let (end, ended) = oneshot::channel();
        let work = async move {
            sleep(LONG).await;
            end.send(()).unwrap();
            success("1")
        };
        drop(announced(work).await);
        assert_eq!(ended.await, Ok(()));
    }
}
