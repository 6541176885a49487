//! CreateKey, DescribeKey, ListKeys and UpdateKeyDescription.

use std::sync::Arc;

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::{
    self as wire, BooleanType, CreateKeyRequest, CreateKeyResponse, DescribeKeyRequest,
    DescribeKeyResponse, KeyList, KeyListEntry, ListKeysRequest, ListKeysResponse, OriginType,
    ResourceOwnerType, UpdateKeyDescriptionRequest,
};
use strongroom_aws::shape::{self, NoOutput};
use strongroom_aws::text;
use strongroom_base::id::KeyId;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::audit::recorded;
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, refuse};
use strongroom_core::keys::chosen::{self, Chosen};
use strongroom_core::keys::life_cycle::creation;
use strongroom_core::keys::material;
use strongroom_core::operation::Input;
use strongroom_core::request::{self, Running, json};
use strongroom_core::storage::key::{CHANGEABLE, Key};
use strongroom_core::storage::records::{
    KeyOrigin, KeyRecord, KeySpec, KeyState, KeyUsage, MultiRegionRecord, PolicyKind,
};
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::scan;
use strongroom_store::{Cursor, Expect, Table};

use super::key_stores::{self, NewKey};
use super::{policies, tags};
use crate::paging;

/// The list ID that ties a paging marker to this list.
const KEYS_LIST: u8 = 1;
/// The list ID for a request that also asks for the keys of other accounts.
const ALL_KEYS_LIST: u8 = 11;
const KEYS_DEFAULT: usize = 100;
const KEYS_MAX: usize = 1000;

/// KMS API, CreateKey.
pub(super) struct CreateKey;

/// Handles CreateKey. On a development server, two special tags choose the key's ID and material.
/// Their values may exceed the usual length of tags, and are never reported.
pub(super) fn create_key<'r>(call: &'r Call<'r>) -> Running<'r> {
    match &call.input {
        Input::Json(input) if call.core.hooks().is_some() => Box::pin(async move {
            let (input, chosen) = chosen::of_tags(input)?;
            call.choose(Chosen::Key(Arc::new(chosen)));
            let decoded = request::decode::<CreateKey>(call, &input)?;
            Ok(shape::encode(
                &request::run::<CreateKey>(call, &decoded).await?,
            ))
        }),
        _ => json::<CreateKey>(call),
    }
}

impl Operation for CreateKey {
    type Input = CreateKeyRequest;
    type Output = CreateKeyResponse;

    fn check(input: &CreateKeyRequest) -> Result<(), Refusal> {
        let (spec, usage) = spec_and_usage(input)?;
        require_importable(input, spec)?;
        key_stores::check_create_key(input, spec, usage)?;
        tags::check(input.tags.as_ref())
    }

    fn targets(input: &CreateKeyRequest) -> Vec<Target<'_>> {
        let mut targets = vec![Target::Account];
        if tags::are_given(input.tags.as_ref()) {
            targets.push(Target::NewKey { region: None });
        }
        targets
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        // `check` has already refused an invalid spec or usage.
        if let Ok((spec, usage)) = spec_and_usage(input) {
            let (spec, usage) = (spec.wire().as_str(), usage.wire().as_str());
            keys.one("kms:keyspec", spec);
            keys.one("kms:customermasterkeyspec", spec);
            keys.one("kms:keyusage", usage);
            keys.one("kms:customermasterkeyusage", usage);
        }
        let origin = input.origin.unwrap_or(OriginType::AwsKms);
        keys.one("kms:keyorigin", origin.as_str());
        let is_multi_region = input.multi_region.is_some_and(|given| given.0);
        keys.truth("kms:multiregion", Some(is_multi_region));
        keys.maybe(
            "kms:multiregionkeytype",
            is_multi_region.then_some("PRIMARY"),
        );
        policies::bypass_key(input.bypass_policy_lockout_safety_check, keys);
        keys.request_tags(input.tags.as_ref());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CreateKeyResponse, Failure> {
        let input = request.input();
        let mut record = blank_record(&request)?;
        let chosen = request.call().chosen_key();
        if let Some(chosen) = chosen {
            chosen.describe(request.core(), &mut record)?;
        }
        let document = match &input.policy {
            Some(document) => {
                let bypass = input.bypass_policy_lockout_safety_check;
                let key = Key::new(record.clone(), 0);
                let (kind, document) = policies::accept(&request, document, bypass, &key)?;
                record.policy = kind;
                Some(document)
            }
            None => None,
        };
        request
            .core()
            .take_room_for_key(record.account, &record.region)
            .await?;
        let in_store = Box::pin(NewKey::prepare(request.call(), input, &mut record)).await?;
        let is_made = matches!(
            record.origin,
            KeyOrigin::AwsKms | KeyOrigin::ExternalKeyStore
        ) && chosen.is_none_or(|chosen| chosen.materials.is_empty());
        // Wait in the queue for key generation before calling `making_token`. A rotation of the
        // domain key waits for every holder of that guard, and must not also wait for calls that
        // are only queued.
        if is_made {
            material::turn(request.core(), record.spec).await?;
        }
        let _making = request.core().making_token();
        if let Some(chosen) = chosen.filter(|chosen| !chosen.materials.is_empty()) {
            chosen.provide(request.core(), &mut record).await?;
        } else if is_made {
            let made = material::generate(request.core(), &record).await?;
            record.materials.push(made);
            material::require_wanted(record.spec)?;
        }
        let key = Key::new(record, 1);
        request.call().note_key(&key);
        let answer = CreateKeyResponse {
            key_metadata: Some(key_stores::key_metadata(request.core(), &key)?),
        };
        request.call().note_response(recorded::output(&answer));
        let changes = creation(&key.record, document);
        let Some(in_store) = in_store else {
            return request.commit(changes).await.map(|()| answer);
        };
        let committed = request.commit(in_store.join(changes, &key.record)).await;
        if committed.as_ref().is_err_and(had_no_effect) {
            Box::pin(in_store.abandon(request.core(), &key.record)).await;
        }
        committed.map(|()| answer)
    }
}

/// Returns whether a failed commit is known to have had no effect.
fn had_no_effect(failure: &Failure) -> bool {
    matches!(failure, Failure::Conflict | Failure::Refused(_))
        || matches!(
            failure,
            Failure::Internal(Cause::SpaceShare | Cause::Backlog)
        )
        || failure.is_not_leader()
        || failure.is_restricted()
}

/// Returns the record of the requested key, without key material.
fn blank_record(request: &Authorized<'_, CreateKey>) -> Result<KeyRecord, Refusal> {
    let input = request.input();
    let (spec, usage) = spec_and_usage(input)?;
    let region = request.call().region.clone();
    if !spec.is_offered_in(&region) {
        return Err(Refusal::new(
            KmsException::UnsupportedOperation,
            text::spec_not_offered(spec.wire().as_str(), region.as_str()),
        ));
    }
    let is_multi_region = input
        .multi_region
        .is_some_and(|multi_region| multi_region.0);
    let random = &*request.env().random;
    let (origin, state) = match input.origin {
        Some(OriginType::External) => (KeyOrigin::External, KeyState::PendingImport),
        Some(OriginType::AwsCloudHsm) => (KeyOrigin::CloudHsm, KeyState::Enabled),
        Some(OriginType::ExternalKeyStore) => (KeyOrigin::ExternalKeyStore, KeyState::Enabled),
        None | Some(OriginType::AwsKms) => (KeyOrigin::AwsKms, KeyState::Enabled),
    };
    Ok(KeyRecord {
        account: request.caller().account,
        id: if is_multi_region {
            KeyId::generate_multi_region(random)
        } else {
            KeyId::generate(random)
        },
        created: request.env().clock.now().into(),
        description: input
            .description
            .as_ref()
            .map_or_else(String::new, |text| text.as_str().to_owned()),
        state,
        deletion: None,
        tags: tags::records(input.tags.as_ref()),
        policy: PolicyKind::Default,
        materials: Vec::new(),
        spec,
        usage,
        origin,
        managed_for: None,
        rotation: None,
        multi_region: is_multi_region.then(|| MultiRegionRecord {
            primary: region.clone(),
            replicas: Vec::new(),
        }),
        pending_window_days: None,
        on_demand_rotations: 0,
        certificate_authority: None,
        loss_confirmed: None,
        key_store: None,
        region,
    })
}

/// Validates and returns the key's spec and usage. KMS API, CreateKey: CustomerMasterKeySpec is the
/// old name of KeySpec, and only symmetric encryption keys have a default usage.
fn spec_and_usage(input: &CreateKeyRequest) -> Result<(KeySpec, KeyUsage), Refusal> {
    let invalid = |text: &str| Refusal::new(KmsException::Validation, text);
    let synonym = input.customer_master_key_spec.map(wire::KeySpec::from);
    if synonym.is_some() && input.key_spec.is_some() {
        return Err(invalid(text::BOTH_KEY_SPECS));
    }
    let given = input.key_spec.or(synonym);
    let spec = given.map_or(KeySpec::SymmetricDefault, KeySpec::from);
    let usage = match input.key_usage {
        Some(usage) => KeyUsage::from(usage),
        None if spec == KeySpec::SymmetricDefault => KeyUsage::EncryptDecrypt,
        None => return Err(invalid(text::KEY_USAGE_REQUIRED)),
    };
    if !spec.usages().contains(&usage) {
        let (usage, spec) = (usage.wire(), spec.wire());
        return Err(invalid(&text::key_usage_incompatible(
            usage.as_str(),
            spec.as_str(),
        )));
    }
    Ok((spec, usage))
}

/// Refuses origin EXTERNAL for a spec whose material cannot be imported.
fn require_importable(input: &CreateKeyRequest, spec: KeySpec) -> Result<(), Refusal> {
    if input.origin == Some(OriginType::External) && !spec.can_be_imported() {
        let text = text::key_spec_without_origin(spec.wire().as_str(), "EXTERNAL");
        return Err(Refusal::new(KmsException::Validation, text));
    }
    Ok(())
}

/// KMS API, DescribeKey.
pub(super) struct DescribeKey;

impl Operation for DescribeKey {
    type Input = DescribeKeyRequest;
    type Output = DescribeKeyResponse;

    fn targets(input: &DescribeKeyRequest) -> Vec<Target<'_>> {
        vec![Target::key_or_alias(&input.key_id)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DescribeKeyResponse, Failure> {
        let metadata = key_stores::propagated_key_metadata(request.core(), request.key()?).await?;
        Ok(DescribeKeyResponse {
            key_metadata: Some(metadata),
        })
    }
}

/// KMS API, ListKeys. Keys are never shared through AWS RAM, so the list of other accounts' keys is
/// always empty.
pub(super) struct ListKeys;

impl Operation for ListKeys {
    type Input = ListKeysRequest;
    type Output = ListKeysResponse;

    fn targets(_: &ListKeysRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListKeysResponse, Failure> {
        let input = request.input();
        let owners = input
            .resource_owners
            .as_ref()
            .map_or(&[ResourceOwnerType::SelfOwned][..], |owners| &owners.0);
        // A marker is valid only for the same choice of owners. The list of other accounts' keys is
        // empty, so no marker is valid for that list alone.
        let list = if owners.contains(&ResourceOwnerType::OtherAccountsViaRam) {
            ALL_KEYS_LIST
        } else {
            KEYS_LIST
        };
        let cursor = paging::cursor(list, input.marker.as_ref())?;
        let (account, region) = (&request.caller().account, &request.call().region);
        let records = &request.core().records;
        let lists_own = owners.contains(&ResourceOwnerType::SelfOwned);
        if cursor.as_ref().is_some_and(|cursor| {
            !lists_own || !records.is_cursor_of(Table::Keys, account, region, cursor)
        }) {
            return Err(refuse(KmsException::InvalidMarker));
        }
        if !lists_own {
            return Ok(ListKeysResponse {
                keys: Some(KeyList(Vec::new())),
                next_marker: None,
                truncated: Some(BooleanType(false)),
            });
        }
        let limit = paging::limit(input.limit, KEYS_DEFAULT, KEYS_MAX);
        let read = |after: Option<&Cursor>, limit| records.list_keys(account, region, after, limit);
        let page = scan::page(cursor, limit, read).await?;
        Ok(ListKeysResponse {
            truncated: Some(BooleanType(page.next.is_some())),
            next_marker: page
                .next
                .map(|cursor| paging::marker(list, cursor.as_bytes())),
            keys: Some(KeyList(page.records.into_iter().map(entry).collect())),
        })
    }
}

fn entry(record: KeyRecord) -> KeyListEntry {
    let key = Key::new(record, 0);
    KeyListEntry {
        key_id: Some(key.name.id.as_str().into()),
        key_arn: Some(key.arn.into()),
    }
}

/// KMS API, UpdateKeyDescription.
pub(super) struct UpdateKeyDescription;

impl Operation for UpdateKeyDescription {
    type Input = UpdateKeyDescriptionRequest;
    type Output = NoOutput;

    fn targets(input: &UpdateKeyDescriptionRequest) -> Vec<Target<'_>> {
        vec![Target::key(&input.key_id)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let key = request.key()?;
        key.require_state(CHANGEABLE)?;
        let mut record = key.record.clone();
        record.description = request.input().description.as_str().to_owned();
        request
            .commit(Changes::default().put_key(Expect::At(key.version), &record))
            .await?;
        Ok(NoOutput)
    }
}

#[cfg(test)]
mod tests;
