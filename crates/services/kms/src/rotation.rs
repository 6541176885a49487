//! The key rotation operations. The core's `rotation` module performs the rotation, which completes
//! before the call returns, whereas AWS takes minutes.

use std::time::Duration;

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::json::Json;
use strongroom_aws::kms::{
    BooleanType, DisableKeyRotationRequest, EnableKeyRotationRequest, ExpirationModelType,
    GetKeyRotationStatusRequest, GetKeyRotationStatusResponse, ImportState, IncludeKeyMaterial,
    KeyMaterialState, ListKeyRotationsRequest, ListKeyRotationsResponse, RotateKeyOnDemandRequest,
    RotateKeyOnDemandResponse, RotationPeriodInDaysType, RotationType, RotationsList,
    RotationsListEntry,
};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::{text, transit};
use strongroom_base::{UnixMillis, hex};
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::{Failure, refuse, refuse_with};
use strongroom_core::keys::multi_region::{change_each, related};
use strongroom_core::keys::rotation::rotate;
use strongroom_core::operation::Input;
use strongroom_core::storage::key::{Key, USABLE, wire_date};
use strongroom_core::storage::records::{
    KeyOrigin, KeySpec, KeyState, MaterialRecord, MaterialRole, RotationKind, RotationRecord,
};
use strongroom_core::storage::repository::Changes;

use super::key_stores;
use crate::paging;

/// The list ID that ties a paging marker to this list.
const ROTATIONS_LIST: u8 = 10;
const ROTATIONS_DEFAULT: usize = 100;
const ROTATIONS_MAX: usize = 1000;
/// The input member with which `strongroom key import-transit` asks ListKeyRotations for the
/// rotations of a key that signs or computes MACs. AWS has no such member.
const INCLUDE_TRANSIT_VERSIONS: &str = "IncludeTransitVersions";

/// KMS API, EnableKeyRotation: RotationPeriodInDays.
const PERIOD_DAYS_DEFAULT: u32 = 365;

/// The maximum number of on-demand rotations in a key's lifetime (KMS API, RotateKeyOnDemand).
pub(super) const ON_DEMAND_ROTATIONS_MAX: u32 = 25;

/// The time before an automatic rotation in which on-demand rotations are refused (KMS API,
/// RotateKeyOnDemand).
const PLAN_GUARD: Duration = Duration::from_secs(20 * 60);

/// The states that pass the state check of EnableKeyRotation and DisableKeyRotation. A key that is
/// pending import fails the origin check instead, because imported material never rotates
/// automatically.
const CONFIGURABLE: &[KeyState] = &[KeyState::Enabled, KeyState::PendingImport];

/// KMS API, EnableKeyRotation. If rotation is already enabled, the schedule changes only if the
/// request gives a different period.
pub(super) struct EnableKeyRotation;

impl Operation for EnableKeyRotation {
    type Input = EnableKeyRotationRequest;
    type Output = NoOutput;

    fn targets(input: &EnableKeyRotationRequest) -> Vec<Target<'_>> {
        vec![Target::key_no_alias(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        // Recorded from live AWS: without a period in the request, the condition key has the
        // default period, even if the KMS key keeps another period.
        let asked = input.rotation_period_in_days.map(|days| days.0.to_string());
        let days = asked.unwrap_or_else(|| PERIOD_DAYS_DEFAULT.to_string());
        keys.one("kms:rotationperiodindays", days);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let key = request.key()?;
        key.require_state(CONFIGURABLE)?;
        require_symmetric(key)?;
        require_configurable(key, "EnableKeyRotation")?;
        let asked = request.input().rotation_period_in_days;
        let asked = asked.and_then(|RotationPeriodInDaysType(days)| u32::try_from(days).ok());
        let plan = match (key.record.rotation, asked) {
            (Some(_), None) => return Ok(NoOutput),
            (Some(plan), Some(days)) if plan.period_days == days => return Ok(NoOutput),
            (_, days) => {
                let now = request.core().later_time();
                RotationRecord::starting(now, days.unwrap_or(PERIOD_DAYS_DEFAULT))
            }
        };
        set_plan(&request, Some(plan)).await
    }
}

/// KMS API, DisableKeyRotation. As recorded from live AWS, it succeeds for a key spec that never
/// rotates.
pub(super) struct DisableKeyRotation;

impl Operation for DisableKeyRotation {
    type Input = DisableKeyRotationRequest;
    type Output = NoOutput;

    fn targets(input: &DisableKeyRotationRequest) -> Vec<Target<'_>> {
        vec![Target::key_no_alias(&input.key_id)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let key = request.key()?;
        key.require_state(CONFIGURABLE)?;
        if key.record.spec != KeySpec::SymmetricDefault {
            return Ok(NoOutput);
        }
        require_configurable(key, "DisableKeyRotation")?;
        if key.record.rotation.is_none() {
            return Ok(NoOutput);
        }
        set_plan(&request, None).await
    }
}

/// Stores the rotation schedule in all related multi-Region keys, which share it.
async fn set_plan<O: Operation>(
    request: &Authorized<'_, O>,
    plan: Option<RotationRecord>,
) -> Result<NoOutput, Failure> {
    let records = &request.core().records;
    let keys = related(records, request.key()?)?;
    let changes = change_each(records, Changes::default(), &keys, |record| {
        record.rotation = plan;
    })?;
    request.commit(changes).await?;
    Ok(NoOutput)
}

/// Refuses a key that is not symmetric. As recorded from live AWS, the error has no message.
fn require_symmetric(key: &Key) -> Result<(), Failure> {
    if key.record.spec == KeySpec::SymmetricDefault {
        return Ok(());
    }
    Err(refuse(KmsException::UnsupportedOperation))
}

/// Refuses a key whose automatic rotation cannot be configured: a key whose origin is not AWS_KMS,
/// or a replica, which follows its primary key.
fn require_configurable(key: &Key, operation: &str) -> Result<(), Failure> {
    let unsupported = |text| Err(refuse_with(KmsException::UnsupportedOperation, text));
    match key.record.origin {
        origin @ (KeyOrigin::External | KeyOrigin::CloudHsm | KeyOrigin::ExternalKeyStore) => {
            unsupported(text::origin_not_valid(&key.arn, origin.wire().as_str()))
        }
        KeyOrigin::AwsKms if key.is_replica() => {
            unsupported(text::replica_not_valid(&key.arn, operation))
        }
        KeyOrigin::AwsKms => Ok(()),
    }
}

/// KMS API, GetKeyRotationStatus. As recorded from live AWS, it succeeds for every key, and reports
/// no schedule while the key is pending deletion.
pub(super) struct GetKeyRotationStatus;

impl Operation for GetKeyRotationStatus {
    type Input = GetKeyRotationStatusRequest;
    type Output = GetKeyRotationStatusResponse;

    fn targets(input: &GetKeyRotationStatusRequest) -> Vec<Target<'_>> {
        vec![Target::key_no_alias(&input.key_id)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetKeyRotationStatusResponse, Failure> {
        let key = request.key()?;
        let plan = key.record.reported_rotation();
        let days = plan.and_then(|plan| i32::try_from(plan.period_days).ok());
        Ok(GetKeyRotationStatusResponse {
            key_rotation_enabled: Some(BooleanType(plan.is_some())),
            key_id: Some(key.arn.as_str().into()),
            rotation_period_in_days: days.map(RotationPeriodInDaysType),
            next_rotation_date: plan.map(|plan| wire_date(plan.next)),
            on_demand_rotation_start_date: None,
        })
    }
}

/// KMS API, RotateKeyOnDemand.
pub(super) struct RotateKeyOnDemand;

impl Operation for RotateKeyOnDemand {
    type Input = RotateKeyOnDemandRequest;
    type Output = RotateKeyOnDemandResponse;

    fn targets(input: &RotateKeyOnDemandRequest) -> Vec<Target<'_>> {
        vec![Target::key_no_alias(&input.key_id)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<RotateKeyOnDemandResponse, Failure> {
        let needs_pending = request.key()?.record.origin == KeyOrigin::External;
        rotate_now(&request, needs_pending).await
    }
}

/// A handler of RotateKeyOnDemand for Vault clients. It differs from the KMS API's handler in two
/// ways. First, it generates new material for a key that was imported from Vault. The KMS API's
/// handler never does, because the new material could take the place of a version that is still
/// being imported. Second, it adds versions to keys that sign or compute MACs.
pub struct RotateTransit;

impl Operation for RotateTransit {
    type Input = RotateKeyOnDemandRequest;
    type Output = RotateKeyOnDemandResponse;

    fn targets(input: &RotateKeyOnDemandRequest) -> Vec<Target<'_>> {
        RotateKeyOnDemand::targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<RotateKeyOnDemandResponse, Failure> {
        let record = &request.key()?.record;
        if record.spec != KeySpec::SymmetricDefault {
            return Box::pin(crate::later_versions::add_version(request)).await;
        }
        let needs_pending = record.origin == KeyOrigin::External && !record.is_from_transit();
        rotate_now(&request, needs_pending).await
    }
}

async fn rotate_now<O: Operation>(
    request: &Authorized<'_, O>,
    needs_pending: bool,
) -> Result<RotateKeyOnDemandResponse, Failure> {
    let (core, key) = (request.core(), request.key()?);
    key_stores::require_none(key)?;
    key.require_state(USABLE)?;
    require_symmetric(key)?;
    require_rotatable_now(key, needs_pending, core.domain_time())?;
    let _making = core.making_token();
    let changes = rotate(core, key, RotationKind::OnDemand).await?;
    request.commit(changes).await?;
    Ok(RotateKeyOnDemandResponse {
        key_id: Some(key.arn.as_str().into()),
    })
}

fn require_rotatable_now(key: &Key, needs_pending: bool, now: UnixMillis) -> Result<(), Refusal> {
    let refused = |exception, text| Err(Refusal::new(exception, text));
    if key.is_replica() {
        let text = text::replica_not_valid(&key.arn, "RotateKeyOnDemand");
        return refused(KmsException::UnsupportedOperation, text);
    }
    let pending = key.record.materials.last().map(|last| last.role);
    let rotations_max = match key.record.is_from_transit() {
        true => transit::VERSIONS_MAX - 1,
        false => ON_DEMAND_ROTATIONS_MAX,
    };
    if needs_pending && pending != Some(MaterialRole::PendingRotation) {
        let text = text::no_key_material_pending(&key.arn);
        return refused(KmsException::KmsInvalidState, text);
    }
    if key.record.on_demand_rotations >= rotations_max {
        let text = text::rotations_exhausted(&key.arn);
        return refused(KmsException::LimitExceeded, text);
    }
    let planned = key.record.rotation.map(|plan| UnixMillis::from(plan.next));
    if planned.is_some_and(|planned| planned <= now.plus(PLAN_GUARD)) {
        let text = text::rotation_in_progress(&key.arn);
        return refused(KmsException::Conflict, text);
    }
    Ok(())
}

/// KMS API, ListKeyRotations: oldest first, and empty for keys that never rotate.
pub(super) struct ListKeyRotations;

impl Operation for ListKeyRotations {
    type Input = ListKeyRotationsRequest;
    type Output = ListKeyRotationsResponse;

    fn targets(input: &ListKeyRotationsRequest) -> Vec<Target<'_>> {
        vec![Target::key_no_alias(&input.key_id)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListKeyRotationsResponse, Failure> {
        let (input, key) = (request.input(), request.key()?);
        let is_from_import = matches!(
            &request.call().input,
            Input::Json(sent) if sent.get(INCLUDE_TRANSIT_VERSIONS) == Some(&Json::Bool(true))
        );
        let entries = entries(key, input.include_key_material, is_from_import)?;
        let limit = paging::limit(input.limit, ROTATIONS_DEFAULT, ROTATIONS_MAX);
        let list = paging::List {
            kind: ROTATIONS_LIST,
            owner: &key.arn,
        };
        let (page, next) = list.page(&entries, |(name, _)| name, input.marker.as_ref(), limit)?;
        let shown = page.into_iter().map(|(_, entry)| entry).collect();
        Ok(ListKeyRotationsResponse {
            rotations: Some(RotationsList(shown)),
            truncated: Some(BooleanType(next.is_some())),
            next_marker: next,
        })
    }
}

/// Returns the materials to list, each with its index as the paging key. The indexes are stable
/// between pages, because only the last material can be removed, and only while it is pending.
fn entries(
    key: &Key,
    include: Option<IncludeKeyMaterial>,
    with_transit_versions: bool,
) -> Result<Vec<(String, RotationsListEntry)>, Failure> {
    if key.record.spec != KeySpec::SymmetricDefault && !with_transit_versions {
        let unfit = || refuse_with(KmsException::Validation, text::INCLUDE_KEY_MATERIAL_UNFIT);
        return include.map_or(Ok(Vec::new()), |_| Err(unfit()));
    }
    let shows_all = include == Some(IncludeKeyMaterial::AllKeyMaterial);
    let numbered = key.record.materials.iter().enumerate();
    let shown = numbered.filter(|(_, material)| shows_all || material.rotated.is_some());
    Ok(shown
        .map(|(number, material)| (format!("{number:08}"), entry(key, material)))
        .collect())
}

fn entry(key: &Key, material: &MaterialRecord) -> RotationsListEntry {
    let mark = material.rotated;
    let shown = RotationsListEntry {
        key_id: Some(key.arn.as_str().into()),
        key_material_id: Some(hex::encode(&material.id).into()),
        key_material_state: Some(material_state(key, material)),
        rotation_date: mark.map(|mark| wire_date(mark.date)),
        rotation_type: mark.map(|mark| match mark.kind {
            RotationKind::Automatic => RotationType::Automatic,
            RotationKind::OnDemand => RotationType::OnDemand,
        }),
        ..RotationsListEntry::default()
    };
    match key.record.origin {
        KeyOrigin::AwsKms | KeyOrigin::CloudHsm | KeyOrigin::ExternalKeyStore => shown,
        KeyOrigin::External => with_import(shown, key, material),
    }
}

fn with_import(
    shown: RotationsListEntry,
    key: &Key,
    material: &MaterialRecord,
) -> RotationsListEntry {
    let description = material.description.clone();
    let expiration = match material.expires {
        Some(_) => ExpirationModelType::KeyMaterialExpires,
        None => ExpirationModelType::KeyMaterialDoesNotExpire,
    };
    let is_here = key.has_imported(material);
    RotationsListEntry {
        key_material_description: description.map(Into::into),
        import_state: Some(if is_here {
            ImportState::Imported
        } else {
            ImportState::PendingImport
        }),
        expiration_model: is_here.then_some(expiration),
        valid_to: material.expires.map(wire_date),
        ..shown
    }
}

fn material_state(key: &Key, material: &MaterialRecord) -> KeyMaterialState {
    let current = key.current_material().map(|current| current.id);
    match material.role {
        MaterialRole::Permanent if current == Some(material.id) => KeyMaterialState::Current,
        MaterialRole::Permanent | MaterialRole::TransitVersion => KeyMaterialState::NonCurrent,
        MaterialRole::PendingRotation => KeyMaterialState::PendingRotation,
        MaterialRole::PendingMultiRegionImport => {
            KeyMaterialState::PendingMultiRegionImportAndRotation
        }
    }
}
