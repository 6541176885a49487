//! Handles the gateway's messages, on the socket that only the service `s3.amazonaws.com` can
//! reach. Replies are JSON; a failure is an S3 error with its HTTP status.

use std::pin::pin;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::{HeaderMap, StatusCode};
use minicbor::{Decode, Encode};
use serde::de::DeserializeOwned;
use strongroom_aws::s3::admission::{
    AdmitAll, BucketRequest, BucketResponse, CheckStore, ClaimStore, Done, DryRun, ExchangeCounts,
    FindRegion, GenerateOwnedKey, Head, MatchCors, Message, OwnedKey, ReportOutcome, STORE_HEADER,
    UnwrapOwnedKey, VerifyChunks,
};
use strongroom_aws::s3::moving::{AdmitMoves, ReportMoves};
use strongroom_aws::s3::operation::{Executor, Level, Route};
use strongroom_aws::s3::wire::{self, Response};
use strongroom_aws::s3::{Address, Code, Error, Operation, Request};
use strongroom_aws::sigv4::s3::Chunks;
use strongroom_aws::strongroom::UNCOPIED_HEADER;
use strongroom_aws::text::{NO_LEADER, s3 as text};
use strongroom_base::hex;
use strongroom_base::id::uuid;
use strongroom_core::call::Call;
use strongroom_core::failure::Cause;
use strongroom_core::identity::Caller;
use strongroom_core::nodes;
use strongroom_core::operation::{AuditClass, Input};
use strongroom_core::request;
use strongroom_core::storage::buckets::Bucket;
use strongroom_core::threads::join::join_all;
use strongroom_core::threads::uncopied;
use strongroom_core::unsealed::Core;
use strongroom_crypto::digest::sha256;
use strongroom_store::StoreError;
use zeroize::Zeroize;

use super::admission::{admit, find, region_of, to_gateway_bucket};
use super::authentication::Authentication;
use super::dependents::versions::{self, MoveMessage};
use super::errors::{call_error, s3_error};
use super::{SERVICE, cors, counts, events, object_store, owned_keys};

/// The path prefix of all messages.
pub const PREFIX: &str = "/strongroom/s3/";

/// A gateway's message that changes a bucket, on its way to the leader.
#[derive(Encode, Decode)]
struct ChangeBucket {
    #[n(0)]
    path: String,
    #[cbor(n(1), with = "minicbor::bytes")]
    body: Vec<u8>,
}

impl nodes::Message for ChangeBucket {
    const KIND: &'static str = "s3.change-bucket";
    /// The reply for the gateway.
    type Reply = Option<String>;
}

/// Handles what other nodes leave to the leader. Does nothing on a single machine.
pub(crate) fn serve_nodes(core: &Arc<Core>) {
    owned_keys::serve(core);
    counts::serve(core);
    versions::serve(core);
    core.handle(|core, ChangeBucket { path, body }| async move {
        let _lead = core.lead_forwarded_call()?;
        let reply = answer_bucket_request(&core, &path, &decode(&body).ok()?).await;
        // As for any change, a retry must not be answered before all nodes have its result.
        core.nodes()?.settle().await;
        Some(serde_json::to_string(&reply).unwrap_or_default())
    });
}

/// Returns whether the message posted to `path` begins an S3 request that has an audit record.
pub fn begins_request(path: &str) -> bool {
    [
        AdmitAll::PATH,
        AdmitMoves::PATH,
        BucketRequest::PATH,
        DryRun::PATH,
    ]
    .contains(&path)
}

/// Handles the message posted to `path`, and returns the status and body of the reply.
pub async fn handle(
    core: &Core,
    (path, headers): (&str, &HeaderMap),
    body: &[u8],
) -> (StatusCode, Vec<u8>) {
    let store = headers.get(STORE_HEADER).and_then(|it| it.to_str().ok());
    if ![CheckStore::PATH, ClaimStore::PATH, ExchangeCounts::PATH].contains(&path)
        && let Err(error) = object_store::require(core, store).await
    {
        return refusal(&error);
    }
    let result = match path {
        CheckStore::PATH => match object_store::check(core, store) {
            Ok(check) => encode::<CheckStore>(&check),
            Err(failure) => Err(s3_error(&failure)),
        },
        ClaimStore::PATH => claim_store(core, store, body).await,
        ExchangeCounts::PATH => exchange_counts(core, store, body).await,
        AdmitAll::PATH => admit_all(core, body).await,
        AdmitMoves::PATH => versions::send(core, MoveMessage::Admit(body.to_vec())).await,
        ReportMoves::PATH => versions::send(core, MoveMessage::Report(body.to_vec())).await,
        FindRegion::PATH => find_region(core, body),
        ReportOutcome::PATH => report_outcome(core, body).await,
        MatchCors::PATH => {
            decode(body).and_then(|message| encode::<MatchCors>(&cors::evaluate(core, &message)?))
        }
        BucketRequest::PATH | DryRun::PATH => bucket_request(core, path, body).await,
        VerifyChunks::PATH => decode(body).and_then(|message| verify_chunks(core, &message)),
        GenerateOwnedKey::PATH => generate_key(core, body).await,
        UnwrapOwnedKey::PATH => unwrap_key(core, body).await,
        _ => Err(Code::MethodNotAllowed.into()),
    };
    result.map_or_else(|error| refusal(&error), |body| (StatusCode::OK, body))
}

/// Serializes an error reply.
pub fn refusal(error: &Error) -> (StatusCode, Vec<u8>) {
    let status = StatusCode::from_u16(error.code.status());
    let body = serde_json::to_vec(error).unwrap_or_default();
    (status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR), body)
}

fn decode<M: DeserializeOwned>(body: &[u8]) -> Result<M, Error> {
    // Drop the parser's error: it could quote a customer-provided key.
    serde_json::from_slice(body).map_err(|_| Code::InvalidRequest.into())
}

fn encode<M: Message>(reply: &M::Reply) -> Result<Vec<u8>, Error> {
    serde_json::to_vec(reply)
        .map_err(|_| s3_error(&Cause::Encoding("a reply to the gateway").into()))
}

async fn claim_store(core: &Core, store: Option<&str>, body: &[u8]) -> Result<Vec<u8>, Error> {
    let ClaimStore { found } = decode(body)?;
    let claimed = object_store::claim(core, store, found.as_ref()).await;
    claimed.map_err(|failure| s3_error(&failure))?;
    object_store::require(core, store).await?;
    encode::<ClaimStore>(&Done {})
}

/// Ignores a gateway with another store. A periodic message must neither record its store nor log it.
async fn exchange_counts(core: &Core, store: Option<&str>, body: &[u8]) -> Result<Vec<u8>, Error> {
    let report: ExchangeCounts = decode(body)?;
    if !matches!(object_store::is_accepted(core, store), Ok(true)) {
        return Err(Error::new(Code::ServiceUnavailable, text::OTHER_STORE));
    }
    let tasks = counts::exchange(core, store.unwrap_or_default(), report).await;
    encode::<ExchangeCounts>(&tasks)
}

async fn admit_all(core: &Core, body: &[u8]) -> Result<Vec<u8>, Error> {
    let AdmitAll(batch) = decode(body)?;
    // A batch mixes accounts, so the waits of refusals for the audit log must not add up.
    let results = join_all(batch.iter().map(|admission| admit(core, admission))).await;
    encode::<AdmitAll>(&results)
}

fn find_region(core: &Core, body: &[u8]) -> Result<Vec<u8>, Error> {
    let FindRegion { bucket } = decode(body)?;
    encode::<FindRegion>(&find(core, &bucket)?.record.region.to_string())
}

async fn report_outcome(core: &Core, body: &[u8]) -> Result<Vec<u8>, Error> {
    let report: ReportOutcome = decode(body)?;
    events::finish(core, &report).await?;
    encode::<ReportOutcome>(&Done {})
}

/// Fails with SignatureDoesNotMatch, also if the upload's signing key has expired.
fn verify_chunks(core: &Core, message: &VerifyChunks) -> Result<Vec<u8>, Error> {
    let upload = core.forwards.upload(&core.env, &message.claim.key);
    let upload = upload.ok_or(Code::SignatureDoesNotMatch)?;
    let (timestamp, scope) = (upload.timestamp, &upload.scope);
    let mut chunks = Chunks::after(&upload.key, timestamp, scope, &message.claim.seed);
    for chunk in &message.chunks {
        chunks.verify(&chunk.digest, &chunk.signature)?;
    }
    if let Some(trailer) = &message.trailer {
        chunks.verify_trailer(&trailer.digest, &trailer.signature)?;
    }
    encode::<VerifyChunks>(&Done {})
}

async fn generate_key(core: &Core, body: &[u8]) -> Result<Vec<u8>, Error> {
    let GenerateOwnedKey { bucket } = decode(body)?;
    let generated = owned_keys::generate(core, &bucket).await;
    encode_and_zeroize(generated.map_err(|failure| s3_error(&failure))?)
}

/// Fails with AccessDenied if the key was not generated for this bucket ID.
async fn unwrap_key(core: &Core, body: &[u8]) -> Result<Vec<u8>, Error> {
    let UnwrapOwnedKey { bucket, sealed } = decode(body)?;
    let opened = owned_keys::unwrap(core, &bucket, &sealed).await;
    let opened = opened.map_err(|failure| s3_error(&failure))?;
    encode_and_zeroize(opened.ok_or(Code::AccessDenied)?)
}

fn encode_and_zeroize(mut key: OwnedKey) -> Result<Vec<u8>, Error> {
    let body = encode::<GenerateOwnedKey>(&key);
    key.plaintext.zeroize();
    body
}

/// Executes a bucket operation: a read here, and a change on the leader.
async fn bucket_request(core: &Core, path: &str, body: &[u8]) -> Result<Vec<u8>, Error> {
    let message: BucketRequest = decode(body)?;
    let Some(nodes) = core.nodes().filter(|_| is_change(core, &message)) else {
        return encode::<BucketRequest>(&answer_bucket_request(core, path, &message).await);
    };
    let (path, body) = (path.to_owned(), body.to_vec());
    match nodes.ask_leader(&ChangeBucket { path, body }).await {
        Ok(reply) => Ok(reply.into_bytes()),
        Err(nodes::LinkError::NotSent(_)) => Err(Error::new(Code::ServiceUnavailable, NO_LEADER)),
        Err(nodes::LinkError::Lost) => Err(s3_error(&StoreError::Uncertain.into())),
    }
}

/// Executes a bucket operation that changes nothing, for a client that bypasses the gateway. Any
/// other operation fails with MethodNotAllowed.
pub async fn read_bucket(core: &Core, head: Head, body: Vec<u8>) -> BucketResponse {
    let message = BucketRequest { head, body };
    if is_change(core, &message) {
        let request_id = uuid(&*core.env.random);
        return error_response(
            core,
            &message,
            &Code::MethodNotAllowed.into(),
            &request_id,
            "",
        );
    }
    answer_bucket_request(core, BucketRequest::PATH, &message).await
}

fn is_change(core: &Core, message: &BucketRequest) -> bool {
    let request = Request::parse(&message.head).ok();
    let known = request.and_then(|it| core.catalog.find(&SERVICE, it.route.operation.name()));
    known.is_some_and(|known| known.op.audit == AuditClass::Mutation)
}

/// Errors become part of the response for the client.
async fn answer_bucket_request(core: &Core, path: &str, message: &BucketRequest) -> BucketResponse {
    let request_id = uuid(&*core.env.random);
    let host_id = STANDARD.encode(sha256(&[request_id.as_bytes()]));
    let (result, is_uncopied) =
        uncopied::watch(pin!(execute(core, path, message, &request_id))).await;
    let mut response = match result {
        Ok(response) => response,
        Err(error) => error_response(core, message, &error, &request_id, &host_id),
    };
    let ids = [("x-amz-request-id", request_id), ("x-amz-id-2", host_id)];
    let ids = ids.map(|(name, id)| (name.to_owned(), id));
    response.headers.extend(ids);
    if is_uncopied {
        let header = (UNCOPIED_HEADER.to_owned(), "true".to_owned());
        response.headers.push(header);
    }
    response
}

fn error_response(
    core: &Core,
    message: &BucketRequest,
    error: &Error,
    request_id: &str,
    host_id: &str,
) -> BucketResponse {
    let path = message.head.target.split('?').next().unwrap_or_default();
    // SDKs use this header to find the bucket's Region, since a response to HEAD has no body.
    let address = Address::parse(path, message.head.host_bucket.as_deref()).unwrap_or_default();
    let bucket = address.bucket.and_then(|name| find(core, &name).ok());
    let region = bucket.map(|it| {
        (
            "x-amz-bucket-region".to_owned(),
            it.record.region.to_string(),
        )
    });
    let mut headers: Vec<(String, String)> = region.into_iter().collect();
    let mut body = String::new();
    if message.head.method != "HEAD" {
        headers.push(("content-type".to_owned(), "application/xml".to_owned()));
        body = match message.head.is_for_control() {
            true => error.control_body(request_id, host_id),
            false => error.body(path, request_id, host_id),
        };
    }
    BucketResponse {
        status: error.code.status(),
        headers,
        body,
        bucket: None,
    }
}

async fn execute(
    core: &Core,
    path: &str,
    message: &BucketRequest,
    request_id: &str,
) -> Result<BucketResponse, Error> {
    let request = Request::parse(&message.head)?;
    let route = request.route;
    if route.executor != Executor::Service {
        return Err(Code::MethodNotAllowed.into());
    }
    let bucket = existing_bucket(core, &request, route.level, route.operation);
    let known = bucket.as_ref().ok().and_then(Option::as_ref);
    let auth = Authentication::verify(core, &request, &region_of(known)?).await?;
    require_digest(&request, &message.body)?;
    let bucket = bucket?;
    if let Some(bucket) = &bucket {
        auth.require_region(bucket)?;
    }
    let name = route.operation.name();
    let known = core
        .catalog
        .find(&SERVICE, name)
        .ok_or(Code::MethodNotAllowed)?;
    let op = &known.op;
    let mut models = SERVICE.shapes.iter();
    let model = models.find(|model| model.name == name);
    let model = model.ok_or(Code::MethodNotAllowed)?;
    let (caller, region) = match (&auth.caller, &auth.region, &bucket) {
        (Some(caller), Some(region), _) => (caller.clone(), region.clone()),
        (Some(caller), None, Some(bucket)) if op.audit == AuditClass::Read => {
            (caller.clone(), bucket.record.region.clone())
        }
        // An anonymous caller whom a policy allows may read settings, but never change them.
        (None, _, Some(bucket)) if op.audit == AuditClass::Read => {
            let record = &bucket.record;
            (Caller::anonymous(record.account), record.region.clone())
        }
        _ => return Err(Code::AccessDenied.into()),
    };
    let input = Input::Json(wire::input(&request, &message.body, model.input)?);
    let source = auth.source(&message.head, &request);
    let mut call = Call::new(core, op, caller, region, request_id, source, input);
    call.is_dry_run = path == DryRun::PATH;
    let result = request::answer(&call, known.run).await;
    let output = result.map_err(|failure| {
        let error = call_error(&failure, request_id, name);
        match &request.address.bucket {
            Some(bucket) => error.with("BucketName", bucket),
            None => error,
        }
    })?;
    let Response { headers, body } = wire::response(name, model.output, &output);
    Ok(BucketResponse {
        status: success_status(route),
        headers,
        body,
        bucket: match route.operation {
            Operation::CreateBucket => created_bucket(core, &request)?,
            Operation::DeleteBucket | Operation::PutBucketVersioning => bucket,
            _ => None,
        }
        .map(|bucket| to_gateway_bucket(&bucket)),
    })
}

fn success_status(route: &Route) -> u16 {
    match route.operation {
        Operation::PutBucketPolicy | Operation::PutBucketTagging | Operation::TagResource => 204,
        _ if route.method == "DELETE" => 204,
        _ => 200,
    }
}

/// Looks up the operation's bucket, except for CreateBucket. Fails with NoSuchBucket, or in S3
/// Control with NoSuchResource.
fn existing_bucket(
    core: &Core,
    request: &Request,
    level: Level,
    operation: Operation,
) -> Result<Option<Arc<Bucket>>, Error> {
    match &request.address.bucket {
        Some(name) if level == Level::Bucket && operation != Operation::CreateBucket => {
            find(core, name).map(Some)
        }
        Some(name) if level == Level::Control => match find(core, name) {
            Err(error) if error.code == Code::NoSuchBucket => Err(Code::NoSuchResource.into()),
            found => found.map(Some),
        },
        _ => Ok(None),
    }
}

fn created_bucket(core: &Core, request: &Request) -> Result<Option<Arc<Bucket>>, Error> {
    let name = request.address.bucket.as_deref().unwrap_or_default();
    core.records
        .bucket(name)
        .map_err(|failure| s3_error(&failure))
}

/// Checks the body against `x-amz-content-sha256`. Chunked bodies, which no client sends for bucket
/// operations, fail with NotImplemented.
fn require_digest(request: &Request, body: &[u8]) -> Result<(), Error> {
    match request.header("x-amz-content-sha256") {
        None | Some("UNSIGNED-PAYLOAD") => Ok(()),
        Some(declared) if declared.starts_with("STREAMING-") => {
            Err(Error::new(Code::NotImplemented, text::NO_CHUNKS))
        }
        Some(declared) if declared == hex::encode(&sha256(&[body])) => Ok(()),
        Some(_) => Err(Code::XAmzContentSha256Mismatch.into()),
    }
}
