//! DescribeBackups, CopyBackupToRegion, DeleteBackup, RestoreBackup and ModifyBackupAttributes. The
//! API has no operation to create a backup: `hsm_hosting` does that.

use strongroom_aws::cloudhsm::{
    BackupId, BackupState, Backups, CopyBackupToRegionRequest, CopyBackupToRegionResponse,
    DeleteBackupRequest, DeleteBackupResponse, DescribeBackupsRequest, DescribeBackupsResponse,
    DestinationBackup, ModifyBackupAttributesRequest, ModifyBackupAttributesResponse,
    RestoreBackupRequest, RestoreBackupResponse, Timestamp,
};
use strongroom_aws::error::Refusal;
use strongroom_aws::text::cloudhsm as text;
use strongroom_base::id::Region;
use strongroom_core::access::authorize::{
    Authorized, Keys, Operation, Requester, ResourceRef, Target, Verdict,
};
use strongroom_core::audit::recorded;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::storage::entities::compile;
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_policy::Grammar;
use strongroom_store::Expect;

use super::ids::{self, IdKind};
use super::pagination::{Order, Paging};
use super::queries::ResourceName;
use super::records::{BackupSourceRecord, HsmBackupRecord};
use super::{
    authorization, backup, invalid, lock_clusters, not_found, pagination, responses, tags,
};
use crate::queries::HsmQueries;
use crate::queries::HsmWrites;

/// The default for MaxResults.
const PAGE_SIZE: usize = 50;
const FILTERS: &[&str] = &[
    "backupIds",
    "sourceBackupIds",
    "clusterIds",
    "states",
    "neverExpires",
];

fn targets(id: &BackupId) -> Vec<Target<'_>> {
    vec![authorization::target(id.as_str())]
}

/// Refuses a backup that is pending deletion. Errors: CloudHsmInvalidRequestException.
pub(super) fn require_ready(record: &HsmBackupRecord) -> Result<(), Refusal> {
    require(record, BackupState::Ready)
}

fn require(record: &HsmBackupRecord, expected: BackupState) -> Result<(), Refusal> {
    let state = responses::backup_state(record);
    if state == expected {
        return Ok(());
    }
    let text = text::wrong_backup_state(&record.id, state.as_str(), expected.as_str());
    Err(invalid(text))
}

/// AWS CloudHSM API, DescribeBackups. The default order is newest first.
pub(crate) struct DescribeBackups;

impl Operation for DescribeBackups {
    type Input = DescribeBackupsRequest;
    type Output = DescribeBackupsResponse;

    fn targets(_: &DescribeBackupsRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    fn check(input: &DescribeBackupsRequest) -> Result<(), Refusal> {
        pagination::check(input.filters.as_ref(), FILTERS)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DescribeBackupsResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let mut stored = match input.shared.is_some_and(|shared| shared.0) {
            true => shared(call)?,
            false => all(call)?,
        };
        stored.retain(|record| is_match(input, record));
        let limit = input
            .max_results
            .and_then(|limit| usize::try_from(limit.0).ok());
        let paging = Paging {
            list: "backups",
            order: match input.sort_ascending.is_some_and(|ascending| ascending.0) {
                true => Order::Ascending,
                false => Order::Descending,
            },
            token: input.next_token.as_ref(),
            limit: limit.unwrap_or(PAGE_SIZE),
        };
        let page = paging.page(stored, |item| {
            pagination::by_creation(item.created, &item.id)
        })?;
        Ok(DescribeBackupsResponse {
            backups: Some(Backups(page.items.iter().map(responses::backup).collect())),
            next_token: page.next,
        })
    }
}

fn all(call: &Call<'_>) -> Result<Vec<HsmBackupRecord>, Failure> {
    let own = call
        .core
        .records
        .hsm_backups(&call.caller.account, &call.region)?;
    Ok(own.into_iter().map(|stored| stored.record).collect())
}

/// Returns the backups in the Region called that other accounts share with the caller.
fn shared(call: &Call<'_>) -> Result<Vec<HsmBackupRecord>, Failure> {
    let requester = Requester::of_call(call)?;
    let mut all = Vec::new();
    for Stored { record, .. } in call.core.records.all_hsm_backups()?.records {
        let is_foreign = record.account != call.caller.account && record.region == call.region;
        let Some(policy) = record.sharing_policy().filter(|_| is_foreign) else {
            continue;
        };
        let policy = compile(policy, Grammar::Key)?;
        let arn = ResourceName::of_backup(&record).arn();
        let resource_ref = ResourceRef::Shared(&arn, record.account, &policy, &record.tags);
        if let Verdict::Allowed =
            requester.decide("cloudhsm:DescribeBackups", &resource_ref, &|_| {})?
        {
            all.push(record);
        }
    }
    Ok(all)
}

fn is_match(input: &DescribeBackupsRequest, record: &HsmBackupRecord) -> bool {
    let filters = input.filters.as_ref();
    let source = record.source.as_ref().map(|source| source.backup.as_str());
    let state = responses::backup_state(record).as_str();
    // The API reference writes True and False.
    let never_expires = if record.never_expires {
        "true"
    } else {
        "false"
    };
    pagination::filter_matches(filters, "backupIds", |id| id == record.id)
        && pagination::filter_matches(filters, "sourceBackupIds", |id| Some(id) == source)
        && pagination::filter_matches(filters, "clusterIds", |id| id == record.cluster)
        && pagination::filter_matches(filters, "states", |name| name.eq_ignore_ascii_case(state))
        && pagination::filter_matches(filters, "neverExpires", |flag| {
            flag.eq_ignore_ascii_case(never_expires)
        })
}

/// AWS CloudHSM API, CopyBackupToRegion. The copy never expires.
pub(crate) struct CopyBackupToRegion;

impl Operation for CopyBackupToRegion {
    type Input = CopyBackupToRegionRequest;
    type Output = CopyBackupToRegionResponse;

    fn targets(input: &CopyBackupToRegionRequest) -> Vec<Target<'_>> {
        let mut targets = targets(&input.backup_id);
        if input.tag_list.is_some() {
            targets.push(Target::Account);
        }
        targets
    }

    fn condition_keys<'i>(input: &'i CopyBackupToRegionRequest, _: usize, keys: &mut Keys<'i>) {
        tags::condition_keys(input.tag_list.as_ref(), keys);
    }

    fn check(input: &CopyBackupToRegionRequest) -> Result<(), Refusal> {
        tags::check(input.tag_list.as_ref())
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CopyBackupToRegionResponse, Failure> {
        let (_guard, request) = lock_clusters(request).await?;
        let (call, input) = (request.call(), request.input());
        let stored = backup(call, input.backup_id.as_str())?.record;
        require_ready(&stored)?;
        let region: Option<Region> = input.destination_region.as_str().parse().ok();
        let region = region.filter(|region| *region != call.region);
        let region = region.ok_or_else(|| invalid(text::SAME_REGION))?;
        let env = &call.core.env;
        let copy = HsmBackupRecord {
            region,
            id: ids::new(env, IdKind::Backup),
            retention_days: None,
            never_expires: false,
            source: Some(BackupSourceRecord {
                region: stored.region.clone(),
                backup: stored.id.clone(),
                copied: env.clock.now().into(),
            }),
            tags: match &input.tag_list {
                Some(tags) => tags::records(Some(tags)),
                None => stored.tags.clone(),
            },
            policy: None,
            written_policy: None,
            restored_at: None,
            ..stored.clone()
        };
        let response = CopyBackupToRegionResponse {
            destination_backup: Some(DestinationBackup {
                create_timestamp: Some(Timestamp(copy.created.into())),
                source_region: Some(stored.region.as_str().into()),
                source_backup: Some(stored.id.as_str().into()),
                source_cluster: Some(stored.cluster.as_str().into()),
            }),
        };
        call.note_response(recorded::output(&response));
        let changes = Changes::default().put_hsm_backup(Expect::Absent, &copy);
        request.commit(changes).await?;
        Ok(response)
    }
}

/// Applies `edit` to a backup, commits it, and returns the response for the result.
async fn update_backup<O: Operation>(
    request: Authorized<'_, O>,
    mut stored: Stored<HsmBackupRecord>,
    response: impl Fn(strongroom_aws::cloudhsm::Backup) -> O::Output,
    edit: impl FnOnce(&mut HsmBackupRecord),
) -> Result<O::Output, Failure> {
    edit(&mut stored.record);
    let response = response(responses::backup(&stored.record));
    request.call().note_response(recorded::output(&response));
    let changes = Changes::default().put_hsm_backup(Expect::At(stored.version), &stored.record);
    request.commit(changes).await?;
    Ok(response)
}

/// AWS CloudHSM API, DeleteBackup. The backup is purged after seven days.
pub(crate) struct DeleteBackup;

impl Operation for DeleteBackup {
    type Input = DeleteBackupRequest;
    type Output = DeleteBackupResponse;

    fn targets(input: &DeleteBackupRequest) -> Vec<Target<'_>> {
        targets(&input.backup_id)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DeleteBackupResponse, Failure> {
        let (_guard, request) = lock_clusters(request).await?;
        let stored = backup(request.call(), request.input().backup_id.as_str())?;
        require_ready(&stored.record)?;
        let purge_at = request
            .core()
            .later_time()
            .plus(HsmBackupRecord::RECOVERY_WINDOW);
        let response = |backup| DeleteBackupResponse {
            backup: Some(backup),
        };
        update_backup(request, stored, response, |record| {
            record.purge_at = Some(purge_at.into());
        })
        .await
    }
}

/// AWS CloudHSM API, RestoreBackup. Cancels a pending deletion.
pub(crate) struct RestoreBackup;

impl Operation for RestoreBackup {
    type Input = RestoreBackupRequest;
    type Output = RestoreBackupResponse;

    fn targets(input: &RestoreBackupRequest) -> Vec<Target<'_>> {
        targets(&input.backup_id)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<RestoreBackupResponse, Failure> {
        let (_guard, request) = lock_clusters(request).await?;
        let stored = backup(request.call(), request.input().backup_id.as_str())?;
        require(&stored.record, BackupState::PendingDeletion)?;
        // After the recovery window, its parts may already be gone.
        if (stored.record.purge_at).is_none_or(|end| request.core().is_window_over(end)) {
            return Err(not_found("Backup", &stored.record.id));
        }
        let now = request.core().later_time();
        let response = |backup| RestoreBackupResponse {
            backup: Some(backup),
        };
        update_backup(request, stored, response, |record| {
            record.purge_at = None;
            record.restored_at = Some(now.into());
        })
        .await
    }
}

/// AWS CloudHSM API, ModifyBackupAttributes.
pub(crate) struct ModifyBackupAttributes;

impl Operation for ModifyBackupAttributes {
    type Input = ModifyBackupAttributesRequest;
    type Output = ModifyBackupAttributesResponse;

    fn targets(input: &ModifyBackupAttributesRequest) -> Vec<Target<'_>> {
        targets(&input.backup_id)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ModifyBackupAttributesResponse, Failure> {
        let (_guard, request) = lock_clusters(request).await?;
        let input = request.input();
        let stored = backup(request.call(), input.backup_id.as_str())?;
        require_ready(&stored.record)?;
        let response = |backup| ModifyBackupAttributesResponse {
            backup: Some(backup),
        };
        update_backup(request, stored, response, |record| {
            record.never_expires = input.never_expires.0;
        })
        .await
    }
}
