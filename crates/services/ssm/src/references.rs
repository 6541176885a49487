//! Reads a secret of Secrets Manager through its reserved parameter name.

use serde_json::json;
use strongroom_aws::error::{Exception, Refusal, SecretsException};
use strongroom_aws::json::Json;
use strongroom_aws::secretsmanager::GetSecretValueResponse;
use strongroom_aws::ssm::SsmException::{InvalidKeyId, ParameterNotFound, Validation};
use strongroom_aws::ssm::{
    DateTime, PSParameterValue, PSParameterVersion, Parameter, ParameterType,
};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::request::nested::Nested;

use crate::records::DATA_TYPE;

/// A selector is a version ID if it has this many hexadecimal digits or hyphens, and nothing else.
const VERSION_ID_LENGTH_MIN: usize = 32;

/// Returns the secret `id` as a parameter without a name.
pub(crate) async fn read(
    call: &Call<'_>,
    id: &str,
    selector: Option<&str>,
) -> Result<Parameter, Failure> {
    let mut members = vec![("SecretId".into(), Json::String(id.into()))];
    members.extend(selector.map(|text| (member_for(text).into(), Json::String(text.into()))));
    let request = Nested {
        service: "secretsmanager",
        operation: "GetSecretValue",
        region: None,
        // The secret's policy must see the client's own address and transport.
        source: call.source.clone(),
        input: Json::Object(members),
    };
    let secret: GetSecretValueResponse = request
        .send(call)
        .await
        .map_err(|failure| relay(id, failure))?;
    let value = secret.secret_string.ok_or_else(|| {
        refuse_with(
            Validation,
            "The secret is binary. Read it with GetSecretValue.",
        )
    })?;
    let arn = secret.arn.as_ref().map(|arn| arn.as_str());
    let stages = secret.version_stages.iter().flat_map(|stages| &stages.0);
    let source = json!({
        "ARN": arn,
        "name": secret.name.as_ref().map(|name| name.as_str()),
        "versionId": secret.version_id.as_ref().map(|id| id.as_str()),
        "versionStages": Vec::from_iter(stages.map(|stage| stage.as_str())),
    });
    Ok(Parameter {
        name: None,
        kind: Some(ParameterType::SecureString),
        value: Some(PSParameterValue(value.0)),
        version: Some(PSParameterVersion(0)),
        selector: None,
        source_result: Some(source.to_string().into()),
        last_modified_date: secret.created_date.map(|date| DateTime(date.0)),
        arn: arn.map(Into::into),
        data_type: Some(DATA_TYPE.into()),
    })
}

fn member_for(selector: &str) -> &'static str {
    let is_hexadecimal = selector
        .bytes()
        .all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
    match is_hexadecimal && selector.len() >= VERSION_ID_LENGTH_MIN {
        true => "VersionId",
        false => "VersionStage",
    }
}

fn relay(id: &str, failure: Failure) -> Failure {
    let Failure::Refused(Refusal {
        exception: Exception::Secrets(cause),
        message,
    }) = failure
    else {
        return failure;
    };
    let exception = match cause {
        // The latter means that it is scheduled for deletion.
        SecretsException::ResourceNotFound | SecretsException::InvalidRequest => ParameterNotFound,
        SecretsException::DecryptionFailure => InvalidKeyId,
        _ => Validation,
    };
    let cause = message.as_deref().unwrap_or(cause.name());
    refuse_with(
        exception,
        format!("The secret {id} cannot be read: {cause}"),
    )
}
