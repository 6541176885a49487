//! CreateSecret.

use strongroom_aws::error::SecretsException;
use strongroom_aws::secretsmanager::{CreateSecretRequest, CreateSecretResponse};
use strongroom_aws::text::secretsmanager as text;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target, require_on_secret};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::secrets::{SUFFIX_LENGTH, SecretName};

use super::change::{lock_name, save};
use super::draft::Draft;
use super::encryption::{Keyring, Plaintext};
use super::queries::SecretQueries;
use super::records::secrets::SecretRecord;
use super::repository::SecretRecords;
use super::rules::{invalid_parameter, invalid_request, is_valid_name, limit_exceeded};
use super::secret::{CURRENT, Secret};
use super::views::catalog::Catalog;
use super::{
    cross_account, description, passwords, replicas, replication, tags, versions, writing,
};

/// The maximum number of secrets of an account in a Region.
pub(super) const SECRETS_MAX: usize = 500_000;

const ACTION: &str = "secretsmanager:CreateSecret";

/// Secrets Manager API, CreateSecret.
pub(super) struct CreateSecret;

impl Operation for CreateSecret {
    type Input = CreateSecretRequest;
    type Output = CreateSecretResponse;

    fn targets(input: &CreateSecretRequest) -> Vec<Target<'_>> {
        let has_tags = input.tags.as_ref().is_some_and(|tags| !tags.0.is_empty());
        let actions = [
            Some(ACTION),
            has_tags.then_some("secretsmanager:TagResource"),
            (input.add_replica_regions.as_ref()).map(|_| replicas::ACTION),
            (input.add_replica_regions.as_ref()).map(|_| replication::READ_ACTION),
        ];
        let name = input.name.as_str();
        let target = |action| Target::NewSecret { name, action };
        actions.into_iter().flatten().map(target).collect()
    }

    fn condition_keys<'i>(input: &'i CreateSecretRequest, _: usize, keys: &mut Keys<'i>) {
        keys.one("secretsmanager:name", input.name.as_str());
        let (description, key_id) = (input.description.as_ref(), input.kms_key_id.as_ref());
        writing::condition_keys(description, key_id, input.kind.as_ref(), keys);
        tags::condition_keys(input.tags.as_ref(), keys);
        let force = input.force_overwrite_replica_secret;
        replicas::condition_keys(input.add_replica_regions.as_ref(), force, keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CreateSecretResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let value = Plaintext::of(input.secret_string.as_ref(), input.secret_binary.as_ref())?;
        let record = new_record(call, input)?;
        let name = record.full_name();
        let (_guard, request) = lock_name(request, &name).await?;
        let version_id = writing::version_id(call, input.client_request_token.as_ref());
        if let Some(secret) = call.core.records.secret(&name)? {
            require_retry(call, input, &secret, &version_id, value).await?;
            call.note_resource(secret.arn.clone());
            return Ok(response(&secret.record, Some(version_id)));
        }
        if call
            .core
            .records
            .view::<Catalog>(&name.place())
            .await?
            .count()
            >= SECRETS_MAX
        {
            return Err(limit_exceeded(text::too_many("secrets", SECRETS_MAX)));
        }
        let arn = record.arn();
        if let Some(key_id) = &record.kms_key_id {
            Keyring { call, arn: &arn }.test_key(key_id).await?;
        }
        let mut draft = Draft::new(record);
        if let Some(value) = value {
            super::vault_metadata::skip_numbers(call, &mut draft.record)?;
            draft.add_version(call, &version_id, value).await?;
            versions::attach(&mut draft.record, CURRENT, &version_id)?;
        }
        if let Some(regions) = &input.add_replica_regions {
            replicas::add(
                call,
                &mut draft,
                regions,
                input.force_overwrite_replica_secret,
            )
            .await?;
        }
        call.note_resource(arn);
        let record = save(&request, draft).await?;
        Ok(response(&record, value.map(|_| version_id)))
    }
}

fn new_record(call: &Call<'_>, input: &CreateSecretRequest) -> Result<SecretRecord, Failure> {
    if !is_valid_name(input.name.as_str()) {
        return Err(refuse_with(
            SecretsException::Validation,
            text::INVALID_NAME,
        ));
    }
    if input
        .kind
        .as_ref()
        .is_some_and(|kind| !kind.as_str().is_empty())
    {
        return Err(invalid_parameter(text::NO_EXTERNAL_SECRETS));
    }
    let name = SecretName::at(
        &(call.caller.account, call.region.clone()),
        input.name.as_str(),
    );
    let suffix = passwords::alphanumeric(&call.core.env, SUFFIX_LENGTH);
    let mut record = SecretRecord::new(name, suffix, call.core.env.clock.now().into());
    record.description =
        (input.description.as_ref()).and_then(|it| writing::non_empty(it.as_str()));
    record.kms_key_id = (input.kms_key_id.as_ref()).and_then(|it| writing::non_empty(it.as_str()));
    record.primary = cross_account::primary_of(call, input)?.map(Box::new);
    if let Some(tags) = &input.tags {
        tags::add(&mut record, tags)?;
    }
    super::vault_metadata::begin(call, &mut record)?;
    if let Some(tags) = &input.tags {
        tags::require_honoured(&record, tags)?;
    }
    Ok(record)
}

/// Succeeds if the request repeats the one that gave `secret` the version `version_id`.
async fn require_retry(
    call: &Call<'_>,
    input: &CreateSecretRequest,
    secret: &Secret,
    version_id: &str,
    value: Option<Plaintext<'_>>,
) -> Result<(), Failure> {
    if secret.record.deletion.is_some() {
        return Err(invalid_request(text::NAME_SCHEDULED_FOR_DELETION));
    }
    let stored = secret
        .record
        .version(version_id)
        .and_then(|version| version.value);
    if let Some((stored, value)) = stored.zip(value) {
        // The comparison reveals something about the value, so the secret's own policy has a say.
        require_on_secret(call, ACTION, secret, &|keys| {
            CreateSecret::condition_keys(input, 0, keys)
        })?;
        let stored = call.core.records.secret_value(secret, stored)?;
        if (Keyring {
            call,
            arn: &secret.arn,
        })
        .matches(&stored, value)
        .await?
        {
            return Ok(());
        }
    }
    let message = text::exists(&secret.record.name);
    Err(refuse_with(SecretsException::ResourceExists, message))
}

fn response(record: &SecretRecord, version_id: Option<String>) -> CreateSecretResponse {
    let status = description::replication_status(record);
    CreateSecretResponse {
        arn: Some(record.arn().into()),
        name: Some(record.name.as_str().into()),
        version_id: version_id.map(Into::into),
        replication_status: Some(status).filter(|status| !status.0.is_empty()),
    }
}
