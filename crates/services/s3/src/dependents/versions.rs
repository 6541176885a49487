//! Authorizes and audits each object version that a gateway moves to another key, as an
//! UpdateObjectEncryption of the move's caller, and makes its KMS calls.
//!
//! Only the leader knows that caller, so other nodes pass these messages on to it.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use minicbor::{Decode, Encode};
use serde::Deserialize;
use strongroom_aws::s3::admission::{Admit, Details, Done, Head, KmsKey, ObjectState, Versioning};
use strongroom_aws::s3::moving::{
    AdmitMoves, AdmittedMove, MoveTask, ReportMoves, VERSIONS_MAX, VersionToMove,
};
use strongroom_aws::s3::{Code, Error, Request};
use strongroom_aws::text::NO_LEADER;
use strongroom_base::id::uuid;
use strongroom_base::{Secret, percent};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::nodes;
use strongroom_core::request::settled;
use strongroom_core::storage::buckets::Bucket;
use strongroom_core::threads::join::join_all;
use strongroom_core::unsealed::Core;
use zeroize::{Zeroize, ZeroizeOnDrop};

use super::{bucket_name, used_key};
use crate::authentication::Authentication;
use crate::counts::{self, Mover};
use crate::errors::{kms_error, s3_error};
use crate::keys::{self, KmsCaller};
use crate::object_encryption::ARN;
use crate::object_request::ObjectRequest;
use crate::{decision, events};

/// The most versions whose KMS calls run at the same time. Other requests run between such groups.
const CONCURRENCY_MAX: usize = 32;
/// This is less than the time that a gateway waits for its node.
const LEADER_TIMEOUT: Duration = Duration::from_secs(25);
const ENDED: &str = "The move has ended, because its command no longer runs.";

/// A gateway's message in JSON, on its way to the leader.
#[derive(Clone, Encode, Decode)]
pub(crate) enum MoveMessage {
    /// An [`AdmitMoves`].
    #[n(0)]
    Admit(#[cbor(n(0), with = "minicbor::bytes")] Vec<u8>),
    /// A [`ReportMoves`].
    #[n(1)]
    Report(#[cbor(n(0), with = "minicbor::bytes")] Vec<u8>),
}

impl nodes::Message for MoveMessage {
    const KIND: &'static str = "s3.move";
    /// Whether it succeeded, and the reply or the error in JSON.
    type Reply = Option<(bool, String)>;
}

/// The response of GenerateDataKey or Decrypt, in base64. The latter has no ciphertext.
#[derive(Deserialize, Zeroize, ZeroizeOnDrop)]
#[serde(rename_all = "PascalCase")]
struct DataKey {
    plaintext: String,
    #[serde(default)]
    ciphertext_blob: String,
}

/// The versions of one [`AdmitMoves`].
struct Batch<'b> {
    core: &'b Core,
    task: &'b MoveTask,
    mover: &'b Mover,
    bucket: &'b Bucket,
    /// The former bucket keys by ciphertext and context, and the new ones by context. They last for
    /// one batch, so KMS decides again for the next.
    bucket_keys: tokio::sync::Mutex<BTreeMap<BucketKeyName<'b>, Result<Arc<DataKey>, Error>>>,
}

type BucketKeyName<'n> = (Option<&'n str>, &'n BTreeMap<String, String>);

/// Handles the messages of other nodes. Does nothing on a single machine.
pub(crate) fn serve(core: &Arc<Core>) {
    core.handle(|core, message: MoveMessage| async move {
        Some(match answer(&core, &message).await {
            Ok(reply) => (true, reply),
            Err(error) => (false, serde_json::to_string(&error).ok()?),
        })
    });
}

/// Has the leader answer a gateway's message, and returns the reply in JSON.
pub(crate) async fn send(core: &Core, message: MoveMessage) -> Result<Vec<u8>, Error> {
    let Some(nodes) = core.nodes() else {
        return answer(core, &message).await.map(String::into_bytes);
    };
    let no_leader = || Error::new(Code::ServiceUnavailable, NO_LEADER);
    let leader = nodes.leader().ok_or_else(no_leader)?;
    match nodes.ask(leader, &message, LEADER_TIMEOUT).await {
        Ok(Some((true, reply))) => Ok(reply.into_bytes()),
        Ok(Some((false, error))) => Err(serde_json::from_str(&error).map_err(|_| no_leader())?),
        Ok(None) | Err(_) => Err(no_leader()),
    }
}

/// Checks the permissions for an object whose key is `*`, which only a Deny of all objects matches.
pub(super) async fn rehearse(
    core: &Core,
    task: &MoveTask,
    mover: &Mover,
    bucket: &Bucket,
) -> Result<(), Failure> {
    let arn = match bucket.record.encryption.uses_bucket_key {
        true => bucket.arn(),
        false => format!("{}/*", bucket.arn()),
    };
    let key = |id: &str| KmsKey {
        id: id.to_owned(),
        context: [(ARN.to_owned(), arn.clone())].into(),
    };
    let version = VersionToMove {
        key: "*".to_owned(),
        version: "null".to_owned(),
        state: ObjectState::default(),
        kms_key: key(&task.source),
        ciphertext: String::new(),
    };
    // The policies that name the former key have not been extended yet.
    let update = Update::new(core, (task, mover), &version, &task.source);
    let update = update.map_err(|_| Cause::Encoding("an object request"))?;
    let request = update.request(core, mover, bucket);
    settled(&core.records, || decision::decide(&request)).await?;
    let caller = kms_caller(core, mover, bucket);
    keys::rehearse_move(&caller, &version.kms_key, &key(&task.destination)).await
}

async fn answer(core: &Core, message: &MoveMessage) -> Result<String, Error> {
    let invalid = |_| Error::from(Code::InvalidRequest);
    let reply = match message {
        MoveMessage::Admit(body) => {
            let mut results = admit(core, &serde_json::from_slice(body).map_err(invalid)?).await?;
            let reply = serde_json::to_string(&results);
            for admitted in results.iter_mut().flatten() {
                admitted.former.zeroize();
                admitted.plaintext.zeroize();
            }
            reply
        }
        MoveMessage::Report(body) => {
            report(core, serde_json::from_slice(body).map_err(invalid)?).await;
            serde_json::to_string(&Done {})
        }
    };
    reply.map_err(|_| s3_error(&Cause::Encoding("a reply to the gateway").into()))
}

async fn admit(
    core: &Core,
    message: &AdmitMoves,
) -> Result<Vec<Result<AdmittedMove, Error>>, Error> {
    if message.versions.len() > VERSIONS_MAX {
        return Err(Code::InvalidRequest.into());
    }
    let now = core.env.clock.monotonic();
    let found = counts::with_moves(core, |moves| moves.find(now, &message.task));
    let (task, mover) = found.ok_or_else(|| Error::new(Code::AccessDenied, ENDED))?;
    let session = mover.caller.session.as_ref();
    if session.is_some_and(|session| core.has_expired(&session.record)) {
        return Err(Code::ExpiredToken.into());
    }
    let bucket = core.records.bucket(&task.bucket.name);
    let bucket = bucket.map_err(|failure| s3_error(&failure))?;
    let bucket = bucket.filter(|bucket| bucket.record.id == task.bucket.id);
    let bucket = bucket.ok_or(Code::NoSuchBucket)?;
    // The new key must know this dependent before it has an object.
    let used = used_key(&bucket.record, task.destination.clone());
    used.remember(core).await;
    let batch = Batch {
        core,
        task: &task,
        mover: &mover,
        bucket: &bucket,
        bucket_keys: tokio::sync::Mutex::default(),
    };
    let mut results = Vec::new();
    for versions in message.versions.chunks(CONCURRENCY_MAX) {
        results.extend(join_all(versions.iter().map(|version| batch.admit(version))).await);
        tokio::task::yield_now().await;
    }
    Ok(results)
}

async fn report(core: &Core, report: ReportMoves) {
    // An event that is no longer pending has been written as `OutcomeUnknown`, and `finish` logs
    // any other cause.
    join_all(report.outcomes.iter().map(|it| events::finish(core, it))).await;
    counts::report_move(core, &report.task, report.moved, report.end);
}

impl<'b> Batch<'b> {
    async fn admit(&self, version: &'b VersionToMove) -> Result<AdmittedMove, Error> {
        let (task, from) = (self.task, &version.kms_key);
        // The caller has agreed only to the use of this key for this bucket.
        let bucket = from.context.get(ARN).and_then(|arn| bucket_name(arn));
        if from.id != task.source || bucket != Some(&task.bucket.name) {
            return Err(Code::InvalidRequest.into());
        }
        let update = Update::new(self.core, (task, self.mover), version, &task.destination)?;
        let request = update.request(self.core, self.mover, self.bucket);
        let admitted = self.authorize(&request, version).await;
        if let Err(error) = &admitted {
            events::record_refusal(&request, error).await?;
        }
        admitted
    }

    async fn authorize(
        &self,
        request: &ObjectRequest<'_>,
        version: &'b VersionToMove,
    ) -> Result<AdmittedMove, Error> {
        let allowed = settled(&self.core.records, || decision::decide(request)).await;
        allowed.map_err(|failure| s3_error(&failure))?;
        let former = self.data_key(version, Some(&version.ciphertext)).await?;
        let new = self.data_key(version, None).await?;
        let is_audited = events::begin(request)?;
        Ok(AdmittedMove {
            former: former.plaintext.clone(),
            plaintext: new.plaintext.clone(),
            ciphertext: new.ciphertext_blob.clone(),
            audited_as: is_audited.then(|| request.admission.request_id.to_string()),
        })
    }

    /// Decrypts the data key `ciphertext`, or else generates one under the new key.
    async fn data_key(
        &self,
        version: &'b VersionToMove,
        ciphertext: Option<&'b str>,
    ) -> Result<Arc<DataKey>, Error> {
        let name = (ciphertext, &version.kms_key.context);
        if version.state.bucket_key.is_none() {
            return self.call_kms(name).await;
        }
        let mut known = self.bucket_keys.lock().await;
        if let Some(result) = known.get(&name) {
            return result.clone();
        }
        let result = self.call_kms(name).await;
        known.insert(name, result.clone());
        result
    }

    async fn call_kms(
        &self,
        (ciphertext, context): BucketKeyName<'_>,
    ) -> Result<Arc<DataKey>, Error> {
        let (operation, id, member) = match ciphertext {
            Some(blob) => ("Decrypt", &self.task.source, ("CiphertextBlob", blob)),
            None => ("GenerateDataKey", &self.task.destination, keys::KEY_SPEC),
        };
        let key = KmsKey {
            id: id.clone(),
            context: context.clone(),
        };
        let caller = kms_caller(self.core, self.mover, self.bucket);
        // Boxed, so that it does not enlarge the future of every version.
        let body = Box::pin(keys::send(&caller, operation, &key, member)).await;
        let body = Secret::new(body.map_err(|failure| kms_error(&failure))?);
        let key = serde_json::from_slice(body.expose()).map(Arc::new);
        key.map_err(|_| s3_error(&Cause::Encoding("the response of KMS").into()))
    }
}

fn kms_caller<'c>(core: &'c Core, mover: &'c Mover, bucket: &'c Bucket) -> KmsCaller<'c> {
    KmsCaller {
        core,
        caller: &mover.caller,
        region: &bucket.record.region,
    }
}

/// The UpdateObjectEncryption request that policies and trails see for the move of a version.
struct Update {
    admission: Admit<'static>,
    parsed: Request,
    auth: Authentication,
    key_arn: String,
}

impl Update {
    fn new(
        core: &Core,
        (task, mover): (&MoveTask, &Mover),
        version: &VersionToMove,
        key_arn: &str,
    ) -> Result<Self, Error> {
        let mut target = format!("/{}/", task.bucket.name);
        percent::encode(version.key.as_bytes(), &mut target);
        target.push_str("?encryption");
        if task.bucket.versioning != Versioning::Never {
            target.push_str("&versionId=");
            percent::encode(version.version.as_bytes(), &mut target);
        }
        let head = Head {
            method: "PUT".to_owned(),
            target,
            headers: Vec::new(),
            peer: mover.source.address,
            is_secure: mover.source.is_secure,
            is_trusted_loopback: false,
            host_bucket: None,
            tls_version: None,
            form: None,
        };
        let to = KmsKey {
            id: key_arn.to_owned(),
            context: version.kms_key.context.clone(),
        };
        let from = Some(version.kms_key.clone());
        Ok(Self {
            parsed: Request::parse(&head)?,
            admission: Admit {
                head: Cow::Owned(head),
                object: Some(version.state.clone()),
                request_id: Cow::Owned(uuid(&*core.env.random)),
                details: Details::KeyChange { from, to },
            },
            auth: Authentication::of_caller(mover.caller.clone()),
            key_arn: key_arn.to_owned(),
        })
    }

    fn request<'r>(
        &'r self,
        core: &'r Core,
        mover: &Mover,
        bucket: &'r Bucket,
    ) -> ObjectRequest<'r> {
        ObjectRequest {
            core,
            admission: &self.admission,
            parsed: &self.parsed,
            auth: &self.auth,
            caller: mover.caller.clone(),
            source: mover.source.clone(),
            bucket,
            arn: self.parsed.address.arn(bucket.record.region.partition()),
            source_bucket: None,
            kms_key: Some(self.key_arn.clone()),
        }
    }
}
