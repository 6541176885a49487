//! The life of an approval request: a refused call files it, approvers sign it, and the repeated
//! call consumes it. Nothing here ever runs a call.

use std::cmp::Reverse;
use std::time::Duration;

use strongroom_approval::LIFETIME;
use strongroom_audit::{Record, Resource, Value};
use strongroom_aws::error::KmsException;
use strongroom_aws::text;
use strongroom_aws::time::iso8601;
use strongroom_base::id::AccountId;
use strongroom_base::{UnixMillis, hex};
use strongroom_store::{Expect, Name, ServiceTable, Table};

use super::proposal::Proposal;
use super::{approvers, gate};
use crate::audit::server_events;
use crate::failure::{Failure, refuse_with, skip_damage};
use crate::storage::records::{ApprovalRequestRecord, ApproversRecord, Stored};
use crate::storage::repository::Changes;
use crate::storage::scan;
use crate::storage_priority::Overdraft;
use crate::threads::locks::LockClass;
use crate::unsealed::Core;

/// The table of approval requests. A row is named by the account and the request's `binding`, the
/// hash that identifies the refused call.
pub const REQUESTS: Table = Table::Service(&ServiceTable {
    number: 246,
    name: "ApprovalRequests",
    holds: None,
});
/// The most requests that an account stores.
pub const REQUESTS_MAX: usize = 100;
/// The operation in the audit record of a new request.
pub const FILED_EVENT: &str = "RequestApproval";
/// The name of the JSON member that holds a request's ID in audit records.
pub const ID_MEMBER: &str = "approvalRequestId";

const ID_BYTES: usize = 6;
/// The most ended requests that one commit deletes, so that it fits a transaction of etcd.
const DELETIONS_MAX: usize = 32;
/// How far the domain time of one node can lag behind that of the node that has filed a request.
const CLOCK_SKEW_MAX: Duration = Duration::from_mins(5);
/// Serializes the filing of an account's requests, so that their number stays within the limit.
const FILING_LOCK: LockClass = LockClass("approval-requests");

/// A pending request, and the approvers who can sign it.
pub struct Approval {
    /// The request.
    pub request: Stored<ApprovalRequestRecord>,
    approvers: Stored<ApproversRecord>,
}

impl Approval {
    /// Returns the pending request `id` of `account`. Errors: NotFoundException.
    pub async fn with_id(core: &Core, account: AccountId, id: &str) -> Result<Self, Failure> {
        let mut all = pending(core, account).await?.into_iter();
        all.find(|approval| approval.request.record.id == id)
            .ok_or_else(|| {
                let text = format!(
                    "The account has no pending request {id}. It was used or withdrawn, has \
                     expired, or ended with a change of its resource or of the approvers. Repeat \
                     the refused call to get a new request."
                );
                refuse_with(KmsException::NotFound, text)
            })
    }

    /// Returns the number of signatures that it needs in all.
    pub fn threshold(&self) -> u8 {
        self.approvers.record.threshold
    }

    /// Returns whether enough approvers have signed.
    pub fn is_complete(&self) -> bool {
        self.request.record.signers.len() >= usize::from(self.threshold())
    }

    /// Adds the approver who made `signature`, and returns that name with the changes to commit.
    ///
    /// # Errors
    /// KMSInvalidSignatureException unless an approver of the account has signed the text.
    pub fn sign(&mut self, signature: &[u8]) -> Result<(String, Changes), Failure> {
        let record = &mut self.request.record;
        let signer = approvers::signer(&self.approvers.record, &record.text, signature);
        let signer = signer.ok_or_else(|| {
            refuse_with(
                KmsException::KmsInvalidSignature,
                "No approver of the account has made this signature of the request's text. \
                 Compare your key's fingerprint with `strongroom approver list`.",
            )
        })?;
        if !record.signers.iter().any(|name| name == signer) {
            record.signers.push(signer.to_owned());
        }
        let changes = Changes::default().put(row(record), Expect::At(self.request.version), record);
        Ok((signer.to_owned(), changes))
    }

    /// Adds the deletion of the request to `changes`. They conflict if the approvers have changed.
    pub fn consume(&self, changes: Changes) -> Changes {
        let request = &self.request;
        changes
            .delete(row(&request.record), request.version)
            .relying_on(
                approvers::row(request.record.account),
                self.approvers.version,
            )
    }

    /// Returns the error of a call that still lacks signatures.
    pub(crate) fn refusal(&self) -> Failure {
        let record = &self.request.record;
        let text = text::needs_approval(
            &record.id,
            (record.signers.len(), self.threshold()),
            &iso8601(record.expires.into()),
        );
        refuse_with(KmsException::AccessDenied, text)
    }
}

/// Returns the pending requests of `account`, oldest first.
pub async fn pending(core: &Core, account: AccountId) -> Result<Vec<Approval>, Failure> {
    let Some(approvers) = approvers::of(&core.records, account)? else {
        return Ok(Vec::new());
    };
    let mut all = stored(core, &[account.as_str().as_bytes()]).await?;
    all.retain(|request| is_pending(core, &request.record, &approvers));
    let approval = |request| Approval {
        request,
        approvers: approvers.clone(),
    };
    Ok(all.into_iter().map(approval).collect())
}

/// Deletes the ended requests of all accounts, so that no later change of a clock revives one.
pub async fn delete_ended(core: &Core) -> Result<(), Failure> {
    let Some(_lead) = core.lead() else {
        return Ok(());
    };
    for request in stored(core, &[]).await? {
        let record = &request.record;
        let approvers = skip_damage(approvers::of(&core.records, record.account))?.flatten();
        if approvers.is_none_or(|approvers| is_pending(core, record, &approvers)) {
            continue;
        }
        let changes = Changes::default().delete(row(record), request.version);
        match core.records.commit(changes.using_reserve()).await {
            // After a conflict, a call has already replaced or deleted the request.
            Ok(()) | Err(Failure::Conflict) => {}
            Err(failure) => return Err(failure),
        }
    }
    Ok(())
}

/// Returns the pending request for `proposal`, after filing one if there is none.
pub(super) async fn find_or_file(core: &Core, proposal: &Proposal) -> Result<Approval, Failure> {
    let (records, account) = (&core.records, proposal.account);
    let _guard = core.locks.write(FILING_LOCK, &account).await;
    let approvers = approvers::require(records, account)?;
    let name = row_of(account, &proposal.binding);
    let (expect, found) = records.read_replaceable::<ApprovalRequestRecord>(&name)?;
    if let (Expect::At(version), Some(record)) = (expect, found)
        && is_pending(core, &record, &approvers)
    {
        let request = Stored { version, record };
        return Ok(Approval { request, approvers });
    }

    let mut others = stored(core, &[account.as_str().as_bytes()]).await?;
    others.retain(|other| other.record.binding != proposal.binding);
    let record = new_record(core, proposal, &approvers)?;
    let event = filed_event(core, proposal, &record);
    let changes = make_room(core, &others, &approvers)?
        .put(name, expect, &record)
        .put_outbox(&event.event_id, &server_events::encoded(&event)?);
    records
        .commit(records.charge(account, changes, Overdraft::Refused)?)
        .await?;
    let version = expect.next_version().ok_or(Failure::Conflict)?;
    let request = Stored { version, record };
    Ok(Approval { request, approvers })
}

fn new_record(
    core: &Core,
    proposal: &Proposal,
    approvers: &Stored<ApproversRecord>,
) -> Result<ApprovalRequestRecord, Failure> {
    let (id, now) = (
        hex::encode(&core.env.random_bytes::<ID_BYTES>()),
        core.access_time(),
    );
    let request = proposal.compose(&id, now, &*core.env.random)?;
    Ok(ApprovalRequestRecord {
        text: request.text().to_owned(),
        id,
        account: proposal.account,
        binding: proposal.binding,
        approvers_version: approvers.version,
        caller: proposal.caller.clone(),
        operation: proposal.operation.clone(),
        resource: proposal.resource.clone(),
        summary: proposal.summary.clone(),
        created: now.into(),
        expires: request.expires().into(),
        signers: Vec::new(),
        basis: proposal.basis.clone(),
        created_in_domain: core.proven_time().into(),
    })
}

/// Returns the changes that delete ended requests. If the account would still be at its limit, they
/// also delete one pending request.
///
/// That is the oldest unsigned request of the caller who has the most unsigned ones. A caller who
/// files many requests thus displaces only their own, and never one that has a signature.
fn make_room(
    core: &Core,
    others: &[Stored<ApprovalRequestRecord>],
    approvers: &Stored<ApproversRecord>,
) -> Result<Changes, Failure> {
    let has_ended = |other: &&Stored<_>| !is_pending(core, &other.record, approvers);
    let mut deleted = Vec::from_iter(others.iter().filter(has_ended).take(DELETIONS_MAX));
    if others.len() - deleted.len() >= REQUESTS_MAX {
        let unsigned = || others.iter().filter(|one| one.record.signers.is_empty());
        let share = |one: &Stored<ApprovalRequestRecord>| {
            let is_of_caller =
                |other: &&Stored<ApprovalRequestRecord>| other.record.caller == one.record.caller;
            unsigned().filter(is_of_caller).count()
        };
        // Of equal elements, `min_by_key` returns the first, which is the oldest.
        let displaced = unsigned().min_by_key(|one| Reverse(share(one)));
        deleted.push(displaced.ok_or_else(|| {
            let text = format!(
                "This change needs approval, but the account already has {REQUESTS_MAX} signed \
                 requests. Repeat their calls, or withdraw some with `strongroom approve ID \
                 --withdraw`."
            );
            refuse_with(KmsException::LimitExceeded, text)
        })?);
    }
    Ok(deleted.iter().fold(Changes::default(), |changes, request| {
        changes.delete(row(&request.record), request.version)
    }))
}

/// Returns the audit record of a new request. It belongs to the resource's account, even if the
/// caller is in another account.
fn filed_event(core: &Core, proposal: &Proposal, request: &ApprovalRequestRecord) -> Record {
    let region = proposal.region.clone();
    Record {
        resources: vec![Resource::new(&request.resource)],
        details: Some(Value::texts([
            (ID_MEMBER, request.id.as_str()),
            ("requestedBy", &request.caller),
            ("operation", &request.operation),
            ("summary", &request.summary),
        ])),
        ..server_events::event(
            &core.env,
            "strongroom",
            FILED_EVENT,
            &request.account,
            region,
        )
    }
}

/// Returns whether `request` has not expired, and neither the approvers nor its resources have
/// changed.
fn is_pending(
    core: &Core,
    request: &ApprovalRequestRecord,
    approvers: &Stored<ApproversRecord>,
) -> bool {
    request.approvers_version == approvers.version
        && is_within_its_day(core, request)
        && !request.basis.iter().any(|row| gate::has_changed(core, row))
}

/// The expiry in the text alone would prolong a request that was filed while the system clock was
/// ahead. Proven time alone would prolong one across a stop of the server.
fn is_within_its_day(core: &Core, request: &ApprovalRequestRecord) -> bool {
    let filed = UnixMillis::from(request.created_in_domain);
    let now = core.proven_time();
    core.access_time() < request.expires.into()
        && now.since(filed) < LIFETIME
        // Otherwise an operator has set domain time back, and the request's age is unknown.
        && filed.since(now) <= CLOCK_SKEW_MAX
}

/// Returns all readable requests whose row names begin with `leading`, oldest first.
async fn stored(
    core: &Core,
    leading: &[&[u8]],
) -> Result<Vec<Stored<ApprovalRequestRecord>>, Failure> {
    let mut all: Vec<Stored<ApprovalRequestRecord>> = scan::all(|after, limit| {
        let page = core.records.list_readable(REQUESTS, leading, after, limit);
        Ok(page?.with_versions())
    })
    .await?;
    all.sort_by_key(|request| request.record.created);
    Ok(all)
}

fn row(request: &ApprovalRequestRecord) -> Name {
    row_of(request.account, &request.binding)
}

fn row_of(account: AccountId, binding: &[u8; 32]) -> Name {
    Name::new(REQUESTS, &[account.as_str().as_bytes(), binding])
}
