//! PutSecretValue and UpdateSecret. A request that repeats a token and its value adds no version.

use std::sync::Arc;

use strongroom_aws::error::SecretsException;
use strongroom_aws::json::Json;
use strongroom_aws::secretsmanager::{
    ClientRequestTokenType, DescriptionType, KmsKeyIdType, MedeaTypeType, PutSecretValueRequest,
    PutSecretValueResponse, UpdateSecretRequest, UpdateSecretResponse,
};
use strongroom_aws::text::secretsmanager as text;
use strongroom_aws::{integer, structure};
use strongroom_base::id::uuid;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target, require_on_secret};
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::operation::Input;
use strongroom_core::storage::secrets::DEFAULT_KEY;

use super::change::{lock, save};
use super::draft::Draft;
use super::encryption::{KeyError, Keyring, Plaintext};
use super::queries::SecretQueries;
use super::records::secrets::SecretRecord;
use super::repository::SecretRecords;
use super::rules::{
    invalid_parameter, invalid_request, is_regional_replica, require_writable, targets,
};
use super::secret::{CURRENT, PENDING, PREVIOUS, Secret};
use super::versions::ROTATED;
use super::{deleted_versions, description, replication, schedule, vault_settings, versions};

/// The input member of [`CheckAndSet`] that holds the number of the current version, or 0.
pub const EXPECTED_NUMBER: &str = "ExpectedNumber";
/// The input member of [`CheckAndSet`] that lets it write to a secret whose deletion is scheduled.
pub const MAY_RESTORE: &str = "MayRestore";

/// The maximum number of KMS keys that can decrypt one version.
const KEYS_PER_VALUE_MAX: usize = 8;
const INVALID_CHECK: Cause = Cause::Invariant("a check-and-set request is malformed");

/// Secrets Manager API, PutSecretValue.
pub(super) struct PutSecretValue;

impl Operation for PutSecretValue {
    type Input = PutSecretValueRequest;
    type Output = PutSecretValueResponse;

    fn targets(input: &PutSecretValueRequest) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<PutSecretValueResponse, Failure> {
        let (response, _) = put(request, Conditions::default()).await?;
        Ok(response)
    }
}

integer!(WrittenNumber);

structure! {
    CheckAndSetResponse {
        number: WrittenNumber = "Number";
    }
}

/// PutSecretValue for Vault clients, which may require that no other write came first. Errors:
/// also PreconditionNotMetException.
pub struct CheckAndSet;

impl Operation for CheckAndSet {
    type Input = PutSecretValueRequest;
    type Output = CheckAndSetResponse;

    fn targets(input: &PutSecretValueRequest) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CheckAndSetResponse, Failure> {
        let Input::Json(input) = &request.call().input else {
            return Err(INVALID_CHECK.into());
        };
        let expected = match input.get(EXPECTED_NUMBER) {
            Some(Json::Number(number)) => Some(number.parse().map_err(|_| INVALID_CHECK)?),
            _ => None,
        };
        let conditions = Conditions {
            is_from_vault: true,
            expected_number: expected,
            may_restore: input.get(MAY_RESTORE) == Some(&Json::Bool(true)),
        };
        let (_, number) = put(request, conditions).await?;
        let number = i32::try_from(number).ok().map(WrittenNumber);
        Ok(CheckAndSetResponse { number })
    }
}

/// What a Vault client adds to PutSecretValue.
#[derive(Default)]
struct Conditions {
    is_from_vault: bool,
    expected_number: Option<u32>,
    may_restore: bool,
}

/// Also returns the number of the newest version.
async fn put<O: Operation<Input = PutSecretValueRequest>>(
    request: Authorized<'_, O>,
    conditions: Conditions,
) -> Result<(PutSecretValueResponse, u32), Failure> {
    let (call, input) = (request.call(), request.input());
    let value = Plaintext::of(input.secret_string.as_ref(), input.secret_binary.as_ref())?;
    let value = value.ok_or_else(|| invalid_request(text::NO_VALUE))?;
    let (_guard, request, secret) = lock(request).await?;
    let mut draft = Draft::of(&secret);
    if conditions.may_restore && secret.record.deletion.is_some() {
        require_on_secret(call, "secretsmanager:RestoreSecret", &*secret, &|_| {})?;
        deleted_versions::cancel_deletion(&mut draft.record);
    }
    require_writable(&draft.record)?;
    check_rotation_token(input, &secret.record)?;
    let current = secret.record.labelled(CURRENT);
    let number = deleted_versions::current_number(&secret.record)
        .filter(|_| !deleted_versions::is_removed(&secret.record));
    if conditions
        .expected_number
        .is_some_and(|expected| expected != number.unwrap_or(0))
    {
        return Err(refuse_with(
            SecretsException::PreconditionNotMet,
            text::CHECK_AND_SET,
        ));
    }
    if conditions.is_from_vault
        && conditions.expected_number.is_none()
        && vault_settings::is_cas_required(&secret.record)
    {
        let message = "check-and-set parameter required for this call";
        return Err(refuse_with(SecretsException::PreconditionNotMet, message));
    }
    let id = version_id(call, input.client_request_token.as_ref());
    let stages = input.version_stages.iter().flat_map(|stages| &stages.0);
    let mut labels: Vec<&str> = stages.map(|stage| stage.as_str()).collect();
    if !is_retry(call, &secret, &id, value).await? {
        let is_first = current.is_none() && secret.record.version(&id).is_none();
        if labels.is_empty() || is_first {
            labels.push(CURRENT);
        }
        super::vault_metadata::skip_numbers(call, &mut draft.record)?;
        draft.add_version(call, &id, value).await?;
    }
    if labels.contains(&CURRENT) && labels.contains(&PREVIOUS) {
        return Err(invalid_parameter(text::CURRENT_AND_PREVIOUS));
    }
    for label in labels {
        versions::attach(&mut draft.record, label, &id)?;
    }
    if draft.record.labelled(CURRENT) != current {
        schedule::count_as_rotation(&mut draft.record, call.core.planning_time());
    }
    let record = save_if_changed(&request, &secret, draft).await?;
    let response = PutSecretValueResponse {
        arn: Some(secret.arn.as_str().into()),
        name: Some(record.name.as_str().into()),
        version_stages: description::stages(&record, &id),
        version_id: Some(id.into()),
    };
    Ok((response, record.last_number))
}

/// Secrets Manager API, UpdateSecret.
pub(super) struct UpdateSecret;

impl Operation for UpdateSecret {
    type Input = UpdateSecretRequest;
    type Output = UpdateSecretResponse;

    fn targets(input: &UpdateSecretRequest) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    fn condition_keys<'i>(input: &'i UpdateSecretRequest, _: usize, keys: &mut Keys<'i>) {
        let (description, key_id) = (input.description.as_ref(), input.kms_key_id.as_ref());
        condition_keys(description, key_id, input.kind.as_ref(), keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<UpdateSecretResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let value = Plaintext::of(input.secret_string.as_ref(), input.secret_binary.as_ref())?;
        if input
            .kind
            .as_ref()
            .is_some_and(|kind| !kind.as_str().is_empty())
        {
            return Err(invalid_parameter(text::NO_EXTERNAL_SECRETS));
        }
        let (_guard, request, secret) = lock(request).await?;
        let keeps_description = input
            .description
            .as_ref()
            .is_none_or(|text| non_empty(text.as_str()) == secret.record.description);
        // Secrets Manager User Guide, "Promote a replica secret": only its key can be updated.
        if let Some(key_id) = &input.kms_key_id
            && is_regional_replica(&secret.record)
            && keeps_description
            && value.is_none()
        {
            Box::pin(change_replica_key(&request, &secret, key_id.as_str())).await?;
            return Ok(UpdateSecretResponse {
                arn: Some(secret.arn.as_str().into()),
                name: Some(secret.record.name.as_str().into()),
                version_id: None,
            });
        }
        require_writable(&secret.record)?;
        let mut draft = Draft::of(&secret);
        if let Some(description) = &input.description {
            draft.record.description = non_empty(description.as_str());
        }
        if let Some(key_id) = &input.kms_key_id {
            change_key(call, &secret, &mut draft, non_empty(key_id.as_str())).await?;
        }
        let id = version_id(call, input.client_request_token.as_ref());
        if let Some(value) = value
            && !is_retry(call, &secret, &id, value).await?
        {
            draft.add_version(call, &id, value).await?;
            versions::attach(&mut draft.record, CURRENT, &id)?;
            if secret.record.labelled(PENDING) != secret.record.labelled(CURRENT) {
                versions::detach(&mut draft.record, PENDING);
            }
            schedule::count_as_rotation(&mut draft.record, call.core.planning_time());
        }
        let record = save_if_changed(&request, &secret, draft).await?;
        Ok(UpdateSecretResponse {
            arn: Some(secret.arn.as_str().into()),
            name: Some(record.name.into()),
            version_id: value.map(|_| id.into()),
        })
    }
}

/// Adds the condition keys that CreateSecret and UpdateSecret share.
pub(super) fn condition_keys<'i>(
    description: Option<&'i DescriptionType>,
    key_id: Option<&'i KmsKeyIdType>,
    kind: Option<&'i MedeaTypeType>,
    keys: &mut Keys<'i>,
) {
    keys.maybe(
        "secretsmanager:description",
        description.map(DescriptionType::as_str),
    );
    keys.maybe("secretsmanager:kmskeyid", key_id.map(KmsKeyIdType::as_str));
    keys.maybe("secretsmanager:type", kind.map(MedeaTypeType::as_str));
}

/// Returns the ClientRequestToken, or a new id for a client that sends none.
pub(super) fn version_id(call: &Call<'_>, token: Option<&ClientRequestTokenType>) -> String {
    token.map_or_else(
        || uuid(&*call.core.env.random),
        |token| token.as_str().to_owned(),
    )
}

/// An empty string resets a member.
pub(super) fn non_empty(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

/// A repeated request is saved only to retry the replicas that failed.
async fn save_if_changed<O: Operation>(
    request: &Authorized<'_, O>,
    secret: &Secret,
    draft: Draft,
) -> Result<SecretRecord, Failure> {
    let mut replicas = draft.record.replicas.iter();
    match draft.record == secret.record && replicas.all(|replica| replica.error.is_none()) {
        true => Ok(draft.record),
        false => save(request, draft).await,
    }
}

/// Returns whether the version `id` already has `value`. Errors: ResourceExistsException if it has
/// another.
async fn is_retry(
    call: &Call<'_>,
    secret: &Secret,
    id: &str,
    value: Plaintext<'_>,
) -> Result<bool, Failure> {
    let Some(stored) = secret.record.version(id).and_then(|version| version.value) else {
        return Ok(false);
    };
    let stored = call.core.records.secret_value(secret, stored)?;
    if (Keyring {
        call,
        arn: &secret.arn,
    })
    .matches(&stored, value)
    .await?
    {
        return Ok(true);
    }
    let message = text::token_in_use(id, &secret.arn);
    Err(refuse_with(SecretsException::ResourceExists, message))
}

fn check_rotation_token(
    input: &PutSecretValueRequest,
    record: &SecretRecord,
) -> Result<(), Failure> {
    let Some(token) = &input.rotation_token else {
        return Ok(());
    };
    let run = record
        .rotation
        .as_ref()
        .and_then(|rotation| rotation.run.as_ref());
    match run.is_some_and(|run| token.0.matches(run.token.as_bytes())) {
        true => Ok(()),
        false => Err(invalid_parameter(text::WRONG_ROTATION_TOKEN)),
    }
}

/// The choice of the key discloses what others write later, and the fields that a rotation copies.
/// A disabled or deleted key may be replaced.
async fn require_old_keys(keyring: Keyring<'_>, secret: &Secret) -> Result<(), Failure> {
    let record = &secret.record;
    match keyring
        .require_decryption(record.kms_key_id.as_deref())
        .await
    {
        Ok(_) | Err(KeyError::Unusable(_)) => {}
        Err(error) => return Err(error.into()),
    }
    // The secret's alias may no longer name the key of these versions.
    for label in ROTATED {
        if let Some(value) = record
            .labelled(label)
            .and_then(|id| record.version(id)?.value)
        {
            let value = keyring.call.core.records.secret_value(secret, value)?;
            keyring.require_reader(&value).await?;
        }
    }
    Ok(())
}

/// Selects the key for new versions, and lets it also decrypt the versions with AWS's labels. As in
/// AWS, a version stays as it is if the caller lacks a permission or its key is unusable. Naming the
/// same key again retries those versions.
async fn change_key(
    call: &Call<'_>,
    secret: &Secret,
    draft: &mut Draft,
    key_id: Option<String>,
) -> Result<(), Failure> {
    let keyring = Keyring {
        call,
        arn: &secret.arn,
    };
    let is_changed = key_id != secret.record.kms_key_id;
    if is_changed {
        require_old_keys(keyring, secret).await?;
        if let Some(key_id) = &key_id {
            keyring.test_key(key_id).await?;
        }
    }
    let key_arn = keyring.key_arn(key_id.as_deref())?;
    for (index, version) in secret.record.versions.iter().enumerate() {
        let mut labels = secret.record.labels_of(&version.id);
        let is_labelled = labels.any(|label| [CURRENT, PENDING, PREVIOUS].contains(&label));
        let Some(value) = version.value.filter(|_| is_labelled) else {
            continue;
        };
        let mut value = (*call.core.records.secret_value(secret, value)?).clone();
        if !is_changed && key_arn.as_ref().is_some_and(|arn| value.is_under(arn)) {
            continue;
        }
        let wrapped = async {
            let data_key = keyring.data_key(&value).await?;
            keyring
                .wrap(key_id.as_deref(), &value.version_id, &data_key)
                .await
        };
        let key = match wrapped.await {
            Ok(key) => key,
            Err(KeyError::Transient(failure)) => return Err(failure),
            Err(KeyError::Denied(failure) | KeyError::Unusable(failure)) => {
                tracing::warn!(
                    %failure,
                    secret = secret.arn,
                    version = version.id,
                    "a version remains under its former key; repeat UpdateSecret when both keys are usable"
                );
                continue;
            }
        };
        value.keys.retain(|known| known.key_arn != key.key_arn);
        value.keys.insert(0, key);
        value.keys.truncate(KEYS_PER_VALUE_MAX);
        let id = draft.add_value(&call.core.env, &value);
        draft
            .record
            .versions
            .get_mut(index)
            .ok_or(Cause::Invariant("a key change lost a version"))?
            .value = Some(id);
    }
    draft.record.kms_key_id = key_id;
    Ok(())
}

/// Changes the key of a replica in another Region. That key receives the primary's future values,
/// so the caller needs the same access to them as for adding the replica.
async fn change_replica_key(
    request: &Authorized<'_, UpdateSecret>,
    secret: &Arc<Secret>,
    key_id: &str,
) -> Result<(), Failure> {
    let (call, unlinked) = (request.call(), || invalid_parameter(text::ON_REPLICA));
    let link = secret.record.primary.as_ref().ok_or_else(unlinked)?;
    let primary = call
        .core
        .records
        .secret_with_arn(&link.arn)?
        .ok_or_else(unlinked)?;
    let mut draft = Draft::of(&primary);
    let position = draft
        .record
        .replicas
        .iter()
        .position(|replica| replica.arn == secret.arn)
        .ok_or_else(unlinked)?;
    draft.record.replicas.remove(position);
    replication::require_reading(call, &primary.record)?;

    let key_id = if key_id.is_empty() {
        DEFAULT_KEY
    } else {
        key_id
    };
    let mut copy = Draft::of(secret);
    change_key(call, secret, &mut copy, Some(key_id.to_owned())).await?;
    let mut replica = replication::new_replica(secret.arn.clone(), key_id);
    replication::admit(call, &draft, &mut replica).await?;
    if copy.record.kms_key_id != secret.record.kms_key_id {
        // The primary still has the versions that the former key can no longer decrypt.
        for version in [CURRENT, PENDING, PREVIOUS]
            .into_iter()
            .filter_map(|label| primary.record.version(primary.record.labelled(label)?))
        {
            let value = |record: &SecretRecord| record.version(&version.id)?.value;
            let is_pending = replica.keys.iter().any(|key| key.version_id == version.id);
            if version.number.is_some()
                && !is_pending
                && value(&copy.record) == value(&secret.record)
            {
                replication::add_key(call, &draft, &mut replica, version).await?;
            }
        }
    }
    draft.record.replicas.insert(position, replica);
    draft.changes = copy.changes;
    draft.change_other(call, Some(secret), Some(&copy.record))?;
    save(request, draft).await.map(drop)
}
