//! Moves the objects of a bucket to another KMS key, under new content keys. The service authorizes
//! each version for the caller of the move, and supplies its data keys.

mod reencryption;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_aws::s3::admission::{Outcome, ReportOutcome};
use strongroom_aws::s3::moving::{
    AdmitMoves, AdmittedMove, MoveEnd, MoveTask, ReportMoves, VERSIONS_MAX, VersionToMove,
};
use strongroom_aws::s3::{Code, Error};
use strongroom_base::Instant;
use strongroom_workers::BoxFuture;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::JoinSet;

use self::reencryption::Reencryption;
use crate::gateway::{Gateway, object_state};
use crate::keys::kms_key;
use crate::object::{Envelope, ObjectName, Wrapped};
use crate::reader::Opened;
use crate::service::wrapping_key;
use crate::store::{
    Entry, ListOptions, Lookup, NOT_OURS, PAGE_ENTRIES_MAX, Page, Rewrite, StoreError,
    StoredObject, replaced,
};

/// A batch ends at this much content, so that a version is moved soon after its authorization.
const BATCH_BYTES_MAX: u64 = 64 << 20;
/// Several batches overlap, so that neither the service nor the store waits for the other.
const BATCHES_MAX: usize = 3;
/// The service reads at most one megabyte.
const MESSAGE_BYTES_MAX: usize = 256 << 10;
/// Many small objects of a folder share one commit. Anything else has a file or a connection, and
/// buffers of up to a megabyte, and so takes [`LARGE_PERMITS`].
const PERMITS: usize = 256;
const LARGE_PERMITS: u32 = 16;
const SMALL_BYTES_MAX: u64 = 16 << 10;
/// How often a version is tried if it keeps changing, or a server is busy. The pause doubles.
const ATTEMPTS_MAX: u32 = 7;
const FIRST_PAUSE: Duration = Duration::from_millis(50);

/// One pass through a bucket.
struct Pass {
    gateway: Arc<Gateway>,
    task: MoveTask,
    permits: Semaphore,
    end: Mutex<MoveEnd>,
}

/// A listed version, or without an ID the current one.
#[derive(Clone)]
struct Listed {
    key: String,
    version: Option<String>,
    size: u64,
}

/// A version under the former key.
struct Found {
    listed: Listed,
    stored: StoredObject,
    envelope: Envelope,
}

/// The versions that an attempt has not moved, with their errors.
type Failures = Vec<(Listed, Error)>;

/// Runs `task` and reports its end. Dropping the future stops it, and leaves every version readable.
pub(crate) async fn run(gateway: Arc<Gateway>, task: MoveTask) {
    let pass = Arc::new(Pass {
        gateway,
        task,
        permits: Semaphore::new(PERMITS),
        end: Mutex::default(),
    });
    let mut batches = JoinSet::new();
    let listed = pass.start_batches(&mut batches).await;
    batches.join_all().await;
    let end = MoveEnd {
        interruption: listed.err().map(|error| pass.store_error(error).message),
        ..std::mem::take(&mut *pass.end())
    };
    let report = ReportMoves {
        end: Some(end),
        ..ReportMoves::default()
    };
    pass.report(report).await;
}

impl Pass {
    async fn start_batches(self: &Arc<Self>, batches: &mut JoinSet<()>) -> Result<(), StoreError> {
        self.gateway.store.find_bucket(&self.task.bucket).await?;
        let mut options = ListOptions {
            bucket: self.task.bucket.name.clone(),
            max: PAGE_ENTRIES_MAX,
            ..ListOptions::default()
        };
        let mut version_after = String::new();
        loop {
            let page = self.list(options.clone(), version_after).await?;
            let weigh = |listed: &Listed| listed.size;
            let listed = page.entries.into_iter().filter_map(|entry| match entry {
                Entry::Item(listed) => Some(listed),
                Entry::Prefix(_) => None,
            });
            for batch in split(listed, weigh, BATCH_BYTES_MAX) {
                if batches.len() >= BATCHES_MAX
                    && let Some(Err(error)) = batches.join_next().await
                {
                    return Err(StoreError::Failed(error.to_string()));
                }
                let batch: BoxFuture<'static, ()> = Box::pin(Arc::clone(self).move_batch(batch));
                batches.spawn(batch);
            }
            let Some(next) = page.next else {
                return Ok(());
            };
            (options.after, version_after) = (next, page.next_id.unwrap_or_default());
        }
    }

    /// Lists the versions that the store can rewrite.
    async fn list(
        &self,
        options: ListOptions,
        version_after: String,
    ) -> Result<Page<Listed>, StoreError> {
        let store = &self.gateway.store;
        if !store.rewrites_in_place() {
            return Ok(store.list(options).await?.filter_map(|object| {
                Some(Listed {
                    key: object.key,
                    version: None,
                    size: object.size,
                })
            }));
        }
        let page = store.list_versions(options, version_after).await?;
        Ok(page.filter_map(|listed| {
            (!listed.is_marker).then_some(Listed {
                key: listed.object.key,
                version: Some(listed.version),
                size: listed.object.size,
            })
        }))
    }

    async fn move_batch(self: Arc<Self>, mut batch: Vec<Listed>) {
        for attempt in 1..=ATTEMPTS_MAX {
            for (listed, error) in self.attempt(std::mem::take(&mut batch)).await {
                if attempt < ATTEMPTS_MAX && is_transient(&error) {
                    batch.push(listed);
                    continue;
                }
                let mut end = self.end();
                end.failed += 1;
                end.first_failure.get_or_insert((listed.key, error.message));
            }
            if batch.is_empty() {
                return;
            }
            tokio::time::sleep(FIRST_PAUSE * (1 << (attempt - 1))).await;
        }
    }

    /// Every attempt begins with a lookup, because a replacement may be under the former key too.
    async fn attempt(self: &Arc<Self>, batch: Vec<Listed>) -> Failures {
        let find = |listed: Listed| {
            let pass = Arc::clone(self);
            async move { pass.find(&listed).await.map_err(|error| (listed, error)) }
        };
        let (mut found, mut failures) = (Vec::new(), Vec::new());
        let (lookups, mut results) = (batch.into_iter().map(find), Vec::new());
        if self.gateway.store.rewrites_in_place() {
            // A folder answers at once, but takes a thread and a page cache for each concurrent lookup.
            for lookup in lookups {
                results.push(lookup.await);
                tokio::task::consume_budget().await;
            }
        } else {
            results = concurrently(lookups).await;
        }
        for result in results {
            match result {
                Ok(version) => found.extend(version),
                Err(failure) => failures.push(failure),
            }
        }
        let weigh = |(_, version): &(Found, VersionToMove)| {
            serde_json::to_vec(version).map_or(0, |json| json.len() as u64)
        };
        for message in split(found, weigh, MESSAGE_BYTES_MAX as u64) {
            let (found, versions) = message.into_iter().unzip();
            failures.extend(self.admit_and_rewrite(found, versions).await);
        }
        failures
    }

    /// Returns `None` if the version is gone, or is not under the former key.
    async fn find(&self, listed: &Listed) -> Result<Option<(Found, VersionToMove)>, Error> {
        let (name, version) = (self.name(listed), listed.version.as_deref());
        let _permit = self.permit(0).await?;
        let stored = match self
            .gateway
            .store
            .find(name.bucket, name.key, version)
            .await
        {
            Ok(Lookup::Object(stored)) => *stored,
            Ok(Lookup::Missing | Lookup::DeleteMarker(_)) | Err(StoreError::Corrupt(NOT_OURS)) => {
                return Ok(None);
            }
            Err(error) => return Err(self.store_error(error)),
        };
        let envelope = Envelope::decode(&stored.attributes.envelope);
        let envelope = envelope.map_err(|corrupt| self.store_error(corrupt.into()))?;
        let kms_key = kms_key(&envelope.wrapped, name).filter(|key| key.id == self.task.source);
        let (Some(kms_key), Wrapped::Kms { ciphertext, .. }) = (kms_key, &envelope.wrapped) else {
            return Ok(None);
        };
        let version = VersionToMove {
            key: listed.key.clone(),
            version: stored.version.clone(),
            state: object_state(name, &stored.attributes)?,
            kms_key,
            ciphertext: STANDARD.encode(ciphertext),
        };
        let found = Found {
            listed: listed.clone(),
            stored,
            envelope,
        };
        Ok(Some((found, version)))
    }

    async fn admit_and_rewrite(
        self: &Arc<Self>,
        found: Vec<Found>,
        versions: Vec<VersionToMove>,
    ) -> Failures {
        let (task, started) = (self.task.id.clone(), self.gateway.env.clock.monotonic());
        let admitted = self
            .gateway
            .service
            .call(&AdmitMoves { task, versions })
            .await;
        let admitted = admitted.and_then(|results| match results.len() == found.len() {
            true => Ok(results),
            false => Err(Code::InternalError.into()),
        });
        let admitted = match admitted {
            Ok(admitted) => admitted,
            Err(error) => {
                return Vec::from_iter(found.into_iter().map(|it| (it.listed, error.clone())));
            }
        };
        let rewrite = |(found, admitted): (Found, Result<AdmittedMove, Error>)| {
            let pass = Arc::clone(self);
            async move {
                let audited_as = admitted.as_ref().ok().and_then(|it| it.audited_as.clone());
                let result = match admitted {
                    Ok(admitted) => pass.rewrite(&found, admitted, started).await,
                    Err(error) => Err(error),
                };
                (found.listed, audited_as, result)
            }
        };
        let (mut report, mut failures) = (ReportMoves::default(), Vec::new());
        let results = concurrently(found.into_iter().zip(admitted).map(rewrite)).await;
        for (listed, audited_as, result) in results {
            let outcome = audited_as.map(|request_id| self.outcome(request_id, &result));
            report.outcomes.extend(outcome);
            match result {
                Ok(()) => report.moved += 1,
                Err(error) => failures.push((listed, error)),
            }
        }
        self.report(report).await;
        failures
    }

    async fn rewrite(
        &self,
        found: &Found,
        admitted: AdmittedMove,
        started: Instant,
    ) -> Result<(), Error> {
        let (gateway, name, stored) = (&self.gateway, self.name(&found.listed), &found.stored);
        let (former, wrapping) = (
            wrapping_key(admitted.former),
            wrapping_key(admitted.plaintext),
        );
        let (former, wrapping) = (former?, wrapping?);
        let mut wrapped = found.envelope.wrapped.clone();
        if let Wrapped::Kms {
            key, ciphertext, ..
        } = &mut wrapped
        {
            key.clone_from(&self.task.destination);
            *ciphertext = STANDARD
                .decode(&admitted.ciphertext)
                .map_err(|_| Code::InternalError)?;
        }
        let _permit = self.permit(stored.size).await?;
        let rewritten = async {
            let opened = Opened::read(stored, found.envelope.open(name, &former)?).await?;
            let key = gateway.keys.generate_content_key();
            let envelope =
                Envelope::seal(gateway.env.random_bytes(), name, wrapped, &wrapping, &key);
            let mut stream = Reencryption::new(&gateway.env, stored, &opened, key, started).await?;
            let rewrite = Rewrite {
                bucket: &self.task.bucket,
                key: name.key,
                stored,
                envelope: envelope.encode(),
                lengths: stream.lengths(),
            };
            gateway.store.rewrite(rewrite, &mut stream).await
        };
        rewritten.await.map_err(|error| self.store_error(error))
    }

    fn outcome(&self, request_id: String, result: &Result<(), Error>) -> ReportOutcome {
        let key = "x-amz-server-side-encryption-aws-kms-key-id";
        let (outcome, response_headers) = match result {
            Ok(()) => (
                Outcome::Succeeded,
                vec![(key.to_owned(), self.task.destination.clone())],
            ),
            Err(error) => (Outcome::Failed(error.clone()), Vec::new()),
        };
        ReportOutcome {
            request_id,
            outcome,
            response_headers,
            failed_deletions: [].into(),
        }
    }

    /// If the end is lost, the service hands out the task again.
    async fn report(&self, report: ReportMoves) {
        let task = self.task.id.clone();
        let report = ReportMoves { task, ..report };
        self.gateway.service.call_quietly(&report).await;
    }

    async fn permit(&self, size: u64) -> Result<SemaphorePermit<'_>, Error> {
        let is_small = size <= SMALL_BYTES_MAX && self.gateway.store.rewrites_in_place();
        let permit = self
            .permits
            .acquire_many(if is_small { 1 } else { LARGE_PERMITS });
        permit.await.map_err(|_| Code::InternalError.into())
    }

    fn name<'n>(&'n self, listed: &'n Listed) -> ObjectName<'n> {
        ObjectName {
            bucket: &self.task.bucket.name,
            key: &listed.key,
        }
    }

    fn end(&self) -> MutexGuard<'_, MoveEnd> {
        self.end.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Converts a store error for the caller of the move. Only the log gets the store's own words.
    fn store_error(&self, error: StoreError) -> Error {
        match error {
            StoreError::Replaced => replaced(),
            StoreError::Client(error) => error,
            StoreError::Failed(reason) => {
                let bucket = self.task.bucket.name.as_str();
                tracing::error!(reason, bucket, "cannot move objects to another KMS key");
                let text = "the object store failed; the S3 gateway's log has the cause";
                Error::new(Code::ServiceUnavailable, text)
            }
            error => Error::new(Code::InternalError, error.to_string()),
        }
    }
}

fn is_transient(error: &Error) -> bool {
    matches!(
        error.code,
        Code::SlowDown | Code::ServiceUnavailable | Code::ConditionalRequestConflict
    ) || error.exception.as_deref() == Some("ThrottlingException")
}

/// Splits `items` into groups of at most [`VERSIONS_MAX`]. Only a single item can exceed `weight_max`.
fn split<T>(
    items: impl IntoIterator<Item = T>,
    weigh: impl Fn(&T) -> u64,
    weight_max: u64,
) -> Vec<Vec<T>> {
    let (mut groups, mut total) = (Vec::<Vec<T>>::new(), 0_u64);
    for item in items {
        let weight = weigh(&item);
        total = total.saturating_add(weight);
        match groups.last_mut() {
            Some(last) if last.len() < VERSIONS_MAX && total <= weight_max => last.push(item),
            _ => {
                total = weight;
                groups.push(vec![item]);
            }
        }
    }
    groups
}

/// Runs `tasks` at the same time, and returns their results in any order.
async fn concurrently<T: Send + 'static>(
    tasks: impl Iterator<Item = impl Future<Output = T> + Send + 'static>,
) -> Vec<T> {
    JoinSet::from_iter(tasks).join_all().await
}
