//! Bucket operations, which the service executes. Creation, deletion and versioning also involve
//! the store.

use std::sync::Arc;

use http::{HeaderMap, StatusCode};
use strongroom_aws::s3::admission::{BucketRequest, BucketResponse, DryRun, Versioning};
use strongroom_aws::s3::{Code, Error, Operation};

use crate::body::Incoming;
use crate::documents;
use crate::gateway::Gateway;
use crate::headers::insert_header;
use crate::reply::{self, Reply};
use crate::request::Request;
use crate::store::StoreError;
use crate::xml;

/// Maximum size of a request document. It allows for a 20 KB policy with whitespace.
const DOCUMENT_BYTES_MAX: usize = 64 << 10;

/// Forwards a request to the service.
pub(crate) async fn forward(
    gateway: &Arc<Gateway>,
    request: &Request,
    body: Incoming,
) -> Result<Reply, Error> {
    let document = documents::read(gateway, request, body, DOCUMENT_BYTES_MAX).await?;
    let message = BucketRequest {
        head: request.head.clone(),
        body: document.bytes.to_vec(),
    };
    let operation = request.route.operation;
    if !matches!(
        operation,
        Operation::CreateBucket | Operation::DeleteBucket | Operation::PutBucketVersioning
    ) {
        return relay(gateway.service.call(&message).await?);
    }
    // Only an authorized request may wait for the bucket's lock, since it holds a request slot.
    let authorized = gateway.service.call(&DryRun(message.clone())).await?;
    if !is_success(&authorized) {
        return relay(authorized);
    }
    // `respond_to_completion` keeps a client disconnect from leaving the change half done.
    match Box::pin(change(gateway, operation, &request.bucket, message)).await {
        Ok(response) => relay(response),
        Err(StoreError::ForeignBucket) if operation == Operation::CreateBucket => {
            let message = "The object store already holds a bucket of this name. Choose another \
                name, or have an operator attach it with `strongroom s3 adopt`.";
            Err(Error::new(Code::BucketAlreadyExists, message).with("BucketName", &request.bucket))
        }
        Err(error) => Err(request.store_error(error)),
    }
}

/// Applies a change to the store and the service, only if both accept it.
async fn change(
    gateway: &Arc<Gateway>,
    operation: Operation,
    name: &str,
    message: BucketRequest,
) -> Result<BucketResponse, StoreError> {
    let _guard = gateway.bucket_changes.exclusive(name).await;
    let (service, store) = (&gateway.service, &gateway.store);
    let dry_run = service
        .call(&DryRun(message.clone()))
        .await
        .map_err(StoreError::Client)?;
    if !is_success(&dry_run) {
        return Ok(dry_run);
    }
    gateway.require_shared_store().await?;
    let mut reply = None;
    let no_bucket = || StoreError::Failed("the service returned no bucket".to_owned());
    let commit = async {
        let committed = service.call(&message).await.map_err(StoreError::Client)?;
        reply.insert(committed).bucket.take().ok_or_else(no_bucket)
    };
    let changed = match (operation, &dry_run.bucket) {
        (Operation::CreateBucket, None) => store.create_bucket(name, Box::pin(commit)).await,
        (Operation::CreateBucket, Some(bucket)) => {
            store.ensure_bucket(bucket).await?;
            commit.await.map(drop)
        }
        (Operation::DeleteBucket, Some(bucket)) => {
            store
                .delete_bucket(bucket, Box::pin(async { commit.await.map(drop) }))
                .await
        }
        (Operation::PutBucketVersioning, Some(bucket)) => {
            let versioning = read_versioning(&message.body).map_err(StoreError::Client)?;
            store
                .set_versioning(
                    bucket,
                    versioning,
                    Box::pin(async { commit.await.map(drop) }),
                )
                .await
        }
        _ => return Err(no_bucket()),
    };
    if operation == Operation::CreateBucket && changed.is_ok() {
        // A cluster's first bucket becomes the proof of its store. The next change retries this.
        drop(gateway.claim_store().await);
    }
    match reply {
        Some(rejection) if !is_success(&rejection) => Ok(rejection),
        reply => changed.and_then(|()| reply.ok_or_else(no_bucket)),
    }
}

fn is_success(response: &BucketResponse) -> bool {
    (200..300).contains(&response.status)
}

/// Extracts the status from a configuration that the service has validated.
fn read_versioning(document: &[u8]) -> Result<Versioning, Error> {
    let mut statuses = Vec::new();
    xml::read(document, |path, text| {
        if let Some((_, "Status")) = path.split_once('/') {
            statuses.push(text);
        }
        Ok(())
    })?;
    match statuses.as_slice() {
        [status] if status.trim() == "Enabled" => Ok(Versioning::Enabled),
        [status] if status.trim() == "Suspended" => Ok(Versioning::Suspended),
        _ => Err(Code::MalformedXml.into()),
    }
}

fn relay(response: BucketResponse) -> Result<Reply, Error> {
    let status = StatusCode::from_u16(response.status);
    let status = status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let mut reply = reply::full(status, response.body);
    let headers: &mut HeaderMap = reply.headers_mut();
    for (name, value) in &response.headers {
        insert_header(headers, name, value)?;
    }
    Ok(reply)
}
