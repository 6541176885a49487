//! Asks the server why it has denied a call about a key, secret, parameter or folder.

use serde_json::Value;
use strongroom_aws::shape;
use strongroom_aws::strongroom::{AssetType, ExplainOwnDenialRequest, ExplainOwnDenialResponse};
use strongroom_aws::text::secretsmanager::KMS_DENIED;
use strongroom_http_client::{RequestError, Service};

use super::{ATTEMPT_TIME_MIN, ApiClient, PARAMETER_STORE, SECRETS_MANAGER, connect};

/// Returns the question that would explain a denial of this call, if it names one resource or folder.
pub(super) fn question(
    service: Service,
    operation: &str,
    input: &Value,
) -> Option<ExplainOwnDenialRequest> {
    let text = |member: &str| input.get(member)?.as_str().map(str::to_owned);
    let folder = || Some(format!("{}/*", text("Path")?.trim_end_matches('/')));
    let (kind, name) = match service {
        _ if service == Service::KMS => (AssetType::Key, text("KeyId")),
        _ if service == SECRETS_MANAGER => {
            (AssetType::Secret, text("SecretId").or_else(|| text("Name")))
        }
        _ if service == PARAMETER_STORE => (AssetType::Parameter, text("Name").or_else(folder)),
        _ => return None,
    };
    Some(ExplainOwnDenialRequest {
        kind,
        name: name?.into(),
        action: format!("{}:{operation}", service.signing_name).into(),
    })
}

impl ApiClient {
    /// Returns the server's explanation of the `error` of the last call, if it has one.
    pub(super) fn explain_denial(&self, error: &RequestError) -> Option<String> {
        let (RequestError::Refused { code, message }, Some(question)) =
            (error, &self.last_question)
        else {
            return None;
        };
        // KMS reports the key of another Region as missing.
        let is_missing = code == "NotFoundException";
        // The other denials are rules of a service, whose messages have their own remedies.
        let is_by_policy = code.starts_with("AccessDenied")
            && (message.contains(" not authorized ") || message.contains(KMS_DENIED));
        if self.settings.is_aws() || !(is_missing || is_by_policy) {
            return None;
        }
        let client = connect(&self.settings, self.client.region()).ok()?;
        let (mut client, input) = (
            client.for_service(Service::STRONGROOM),
            shape::encode(question),
        );
        // The denial is reported anyway, also by a server that is older or has just stopped.
        let output = self.runtime.block_on(async {
            tokio::time::timeout(ATTEMPT_TIME_MIN, client.call("ExplainOwnDenial", &input)).await
        });
        let answer: ExplainOwnDenialResponse = shape::decode(&output.ok()?.ok()?).ok()?;
        let explanation = answer.explanation.into_string();
        match answer.other_regions.0.first() {
            Some(region) => Some(format!("{explanation} Pass --region {}.", region.as_str())),
            None => (!is_missing).then_some(explanation),
        }
    }
}
