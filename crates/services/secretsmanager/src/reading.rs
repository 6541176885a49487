//! GetSecretValue and BatchGetSecretValue.

use std::collections::BTreeSet;

use strongroom_aws::error::{Refusal, SecretsException};
use strongroom_aws::json::Json;
use strongroom_aws::secretsmanager::{
    APIErrorListType, APIErrorType, BatchGetSecretValueRequest, BatchGetSecretValueResponse,
    CreatedDateType, GetSecretValueRequest, GetSecretValueResponse, NextTokenType,
    SecretBinaryType, SecretIdType, SecretStringType, SecretValueEntry, SecretValuesType,
    SortByType, SortOrderType,
};
use strongroom_aws::shape::{Constraint, NotShape};
use strongroom_aws::text::secretsmanager as text;
use strongroom_base::Secret;
use strongroom_base::id::uuid;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target, require_on_arn};
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, Unreadable};
use strongroom_core::operation::Input;
use strongroom_core::request;

use super::encryption::Keyring;
use super::listing::Query;
use super::queries::SecretQueries;
use super::records::secrets::{SecretRecord, ValueId, VersionRecord};
use super::rules::{
    existing, invalid_parameter, invalid_request, not_found, require_active, targets,
};
use super::secret::CURRENT;
use super::{accesses, deleted_versions, description};

/// The default and maximum number of secrets in a batch.
const BATCH_SIZE: i32 = 20;

/// Secrets Manager API, GetSecretValue.
pub(super) struct GetSecretValue;

impl Operation for GetSecretValue {
    type Input = GetSecretValueRequest;
    type Output = GetSecretValueResponse;

    fn targets(input: &GetSecretValueRequest) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    fn condition_keys<'i>(input: &'i GetSecretValueRequest, _: usize, keys: &mut Keys<'i>) {
        let id = input.version_id.as_ref();
        keys.maybe("secretsmanager:versionid", id.map(|id| id.as_str()));
        keys.maybe("secretsmanager:versionstage", stage(input));
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetSecretValueResponse, Failure> {
        let (call, secret) = (request.call(), existing(&request)?);
        let record = &secret.record;
        require_active(record)?;
        let (version, value) = match select(record, request.input()) {
            Ok((version, value)) if version.deleted.is_none() => (version, value),
            _ if deleted_versions::are_all_deleted(record) => {
                return Err(not_found(text::ALL_VERSIONS_DELETED));
            }
            Ok(_) => return Err(not_found(deleted_versions::DELETED)),
            Err(failure) => return Err(failure),
        };
        let value = call.core.records.secret_value(&secret, value)?;
        let mut plaintext = Keyring {
            call,
            arn: &secret.arn,
        }
        .decrypt(&value)
        .await?;
        accesses::note(call.core, record, version);
        let mut response = GetSecretValueResponse {
            arn: Some(secret.arn.as_str().into()),
            name: Some(record.name.as_str().into()),
            version_id: Some(version.id.as_str().into()),
            version_stages: description::stages(record, &version.id),
            created_date: Some(CreatedDateType(version.created.into())),
            ..GetSecretValueResponse::default()
        };
        if value.is_binary {
            response.secret_binary = Some(SecretBinaryType(plaintext));
        } else {
            let string = String::from_utf8(std::mem::take(plaintext.expose_mut()));
            let string = Secret::new(string.map_err(|_| Unreadable)?);
            response.secret_string = Some(SecretStringType(string));
        }
        Ok(response)
    }
}

/// Returns the label that the request selects, which is AWSCURRENT if it selects nothing.
fn stage(input: &GetSecretValueRequest) -> Option<&str> {
    let stage = input.version_stage.as_ref().map(|stage| stage.as_str());
    stage.or(input.version_id.is_none().then_some(CURRENT))
}

fn select<'s>(
    record: &'s SecretRecord,
    input: &GetSecretValueRequest,
) -> Result<(&'s VersionRecord, ValueId), Failure> {
    let with_value = |id| {
        record
            .version(id)
            .and_then(|version| Some((version, version.value?)))
    };
    let Some(id) = &input.version_id else {
        let stage = stage(input).unwrap_or(CURRENT);
        let found = record.labelled(stage).and_then(with_value);
        return found.ok_or_else(|| not_found(text::no_value_for_stage(stage)));
    };
    let id = id.as_str();
    let found = with_value(id).ok_or_else(|| not_found(text::no_value_for_version(id)))?;
    match stage(input) {
        Some(stage) if record.labelled(stage) != Some(id) => {
            Err(invalid_request(text::STAGE_NOT_OF_VERSION))
        }
        _ => Ok(found),
    }
}

/// Secrets Manager API, BatchGetSecretValue. Each secret is authorized and audited as a
/// GetSecretValue call of its own.
pub(super) struct BatchGetSecretValue;

impl Operation for BatchGetSecretValue {
    type Input = BatchGetSecretValueRequest;
    type Output = BatchGetSecretValueResponse;

    fn targets(_: &BatchGetSecretValueRequest) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<BatchGetSecretValueResponse, Failure> {
        let (ids, next_token) = select_batch(request.call(), request.input()).await?;
        let (mut values, mut errors) = (Vec::<SecretValueEntry>::new(), Vec::new());
        for id in ids {
            match get_one(request.call(), &id).await {
                Ok(value) if values.iter().any(|known| known.arn == value.arn) => {}
                Ok(value) => values.push(value),
                Err(Failure::Refused(refusal)) => errors.push(APIErrorType {
                    secret_id: Some(id),
                    error_code: Some(super::SERVICE.errors.name(refusal.exception).into()),
                    message: refusal.message.map(Into::into),
                }),
                Err(failure) => return Err(failure),
            }
        }
        Ok(BatchGetSecretValueResponse {
            secret_values: Some(SecretValuesType(values)),
            next_token,
            errors: Some(APIErrorListType(errors)),
        })
    }
}

/// Returns AWS's error if the only fault of an input is a batch's MaxResults, which is too large.
/// The MaxResults of other operations has another bound, and is a ValidationException.
pub(super) fn refuse_large_batch(error: &NotShape) -> Option<Refusal> {
    let NotShape::Violated(violations) = error else {
        return None;
    };
    let [violation] = violations.all() else {
        return None;
    };
    let Constraint::ValueMax(max) = violation.constraint() else {
        return None;
    };
    let is_large_batch = violation.path() == "maxResults" && *max == i64::from(BATCH_SIZE);
    is_large_batch.then(|| Refusal::new(SecretsException::InvalidRequest, text::BATCH_TOO_LARGE))
}

async fn select_batch(
    call: &Call<'_>,
    input: &BatchGetSecretValueRequest,
) -> Result<(Vec<SecretIdType>, Option<NextTokenType>), Failure> {
    let is_paged = input.max_results.is_some() || input.next_token.is_some();
    match (&input.secret_id_list, &input.filters) {
        (Some(_), None) if is_paged => Err(invalid_parameter(text::PAGES_NEED_FILTERS)),
        (Some(ids), None) if ids.0.iter().collect::<BTreeSet<_>>().len() < ids.0.len() => {
            Err(invalid_request(text::DUPLICATE_ID))
        }
        (Some(ids), None) => Ok((ids.0.clone(), None)),
        (None, Some(filters)) => {
            require_on_arn(call, "secretsmanager:ListSecrets", "*")?;
            let query = Query {
                filters: &filters.0,
                includes_deleted: false,
                order: (SortByType::CreatedDate, SortOrderType::Asc),
            };
            let limit = input.max_results.map_or(BATCH_SIZE, |limit| limit.0);
            let (secrets, next) = query.page(call, input.next_token.as_ref(), limit).await?;
            Ok((
                secrets
                    .iter()
                    .map(|secret| secret.arn.as_str().into())
                    .collect(),
                next,
            ))
        }
        _ => Err(invalid_parameter(text::IDS_OR_FILTERS)),
    }
}

async fn get_one(batch: &Call<'_>, id: &SecretIdType) -> Result<SecretValueEntry, Failure> {
    let row = batch.core.catalog.find(batch.op.service, "GetSecretValue");
    let row = row.ok_or(Cause::Invariant("GetSecretValue is missing"))?;
    let json = Json::Object(vec![("SecretId".into(), Json::String(id.as_str().into()))]);
    let request_id = uuid(&*batch.core.env.random);
    let (caller, region, source) = (
        batch.caller.clone(),
        batch.region.clone(),
        batch.source.clone(),
    );
    let input = Input::Json(json.clone());
    let call = Call::new(
        batch.core,
        &row.op,
        caller,
        region,
        &request_id,
        source,
        input,
    );
    let input = request::decode::<GetSecretValue>(&call, &json)?;
    let (result, value) = match request::run::<GetSecretValue>(&call, &input).await {
        Ok(value) => (Ok(Vec::new()), value),
        Err(failure) => (Err(failure), GetSecretValueResponse::default()),
    };
    request::record(&call, result).await?;
    Ok(SecretValueEntry {
        arn: value.arn,
        name: value.name,
        version_id: value.version_id,
        secret_binary: value.secret_binary,
        secret_string: value.secret_string,
        version_stages: value.version_stages,
        created_date: value.created_date,
    })
}
