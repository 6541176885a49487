//! The one object store of a cluster. The first gateway records its folder or store, and every
//! message of a gateway with another one is refused. A single machine records nothing.

use std::sync::{Mutex, PoisonError};

use minicbor::{Decode, Encode};
use strongroom_aws::s3::admission::{Bucket as GatewayBucket, FOLDER_PREFIX, StoreCheck};
use strongroom_aws::s3::{Code, Error};
use strongroom_aws::text::s3 as text;
use strongroom_base::UnixMillis;
use strongroom_core::access::guardrails::Unchanged;
use strongroom_core::audit::server_events;
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::nodes::Nodes;
use strongroom_core::storage::records::{BucketRecord, Millis, Stored, records};
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_store::{Expect, Name, Table};

use super::admission::to_gateway_bucket;
use super::errors::s3_error;

/// The number of buckets that a gateway looks for in its store.
const PROOF_BUCKETS_MAX: usize = 8;
/// The number of buckets per read.
const PAGE_SIZE: usize = 32;

/// The store that all gateways must use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ObjectStoreRecord {
    /// Its name, as gateways send it. Absent until the next gateway after `s3 forget-store`.
    #[n(0)]
    name: Option<String>,
    /// The name of the node that has the folder. A copy on another node is another store.
    #[n(1)]
    node: Option<String>,
    /// When an operator last replaced the store. Older buckets need not be in it.
    #[n(2)]
    replaced: Option<Millis>,
    /// The name and ID of a bucket that a gateway has found in the store.
    #[n(3)]
    witness: Option<(String, String)>,
}

records!(ObjectStoreRecord);

/// The last refusal that was logged, so that a busy gateway does not repeat it.
#[derive(Default)]
struct LastRefusal(Mutex<String>);

/// Answers [`CheckStore`](strongroom_aws::s3::admission::CheckStore) for the store `name`.
pub(super) fn check(core: &Core, name: Option<&str>) -> Result<StoreCheck, Failure> {
    let (mut buckets, mut is_proof) = (Vec::new(), false);
    if let Some(nodes) = core.nodes() {
        let record = read(core)?.map(|stored| stored.record).unwrap_or_default();
        if let Some(reason) = mismatch(nodes, &record, name) {
            return Ok(StoreCheck::Refused(reason));
        }
        // If the witness is damaged, the other buckets must prove the store.
        let witness = skip_damage(witness(core, &record))?;
        is_proof = !matches!(witness, Some(None));
        buckets.extend(witness.flatten());
        buckets.extend(some_buckets(core, record.replaced)?);
        buckets.dedup_by(|one, other| one.id == other.id);
        // The first gateway must have the objects from before the move to etcd.
        is_proof |= record.name.is_none() && !buckets.is_empty();
    }
    Ok(StoreCheck::Accepted { buckets, is_proof })
}

/// Records the store `name` if it is the first, and `found` if the store has no witness.
pub(super) async fn claim(
    core: &Core,
    name: Option<&str>,
    found: Option<&GatewayBucket>,
) -> Result<(), Failure> {
    let Some(nodes) = core.nodes() else {
        return Ok(());
    };
    let stored = read(core)?;
    let before = (stored.as_ref()).map_or_else(Default::default, |it| it.record.clone());
    if mismatch(nodes, &before, name).is_some() {
        return Ok(());
    }
    let mut record = before.clone();
    record.name = name.map(str::to_owned);
    let is_folder = name.is_some_and(|name| name.starts_with(FOLDER_PREFIX));
    record.node = is_folder.then(|| nodes.name().to_owned());
    if let (Some(None), Some(found)) = (skip_damage(witness(core, &record))?, found) {
        record.witness = Some((found.name.clone(), found.id.clone()));
    }
    if record == before {
        return Ok(());
    }
    let changes = put(stored.as_ref(), &record);
    match core.records.commit_from_any_node(changes).await {
        // Another gateway was first, and `require` compares the two.
        Err(Failure::Conflict) => Ok(()),
        result => result,
    }
}

/// Returns whether `name` is the cluster's store, without recording it.
pub(super) fn is_accepted(core: &Core, name: Option<&str>) -> Result<bool, Failure> {
    let Some(nodes) = core.nodes() else {
        return Ok(true);
    };
    let record = read(core)?.map(|stored| stored.record).unwrap_or_default();
    Ok(record.name.is_some() && mismatch(nodes, &record, name).is_none())
}

/// Fails with ServiceUnavailable unless `name` is the cluster's store.
pub(super) async fn require(core: &Core, name: Option<&str>) -> Result<(), Error> {
    let Some(nodes) = core.nodes() else {
        return Ok(());
    };
    let record = recorded(core, name).await;
    let record = record.map_err(|failure| s3_error(&failure))?;
    let reason = match (mismatch(nodes, &record, name), &record.name) {
        (None, Some(_)) => return Ok(()),
        (None, None) => {
            "no gateway has connected with a store that holds the cluster's buckets".to_owned()
        }
        (Some(reason), _) => reason,
    };
    let last = core.extensions.get::<LastRefusal>();
    let mut last = last.0.lock().unwrap_or_else(PoisonError::into_inner);
    if *last != reason {
        tracing::error!(reason, "refusing the requests of an S3 gateway");
        *last = reason;
    }
    Err(Error::new(Code::ServiceUnavailable, text::OTHER_STORE))
}

/// Lets the next gateway record its store, and audits that as `ForgetObjectStore`.
pub async fn forget(core: &Core) -> Result<(), Unchanged> {
    if core.nodes().is_none() {
        let reason =
            "a single server does not record its store; start the gateway with the new one";
        return Err(Unchanged::Refused(reason.to_owned()));
    }
    core.check_room()?;
    let record = ObjectStoreRecord {
        replaced: Some(core.env.clock.now().into()),
        ..ObjectStoreRecord::default()
    };
    let event = server_events::of_server(&core.env, "ForgetObjectStore").map_err(Failure::from)?;
    let encoded = server_events::encoded(&event)?;
    let changes = put(read(core)?.as_ref(), &record).put_outbox(&event.event_id, &encoded);
    Ok(core.records.commit(changes).await?)
}

/// Returns the record. If it names no store and there are no buckets to prove one, `name` is first
/// written to it.
async fn recorded(core: &Core, name: Option<&str>) -> Result<ObjectStoreRecord, Failure> {
    let current = || Ok::<_, Failure>(read(core)?.map(|it| it.record).unwrap_or_default());
    let record = current()?;
    if record.name.is_some() || !some_buckets(core, record.replaced)?.is_empty() {
        return Ok(record);
    }
    claim(core, name, None).await?;
    current()
}

/// Returns the bucket that the store is known to hold, unless it has been deleted.
fn witness(core: &Core, record: &ObjectStoreRecord) -> Result<Option<GatewayBucket>, Failure> {
    let Some((name, id)) = &record.witness else {
        return Ok(None);
    };
    let bucket = core.records.bucket(name)?.filter(|it| it.record.id == *id);
    Ok(bucket.as_deref().map(to_gateway_bucket))
}

/// Returns the cause and remedy if a gateway of this node must not use the store `name`.
fn mismatch(nodes: &Nodes, record: &ObjectStoreRecord, name: Option<&str>) -> Option<String> {
    let Some(name) = name else {
        return Some("the gateway does not name its store; upgrade it".to_owned());
    };
    let recorded = record.name.as_deref()?;
    let replace = "to replace it, stop all gateways and run `strongroom s3 forget-store`";
    let Some(node) = &record.node else {
        return (recorded != name).then(|| {
            format!(
                "the cluster keeps its objects in {recorded}, but this gateway uses {name}; \
                 pass the same --store to all gateways or, {replace}"
            )
        });
    };
    (recorded != name || node != nodes.name()).then(|| {
        format!(
            "the cluster keeps its objects in {recorded} on node {node}, but this gateway uses {name}; \
             a folder allows one gateway, and several need the same --store; {replace}"
        )
    })
}

/// Returns some of the buckets that were created after the store was last replaced.
fn some_buckets(core: &Core, replaced: Option<Millis>) -> Result<Vec<GatewayBucket>, Failure> {
    let is_newer =
        |created| replaced.is_none_or(|it| UnixMillis::from(it) < UnixMillis::from(created));
    let (mut buckets, mut after, mut completeness) = (Vec::new(), None, Ok(()));
    loop {
        let page = core.records.list_readable::<BucketRecord>(
            Table::Buckets,
            &[],
            after.as_ref(),
            PAGE_SIZE,
        )?;
        completeness = completeness.and(page.require_complete());
        let newer = page
            .records
            .iter()
            .map(|stored| &stored.record)
            .filter(|record| is_newer(record.created));
        for record in newer.take(PROOF_BUCKETS_MAX - buckets.len()) {
            let bucket = core.records.bucket(&record.name)?;
            buckets.extend(bucket.as_deref().map(to_gateway_bucket));
        }
        after = page.next;
        if after.is_none() || buckets.len() == PROOF_BUCKETS_MAX {
            // An empty list would let any store be accepted.
            if buckets.is_empty() {
                completeness?;
            }
            return Ok(buckets);
        }
    }
}

fn read(core: &Core) -> Result<Option<Stored<ObjectStoreRecord>>, Failure> {
    core.records.read(&Name::new(Table::ObjectStore, &[]))
}

fn put(stored: Option<&Stored<ObjectStoreRecord>>, record: &ObjectStoreRecord) -> Changes {
    let expect = stored.map_or(Expect::Absent, |stored| Expect::At(stored.version));
    Changes::default().put(Name::new(Table::ObjectStore, &[]), expect, record)
}

#[cfg(test)]
mod tests {
    use strongroom_base::hex;

    use super::*;
    use strongroom_core::storage::records::Record;

    #[test]
    fn record_bytes_do_not_change() {
        let record = ObjectStoreRecord {
            name: Some("n".into()),
            node: Some("a".into()),
            replaced: Some(Millis(3)),
            witness: Some(("b".into(), "i".into())),
        };
        assert_eq!(hex::encode(&record.to_bytes()), "0184616e6161038261626169");
        assert_eq!(Record::from_bytes(&record.to_bytes()), Ok(record));
    }
}
