//! The one object store of a cluster. The first gateway records its folder or store, and every
//! message of a gateway with another one is refused. A single machine records nothing.

use std::sync::{Mutex, PoisonError};

use minicbor::{Decode, Encode};
use strongroom_aws::s3::admission::{Bucket as GatewayBucket, FOLDER_PREFIX, StoreCheck};
use strongroom_aws::s3::{Code, Error};
use strongroom_aws::text::s3 as text;
use strongroom_base::UnixMillis;
use strongroom_store::{Expect, Name, Table};

use super::admission::to_gateway_bucket;
use super::errors::s3_error;
use crate::access::guardrails::Unchanged;
use crate::audit::server_events;
use crate::failure::{Failure, Unreadable};
use crate::kms::Kms;
use crate::nodes::{NodeId, Nodes};
use crate::storage::records::{BucketRecord, Millis, Stored, records};
use crate::storage::repository::Changes;

/// The number of buckets of which a store must hold one.
const PROOF_BUCKETS_MAX: usize = 8;
/// The number of buckets per read.
const PAGE_SIZE: usize = 32;

/// The store that all gateways must use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ObjectStoreRecord {
    /// Its name, as gateways send it. Absent until the next gateway after `s3 forget-store`.
    #[n(0)]
    name: Option<String>,
    /// The node that has the folder. A copy of the folder on another node is another store.
    #[n(1)]
    node: Option<NodeId>,
    /// When an operator last replaced the store. Older buckets need not be in it.
    #[n(2)]
    replaced: Option<Millis>,
}

records!(ObjectStoreRecord);

/// The last refusal that was logged, so that a busy gateway does not repeat it.
#[derive(Default)]
struct LastRefusal(Mutex<String>);

/// Answers [`CheckStore`](strongroom_aws::s3::admission::CheckStore) for the store `name`.
pub(super) fn check(kms: &Kms, name: Option<&str>) -> Result<StoreCheck, Failure> {
    let Some(nodes) = kms.nodes() else {
        return Ok(StoreCheck::Accepted(Vec::new()));
    };
    let record = read(kms)?.map(|stored| stored.record).unwrap_or_default();
    match mismatch(nodes, &record, name) {
        Some(reason) => Ok(StoreCheck::Refused(reason)),
        None => Ok(StoreCheck::Accepted(proof_buckets(kms, record.replaced)?)),
    }
}

/// Fails with ServiceUnavailable unless `name` is the cluster's store. The first name is recorded.
pub(super) async fn require(kms: &Kms, name: Option<&str>) -> Result<(), Error> {
    let Some(nodes) = kms.nodes() else {
        return Ok(());
    };
    let record = claim(kms, nodes, name).await;
    let record = record.map_err(|failure| s3_error(&failure))?;
    let Some(reason) = mismatch(nodes, &record, name) else {
        return Ok(());
    };
    let last = kms.extensions.get::<LastRefusal>();
    let mut last = last.0.lock().unwrap_or_else(PoisonError::into_inner);
    if *last != reason {
        tracing::error!(reason, "refusing the requests of an S3 gateway");
        *last = reason;
    }
    Err(Error::new(Code::ServiceUnavailable, text::OTHER_STORE))
}

/// Lets the next gateway record its store, and audits that as `ForgetObjectStore`.
pub(crate) async fn forget(kms: &Kms) -> Result<(), Unchanged> {
    if kms.nodes().is_none() {
        let reason = "a single machine records no store; start the gateway with the new one";
        return Err(Unchanged::Refused(reason.to_owned()));
    }
    kms.check_room()?;
    let record = ObjectStoreRecord {
        replaced: Some(kms.env.clock.now().into()),
        ..ObjectStoreRecord::default()
    };
    let event = audit_event(kms).map_err(Failure::from)?;
    let encoded = server_events::encoded(&event)?;
    let changes = put(read(kms)?.as_ref(), &record).put_outbox(&event.event_id, &encoded);
    Ok(kms.records.commit(changes).await?)
}

fn audit_event(kms: &Kms) -> Result<strongroom_audit::Record, Unreadable> {
    // The store belongs to no account.
    let account = "000000000000".parse().map_err(|_| Unreadable)?;
    server_events::of_account(&kms.env, "ForgetObjectStore", &account)
}

/// Returns the record, after writing `name` to it if it names no store.
async fn claim(kms: &Kms, nodes: &Nodes, name: Option<&str>) -> Result<ObjectStoreRecord, Failure> {
    let stored = read(kms)?;
    let mut record = (stored.as_ref()).map_or_else(Default::default, |it| it.record.clone());
    let (None, Some(name)) = (&record.name, name) else {
        return Ok(record);
    };
    record.name = Some(name.to_owned());
    record.node = name.starts_with(FOLDER_PREFIX).then(|| nodes.id());
    let changes = put(stored.as_ref(), &record);
    match kms.records.commit_from_any_node(changes).await {
        Ok(()) => Ok(record),
        // Another request was first. Until this node has its record, the gateway is not admitted.
        Err(Failure::Conflict) => {
            let winner = read(kms)?.map(|stored| stored.record);
            (winner.filter(|winner| winner.name.is_some())).ok_or(Failure::Conflict)
        }
        Err(failure) => Err(failure),
    }
}

/// Returns the cause and remedy if a gateway of this node must not use the store `name`.
fn mismatch(nodes: &Nodes, record: &ObjectStoreRecord, name: Option<&str>) -> Option<String> {
    let Some(name) = name else {
        return Some("the gateway does not name its store; upgrade it".to_owned());
    };
    let recorded = record.name.as_deref()?;
    let replace = "to replace it, stop all gateways and run `strongroom s3 forget-store`";
    let Some(node) = record.node else {
        return (recorded != name).then(|| {
            format!(
                "the cluster keeps its objects in {recorded}, but this gateway uses {name}; \
                 pass the same --store to all gateways or, {replace}"
            )
        });
    };
    (recorded != name || node != nodes.id()).then(|| {
        let member = nodes.members().into_iter().find(|it| it.id == node);
        let place = member.map_or("a removed node".to_owned(), |it| {
            format!("node {}", it.name)
        });
        format!(
            "the cluster keeps its objects in {recorded} on {place}, but this gateway uses {name}; \
             a folder allows one gateway, and several need the same --store; {replace}"
        )
    })
}

/// Returns some of the buckets that must be in the store.
fn proof_buckets(kms: &Kms, replaced: Option<Millis>) -> Result<Vec<GatewayBucket>, Failure> {
    let is_newer =
        |created| replaced.is_none_or(|it| UnixMillis::from(it) < UnixMillis::from(created));
    let (mut buckets, mut after) = (Vec::new(), None);
    loop {
        let page =
            (kms.records).list::<BucketRecord>(Table::Buckets, &[], after.as_ref(), PAGE_SIZE)?;
        let newer = page
            .records
            .iter()
            .filter(|record| is_newer(record.created));
        for record in newer.take(PROOF_BUCKETS_MAX - buckets.len()) {
            let bucket = kms.records.bucket(&record.name)?;
            buckets.extend(bucket.as_deref().map(to_gateway_bucket));
        }
        after = page.next;
        if after.is_none() || buckets.len() == PROOF_BUCKETS_MAX {
            return Ok(buckets);
        }
    }
}

fn read(kms: &Kms) -> Result<Option<Stored<ObjectStoreRecord>>, Failure> {
    kms.records.read(&Name::new(Table::ObjectStore, &[]))
}

fn put(stored: Option<&Stored<ObjectStoreRecord>>, record: &ObjectStoreRecord) -> Changes {
    let expect = stored.map_or(Expect::Absent, |stored| Expect::At(stored.version));
    Changes::default().put(Name::new(Table::ObjectStore, &[]), expect, record)
}

#[cfg(test)]
mod tests {
    use strongroom_base::hex;

    use super::*;
    use crate::storage::records::Record;

    #[test]
    fn record_bytes_do_not_change() {
        let record = ObjectStoreRecord {
            name: Some("n".into()),
            node: Some(2),
            replaced: Some(Millis(3)),
        };
        assert_eq!(hex::encode(&record.to_bytes()), "0183616e0203");
        assert_eq!(Record::from_bytes(&record.to_bytes()), Ok(record));
    }
}
