//! Builds the audit records of actions that the server performs on its own or for an operator
//! (CloudTrail User Guide, non-API events).

use strongroom_audit::{Identity, Outcome, Record, Resource, Value};
use strongroom_base::Env;
use strongroom_base::id::{AccountId, Region, uuid};
use strongroom_key_protocol::anchor::Position;

use crate::audit::operator;
use crate::failure::{Cause, Failure};
use crate::key_process::anchor::Mismatch;
use crate::storage::key::Key;
use crate::storage::repository::Changes;

/// The Region in which global events are recorded, as for IAM.
const HOME_REGION: &str = "us-east-1";
/// The service name in the records of operator actions.
const OPERATORS: &str = "strongroom";
const ROLLBACK_EVENT: &str = "AcceptRollback";
/// The operation in the record of a standby's promotion, with which it takes over as the server.
pub const PROMOTION_EVENT: &str = "PromoteStandby";
const HOLD_EVENT: &str = "HoldServer";
/// The operations that put a copy of a server, such as a restored backup or a standby, into
/// service.
pub const RESTORING_EVENTS: [&str; 3] = [ROLLBACK_EVENT, PROMOTION_EVENT, HOLD_EVENT];

/// Returns whether `record` shows that a copy of a server was put into service. Before such a
/// record, the log lacks the calls that the original served after the copy was made.
pub fn ends_restore(record: &Record) -> bool {
    record.service == OPERATORS
        && matches!(record.outcome, Outcome::Success)
        && RESTORING_EVENTS.contains(&record.operation.as_str())
}

/// Encodes a record for the log or the outbox.
pub fn encoded(record: &Record) -> Result<Vec<u8>, Failure> {
    Ok(record.encode()?)
}

/// Returns the record of the KMS `operation` on `key`.
pub(crate) fn of_key(env: &Env, operation: &str, key: &Key) -> Record {
    let (account, region) = (&key.name.account, &key.name.region);
    Record {
        resources: vec![Resource::new(&key.arn)],
        ..event(env, "kms", operation, account, region.clone())
    }
}

/// Returns the record of the KMS `operation` on `key`, with `details`.
pub(crate) fn of_key_with(env: &Env, operation: &str, key: &Key, details: Value) -> Record {
    Record {
        details: Some(details),
        ..of_key(env, operation, key)
    }
}

/// Adds to `changes` the audit record which says that the replicas of the primary `key` were
/// synchronized (KMS Developer Guide, "SynchronizeMultiRegionKey").
pub fn put_synchronized(env: &Env, changes: Changes, key: &Key) -> Result<Changes, Failure> {
    let record = of_key(env, "SynchronizeMultiRegionKey", key);
    Ok(changes.put_outbox(&record.event_id, &encoded(&record)?))
}

/// Adds to `changes` the audit record which says that a restored server was put on hold.
pub fn put_hold(env: &Env, changes: Changes) -> Result<Changes, Failure> {
    let record = of_server(env, HOLD_EVENT)?;
    Ok(changes.put_outbox(&record.event_id, &encoded(&record)?))
}

/// The record of an operator's `operation` on `account`. It names the [operator](operator::current), if there is one.
pub fn of_account(env: &Env, operation: &str, account: &AccountId) -> Result<Record, Cause> {
    let region = HOME_REGION
        .parse()
        .map_err(|_| Cause::Invariant("the home Region is invalid"))?;
    Ok(Record {
        additional: operator::current().map(|operator| operator.to_additional()),
        ..event(env, OPERATORS, operation, account, region)
    })
}

/// Returns the record of an `operation` that belongs to no account.
pub fn of_server(env: &Env, operation: &str) -> Result<Record, Cause> {
    let account = "000000000000"
        .parse()
        .map_err(|_| Cause::Invariant("the server's account ID is invalid"))?;
    of_account(env, operation, &account)
}

/// Returns the record of an operator accepting a store that does not match its rollback anchor.
pub fn of_rollback(env: &Env, mismatch: &Mismatch, reason: &str) -> Result<Record, Cause> {
    let tell = |position: Option<Position>| match position {
        Some(position) => format!("{}:{}", position.epoch, position.sequence),
        None => String::new(),
    };
    let details = Value::texts([
        ("mismatch", mismatch.name()),
        ("store", &tell(mismatch.store)),
        ("anchor", &tell(mismatch.anchor)),
        ("reason", reason),
    ]);
    Ok(Record {
        details: Some(details),
        ..of_server(env, ROLLBACK_EVENT)?
    })
}

/// Returns the record that a principal of `account` used a control of a development server, such as
/// fault injection or moving the clock.
pub fn of_control(
    env: &Env,
    operation: &str,
    (account, caller_arn): (&AccountId, &str),
    region: &Region,
    outcome: Outcome,
) -> Record {
    let details = Value::texts([("usedBy", caller_arn)]);
    Record {
        details: Some(details),
        outcome,
        ..event(env, OPERATORS, operation, account, region.clone())
    }
}

/// Returns the record of a successful `operation` that the server performed itself.
pub fn event(
    env: &Env,
    service: &str,
    operation: &str,
    account: &AccountId,
    region: Region,
) -> Record {
    Record {
        event_id: uuid(&*env.random),
        request_id: String::new(),
        time: env.clock.now(),
        service: service.to_owned(),
        operation: operation.to_owned(),
        region,
        account: *account,
        identity: Identity::internal(),
        source_address: String::new(),
        user_agent: String::new(),
        tls: None,
        resources: Vec::new(),
        parameters: None,
        response: None,
        additional: None,
        details: None,
        outcome: Outcome::Success,
        read_only: false,
    }
}
