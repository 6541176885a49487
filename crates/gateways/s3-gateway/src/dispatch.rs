//! Takes a request from its HTTP head to its response: parses it, routes it to the service or to an
//! operation, and reports its outcome.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::{HeaderName, Version};
use strongroom_aws::s3::address::percent_decode;
use strongroom_aws::s3::admission::{FindRegion, Outcome};
use strongroom_aws::s3::{Address, Code, Error, Executor, Operation, control, header_value};
use strongroom_aws::{sigv4, unsupported};
use strongroom_base::hex;

use crate::body::Incoming;
use crate::drain::ReclaimableBody;
use crate::gateway::Gateway;
use crate::keep_alive;
use crate::operations;
use crate::outcome::OutcomeGuard;
use crate::owner::Reservation;
use crate::reply::{self, Reply};
use crate::request::{Ids, PEER_HEADER, Peer, Request};

/// Handles one request, and turns any error into an S3 error response.
pub(crate) async fn handle(
    gateway: &Arc<Gateway>,
    request: http::Request<Incoming>,
    peer: Peer,
    host_bucket: Option<String>,
) -> Reply {
    let (parts, body) = request.into_parts();
    let ids = Ids {
        request: hex::encode(&gateway.env.id::<8>()).to_ascii_uppercase(),
        host: STANDARD.encode(gateway.env.id::<48>()),
    };
    // A front end sends the body without waiting for 100 Continue, even if its client waits.
    let expects_continue = parts.headers.contains_key(http::header::EXPECT)
        && !parts.headers.contains_key(PEER_HEADER);
    let (body, drainer) = ReclaimableBody::wrap(body);
    if let Some(rejection) = reject_other_service(&parts, &ids) {
        // Dropping the body hands it to `drainer`.
        drop(body);
        release_permit(&parts);
        if !expects_continue {
            drainer.drain().await;
        }
        return rejection;
    }
    let reply = match Request::parse(&parts, peer, host_bucket.clone(), &ids) {
        // With HTTP/1.0, which front ends may use, an interrupted body would look complete.
        Ok(request) if may_take_long(&request) && parts.version >= Version::HTTP_11 => {
            let (gateway, progress) = (Arc::clone(gateway), Arc::clone(&request.progress));
            let work = Box::pin(async move { execute(&gateway, &request, body).await });
            keep_alive::run(work, &progress, resource(&parts), ids.clone()).await
        }
        Ok(request) => execute(gateway, &request, body).await,
        Err(error) => {
            drop(body);
            Err(error)
        }
    };
    let has_failed = reply.is_err();
    let has_timed_out = matches!(&reply, Err(error) if error.code == Code::RequestTimeout);
    let header_names = parts.headers.keys().map(HeaderName::as_str);
    let is_for_control = control::is_request(parts.uri.path(), header_names);
    let mut reply = match reply {
        Ok(reply) => reply,
        Err(error) if is_for_control => reply::control_error(&error, &ids),
        Err(error) => {
            let error = with_region(gateway, error, parts.uri.path(), host_bucket.as_deref()).await;
            reply::error(&error, &resource(&parts), &ids)
        }
    };
    for (name, id) in [
        ("x-amz-request-id", &ids.request),
        ("x-amz-id-2", &ids.host),
    ] {
        // A bucket operation keeps the IDs under which the service audited it.
        if let Some(id) = header_value(id) {
            reply.headers_mut().entry(name).or_insert(id);
        }
    }
    if has_failed {
        release_permit(&parts);
    }
    // A client that does not wait for 100 Continue reads no response until it has sent its body.
    if !expects_continue && !has_timed_out {
        drainer.drain().await;
    }
    reply
}

/// S3 API: clients look for an error in the status 200 of only these operations.
fn may_take_long(request: &Request) -> bool {
    matches!(
        request.route.operation,
        Operation::CopyObject | Operation::UploadPartCopy | Operation::CompleteMultipartUpload
    )
}

fn resource(parts: &http::request::Parts) -> String {
    percent_decode(parts.uri.path())
        .unwrap_or_default()
        .into_owned()
}

/// Frees the place of a refused request, which may never have been counted for its account.
fn release_permit(parts: &http::request::Parts) {
    if let Some(permit) = parts.extensions.get::<Arc<Reservation>>() {
        permit.release();
    }
}

/// Adds the bucket's Region to an error that occurred before admission.
async fn with_region(
    gateway: &Gateway,
    error: Error,
    path: &str,
    host_bucket: Option<&str>,
) -> Error {
    if error.region.is_some()
        || matches!(
            error.code,
            Code::InvalidBucketName | Code::NoSuchBucket | Code::ServiceUnavailable
        )
    {
        return error;
    }
    let address = Address::parse(path, host_bucket).unwrap_or_default();
    let Some(bucket) = address.bucket else {
        return error;
    };
    match gateway.service.call(&FindRegion { bucket }).await {
        Ok(region) => error.in_region(&region),
        Err(_) => error,
    }
}

async fn execute(
    gateway: &Arc<Gateway>,
    request: &Request,
    body: Incoming,
) -> Result<Reply, Error> {
    if request.route.executor == Executor::Service {
        return operations::buckets::forward(gateway, request, body).await;
    }
    gateway.check_key(request)?;
    let guard = OutcomeGuard {
        service: &gateway.service,
        request_id: &request.ids.request,
        progress: &request.progress,
    };
    let result = operations::run(gateway, request, body).await;
    if let Ok(reply) = &result
        && !request.route.is_read_only()
    {
        request.progress.record_response(reply.headers());
    }
    let error = match &result {
        Ok(reply) => reply.extensions().get::<Error>().cloned(),
        Err(error) => Some(error.clone()),
    };
    let recorded = guard
        .finish(error.map_or(Outcome::Succeeded, Outcome::Failed))
        .await;
    let result = result.and_then(|reply| recorded.map(|()| reply));
    result.map_err(|error| match request.progress.region() {
        Some(region) => error.in_region(&region),
        None => error,
    })
}

/// Returns the error response if the request is signed for a service other than S3.
fn reject_other_service(parts: &http::request::Parts, ids: &Ids) -> Option<Reply> {
    let (uri, headers) = (&parts.uri, &parts.headers);
    let name = unsupported::signing_name(uri, headers).filter(|name| *name != sigv4::S3)?;
    let message = format!(
        "Strongroom does not provide the service '{name}' at this endpoint, which serves only S3. \
         Set AWS_ENDPOINT_URL_S3 to this address instead of AWS_ENDPOINT_URL."
    );
    let (head, body) =
        unsupported::response(uri, headers, name, &message, &ids.request).into_parts();
    let mut reply = reply::full(head.status, body);
    *reply.headers_mut() = head.headers;
    Some(reply)
}
