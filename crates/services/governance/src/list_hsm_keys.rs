//! ListHsmKeys: the token keys of an HSM cluster, and the periods in which their uses are recorded.
//! The report presents the same answer.
//!
//! INVARIANT: a key's `UnusedSince` is never before the start of the recording, the end of a gap or
//! a restore, so no reader can take a lost use for no use.

use strongroom_aws::error::{CloudHsmException, KmsException};
use strongroom_aws::strongroom::{
    EventTime, HsmKey, HsmKeyList, HsmKeyUse, HsmUseCoverage, HsmUseGap, HsmUseGapList,
    ListHsmKeysRequest, ListHsmKeysResponse, QuorumSize, Switch,
};
use strongroom_base::UnixMillis;
use strongroom_base::id::key_reference;
use strongroom_core::access::authorize::{Authorized, Operation, ResourceRef, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::page_tokens;
use strongroom_core::unsealed::Core;
use strongroom_service_cloudhsm::inventory::{self, Coverage, InventoryError, Key};
use strongroom_service_cloudhsm::records::HsmClusterRecord;
use strongroom_service_cloudhsm::{self as cloudhsm, authorization};

use crate::permissions::may;
use crate::question::text_list;

pub(crate) const ACTION: &str = "strongroom:ListHsmKeys";
const PAGE_SIZE_DEFAULT: usize = 100;

pub(crate) struct ListHsmKeys;

impl Operation for ListHsmKeys {
    type Input = ListHsmKeysRequest;
    type Output = ListHsmKeysResponse;

    fn targets(input: &ListHsmKeysRequest) -> Vec<Target<'_>> {
        vec![authorization::target(input.cluster_id.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListHsmKeysResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let cluster = cloudhsm::cluster(call, input.cluster_id.as_str())?.record;
        let marker = input.marker.as_ref();
        let after = marker.map(|marker| parse_marker(&cluster.id, marker.as_str()));
        let limit = input.limit.and_then(|limit| usize::try_from(limit.0).ok());
        let limit = limit.unwrap_or(PAGE_SIZE_DEFAULT);
        let page = match page(call.core, &cluster, after.transpose()?, limit).await {
            Ok(page) => page,
            Err(InventoryError::Storage(failure)) => return Err(failure),
            Err(InventoryError::NoServingHsm) => {
                return Err(refuse_with(
                    CloudHsmException::Service,
                    not_served(&cluster),
                ));
            }
        };
        Ok(ListHsmKeysResponse {
            keys: HsmKeyList(page.keys),
            coverage: page.coverage,
            next_marker: page
                .next
                .map(|handle| page_tokens::issue(&cluster.id, &handle.to_string()).into()),
        })
    }
}

/// Some keys of a cluster, in the order of their handles.
pub(crate) struct Page {
    pub keys: Vec<HsmKey>,
    pub coverage: HsmUseCoverage,
    /// The handle after which the next page begins.
    pub next: Option<u64>,
}

/// Returns whether the caller may list the keys of the cluster with this ID or ARN.
pub(crate) fn is_allowed(call: &Call<'_>, cluster: &str) -> Result<bool, Failure> {
    let found = authorization::look_up(call, cluster)?;
    // This API does not serve the sessions of GetSessionToken, whatever their policies say.
    Ok(!call.caller.is_user_session()
        && found.shared.is_none()
        && may(call, ACTION, &ResourceRef::Own(&found.arn, &found.tags))?)
}

/// Returns up to `limit` keys with handles above `after`, for a caller who may list them.
pub(crate) async fn page(
    core: &Core,
    cluster: &HsmClusterRecord,
    after: Option<u64>,
    limit: usize,
) -> Result<Page, InventoryError> {
    let listed = inventory::keys(core, cluster, after, limit).await?;
    // It is read last, so that it has every gap that the last uses of these keys can lack.
    let coverage = coverage(core, cluster).map_err(InventoryError::Storage)?;
    let keys = listed.keys.into_iter();
    Ok(Page {
        keys: keys.map(|key| describe_key(key, &coverage)).collect(),
        coverage,
        next: listed.next,
    })
}

/// Returns the periods in which the uses of a cluster's keys are recorded.
pub(crate) fn coverage(core: &Core, cluster: &HsmClusterRecord) -> Result<HsmUseCoverage, Failure> {
    let recorded = inventory::coverage(core, cluster)?;
    Ok(describe_coverage(recorded, core.restore_time()))
}

/// Returns the cause and the remedy of [`InventoryError::NoServingHsm`].
pub(crate) fn not_served(cluster: &HsmClusterRecord) -> String {
    format!(
        "The keys of {} cannot be listed, because none of its HSMs is serving. Check their states \
         with `aws cloudhsmv2 describe-clusters`, and create an HSM if it has none.",
        cluster.id
    )
}

fn parse_marker(cluster: &str, marker: &str) -> Result<u64, Failure> {
    let handle = page_tokens::position(cluster, marker).and_then(|text| text.parse().ok());
    let message = "Marker must be the NextMarker of a response for the same cluster.";
    handle.ok_or_else(|| refuse_with(KmsException::InvalidMarker, message))
}

/// `restored` is the server's last restore or promotion, which loses the uses after its backup.
fn describe_coverage(recorded: Coverage, restored: Option<UnixMillis>) -> HsmUseCoverage {
    let of_hsms = recorded.gaps.into_iter().map(|gap| HsmUseGap {
        hsm_id: Some(gap.hsm.into()),
        from: Some(EventTime(gap.from.into())),
        until: EventTime(gap.until.into()),
        cause: gap.cause.into(),
    });
    let mut gaps = Vec::from_iter(of_hsms);
    let of_server = restored
        .filter(|time| gaps.iter().all(|gap| gap.until.0 < *time))
        .filter(|time| recorded.since.is_some_and(|since| since < *time))
        .map(|time| HsmUseGap {
            hsm_id: None,
            from: None,
            until: EventTime(time),
            cause: "restore".into(),
        });
    gaps.extend(of_server);
    gaps.sort_by_key(|gap| gap.until.0);
    let complete_since = recorded
        .since
        .map(|since| gaps.last().map_or(since, |gap| since.max(gap.until.0)));
    HsmUseCoverage {
        recorded_since: recorded.since.map(EventTime),
        complete_since: complete_since.map(EventTime),
        complete_until: recorded.until.map(EventTime),
        gaps: HsmUseGapList(gaps),
    }
}

fn describe_key(key: Key, coverage: &HsmUseCoverage) -> HsmKey {
    let last_used = key.last_use.as_ref().map(|last| last.time);
    let unused_since = coverage
        .complete_since
        .map(|EventTime(since)| last_used.map_or(since, |time| time.max(since)));
    HsmKey {
        reference: key_reference(key.handle).into(),
        label: key.label.into(),
        class: key.class.into(),
        key_type: key.key_type.into(),
        owner: (!key.owner.is_empty()).then(|| key.owner.into()),
        shared_with: text_list(key.sharers),
        use_quorum: QuorumSize(key.use_quorum.into()),
        management_quorum: QuorumSize(key.management_quorum.into()),
        is_extractable: Switch(key.is_extractable),
        last_use: key.last_use.map(|last| HsmKeyUse {
            time: EventTime(last.time),
            user: (!last.user.is_empty()).then(|| last.user.into()),
            kind: last.kind.into(),
        }),
        unused_since: unused_since.map(EventTime),
    }
}

#[cfg(test)]
mod tests;
