//! UpdateSecretVersionStage and ListSecretVersionIds.

use strongroom_aws::json::Json;
use strongroom_aws::secretsmanager::{
    CreatedDateType, KmsKeyIdListType, LastAccessedDateType, ListSecretVersionIdsRequest,
    NextTokenType, SecretARNType, SecretNameType, SecretVersionIdType, SecretVersionStagesType,
    UpdateSecretVersionStageRequest, UpdateSecretVersionStageResponse,
};
use strongroom_aws::text::secretsmanager as text;
use strongroom_aws::{boolean, integer, list, structure};
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::operation::Input;
use strongroom_core::page_tokens;
use strongroom_core::threads::aside::aside;
use strongroom_core::unsealed::Core;

use super::change::{lock, save};
use super::draft::Draft;
use super::encryption::Keyring;
use super::queries::SecretQueries;
use super::records::secrets::{SecretRecord, VersionRecord};
use super::rules::{
    existing, invalid_next_token, invalid_parameter, not_found, require_writable, targets,
};
use super::secret::{CURRENT, Secret};
use super::{accesses, description, versions};

const PAGE_SIZE: usize = 100;
/// The number of values that are read before other work gets its turn.
const VALUES_AT_ONCE: usize = 8;
/// The input member with which an import asks for the last number that a version got, even if that
/// version was destroyed. AWS has no such member.
const INCLUDE_LAST_NUMBER: &str = "IncludeLastNumber";
/// Likewise, the member with which `strongroom secret versions` asks which versions were never current.
const INCLUDE_NEVER_CURRENT: &str = "IncludeNeverCurrent";

integer!(LastNumber);
boolean!(NeverCurrent);
list!(SecretVersionsListType of SecretVersionsListEntry);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    SecretVersionsListEntry {
        version_id: SecretVersionIdType = "VersionId";
        version_stages: SecretVersionStagesType = "VersionStages";
        last_accessed_date: LastAccessedDateType = "LastAccessedDate";
        created_date: CreatedDateType = "CreatedDate";
        kms_key_ids: KmsKeyIdListType = "KmsKeyIds";
        never_current: NeverCurrent = "NeverCurrent";
    }
}

structure! {
    VersionsPage {
        versions: SecretVersionsListType = "Versions";
        next_token: NextTokenType = "NextToken";
        arn: SecretARNType = "ARN";
        name: SecretNameType = "Name";
        last_number: LastNumber = "LastNumber";
    }
}

/// Secrets Manager API, UpdateSecretVersionStage.
pub(super) struct UpdateSecretVersionStage;

impl Operation for UpdateSecretVersionStage {
    type Input = UpdateSecretVersionStageRequest;
    type Output = UpdateSecretVersionStageResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        keys.one("secretsmanager:versionstage", input.version_stage.as_str());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (_guard, request, secret) = lock(request).await?;
        require_writable(&secret.record)?;
        let mut draft = Draft::of(&secret);
        move_label(&mut draft.record, request.input())?;
        let label = request.input().version_stage.as_str();
        if let Some(id) = draft.record.labelled(label)
            && versions::ROTATED.contains(&label)
            && secret.record.labelled(label) != Some(id)
        {
            require_former_key(request.call(), &secret, id).await?;
        }
        save(&request, draft).await?;
        Ok(UpdateSecretVersionStageResponse {
            arn: Some(secret.arn.as_str().into()),
            name: Some(secret.record.name.as_str().into()),
        })
    }
}

/// If the version `id` is not under the secret's present key, checks that the caller may decrypt it.
async fn require_former_key(call: &Call<'_>, secret: &Secret, id: &str) -> Result<(), Failure> {
    let value = secret.record.version(id).and_then(|version| version.value);
    let value = call
        .core
        .records
        .secret_value(secret, value.ok_or(versions::NO_VALUE)?)?;
    let arn = &secret.arn;
    let keyring = Keyring { call, arn };
    let present = keyring.key_arn(secret.record.kms_key_id.as_deref())?;
    if present.is_some_and(|key_arn| value.is_under(&key_arn)) {
        return Ok(());
    }
    keyring.require_reader(&value).await
}

fn move_label(
    record: &mut SecretRecord,
    input: &UpdateSecretVersionStageRequest,
) -> Result<(), Failure> {
    let label = input.version_stage.as_str();
    let from = input.remove_from_version_id.as_ref().map(|id| id.as_str());
    let to = input.move_to_version_id.as_ref().map(|id| id.as_str());
    if let Some(id) = to.filter(|id| record.version(id).is_none()) {
        return Err(not_found(text::no_value_for_version(id)));
    }
    match (record.labelled(label), from) {
        // A repeated request finds the label where it is to go.
        (holder @ Some(_), _) if holder == to => return Ok(()),
        (Some(holder), None) if to.is_some() => {
            return Err(invalid_parameter(text::label_attached(label, holder)));
        }
        (holder, Some(from)) if holder != Some(from) => {
            return Err(invalid_parameter(text::label_not_attached(label, from)));
        }
        _ => {}
    }
    match (from, to) {
        (_, Some(to)) => versions::attach(record, label, to),
        (None, None) => Err(invalid_parameter(text::NO_VERSION_NAMED)),
        (Some(_), None) if label == CURRENT => {
            Err(invalid_parameter(text::CURRENT_CANNOT_BE_REMOVED))
        }
        (Some(_), None) => {
            versions::detach(record, label);
            Ok(())
        }
    }
}

/// Secrets Manager API, ListSecretVersionIds. Lists the newest version first.
pub(super) struct ListSecretVersionIds;

impl Operation for ListSecretVersionIds {
    type Input = ListSecretVersionIdsRequest;
    type Output = VersionsPage;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (input, secret) = (request.input(), existing(&request)?);
        let record = &secret.record;
        let has_deprecated = input.include_deprecated.is_some_and(|flag| flag.0);
        let list = format!("{} {has_deprecated}", secret.arn);
        let before = input.next_token.as_ref().map(|token| {
            let number = page_tokens::position(&list, token.as_str());
            number
                .and_then(|number| number.parse::<u32>().ok())
                .ok_or_else(invalid_next_token)
        });
        let before = before.transpose()?.unwrap_or(u32::MAX);
        let limit = input
            .max_results
            .and_then(|limit| usize::try_from(limit.0).ok());
        let mut listed = record.versions.iter().rev().filter(|version| {
            version.number.is_some_and(|number| number < before)
                && (has_deprecated || record.labels_of(&version.id).next().is_some())
        });
        let page: Vec<_> = listed.by_ref().take(limit.unwrap_or(PAGE_SIZE)).collect();
        let last = listed.next().and(page.last()).and_then(|last| last.number);
        let asks_for = |member: &str| matches!(&request.call().input, Input::Json(input) if input.get(member) == Some(&Json::Bool(true)));
        let (has_last_number, has_never_current) = (
            asks_for(INCLUDE_LAST_NUMBER),
            asks_for(INCLUDE_NEVER_CURRENT),
        );
        let mut entries = Vec::new();
        for (count, version) in (1..).zip(page) {
            if count % VALUES_AT_ONCE == 0 {
                aside().await;
            }
            let mut entry = entry(request.core(), &secret, version)?;
            entry.never_current.take_if(|_| !has_never_current);
            entries.push(entry);
        }
        let last_number = i32::try_from(record.last_number).unwrap_or(i32::MAX);
        Ok(VersionsPage {
            versions: Some(SecretVersionsListType(entries)),
            next_token: last.map(|last| page_tokens::issue(&list, &last.to_string()).into()),
            arn: Some(secret.arn.as_str().into()),
            name: Some(record.name.as_str().into()),
            last_number: has_last_number.then_some(LastNumber(last_number)),
        })
    }
}

fn entry(
    core: &Core,
    secret: &Secret,
    version: &VersionRecord,
) -> Result<SecretVersionsListEntry, Failure> {
    let value = core
        .records
        .secret_value(secret, version.value.ok_or(versions::NO_VALUE)?)?;
    let keys = value.keys.iter().map(|key| match key.is_default {
        true => "DefaultEncryptionKey".into(),
        false => key.key_arn.as_str().into(),
    });
    Ok(SecretVersionsListEntry {
        version_id: Some(version.id.as_str().into()),
        version_stages: description::stages(&secret.record, &version.id),
        last_accessed_date: accesses::last(core, &secret.record, Some(version))
            .map(LastAccessedDateType),
        created_date: Some(CreatedDateType(version.created.into())),
        kms_key_ids: Some(KmsKeyIdListType(keys.collect())),
        never_current: version.never_current.map(NeverCurrent),
    })
}
