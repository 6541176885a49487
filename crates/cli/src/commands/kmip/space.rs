//! The calls with which `enroll` and `move` choose the KMS key of a space.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use strongroom_aws::kmip::{
    DescribeSpaceResponse, KMS_OPERATIONS, SIGNING_NAME, TARGET_PREFIX, Text,
};
use strongroom_aws::shape::{self, Shape};
use strongroom_http_client::Service;

use crate::api_client::{ApiClient, Asked};
use crate::table::printable;
use crate::{BoxError, input};

pub(super) const KMIP: Service = Service {
    signing_name: SIGNING_NAME,
    target_prefix: Some(TARGET_PREFIX),
};
/// IAM's limit on a user's name.
const NAME_LENGTH_MAX: usize = 64;

/// A space, as the server has described it.
pub(super) struct Space<'n> {
    pub(super) name: &'n str,
    pub(super) state: DescribeSpaceResponse,
}

impl<'n> Space<'n> {
    pub(super) fn describe(api_client: &mut ApiClient, name: &'n str) -> Result<Self, BoxError> {
        let state = decode(&call(
            api_client,
            "DescribeSpace",
            &json!({ "Space": name }),
        )?)?;
        Ok(Self { name, state })
    }

    /// Fails if the server knows of gateways, but of none for the Region of the calls.
    pub(super) fn require_gateway(&self, api_client: &ApiClient) -> Result<(), BoxError> {
        let served: Vec<&str> = self
            .state
            .gateway_regions
            .0
            .iter()
            .map(Text::as_str)
            .collect();
        let region = api_client.current_region().as_str();
        if served.is_empty() || served.contains(&region) {
            return Ok(());
        }
        Err(format!(
            "the gateway serves {}, not {region}; use its Region for --region and --key, or start \
             a gateway for {region} first",
            printable(&served.join(", "))
        )
        .into())
    }

    /// Returns the keys of its objects, and of those that its clients would create.
    pub(super) fn keys(&self) -> BTreeSet<&str> {
        let state = &self.state;
        let mut keys: BTreeSet<&str> = state.object_keys.0.iter().map(Text::as_str).collect();
        if !keys.is_empty() {
            keys.extend(state.key_arn.as_ref().map(Text::as_str));
        }
        for client in &state.clients.0 {
            let key = state.key_arn.as_ref().or(client.key_arn.as_ref());
            keys.extend(key.map(Text::as_str));
        }
        keys
    }

    /// Fails unless KMS lets `client` store and read objects under `key`.
    pub(super) fn check_client(
        &self,
        api_client: &mut ApiClient,
        client: &str,
        key: &str,
    ) -> Result<(), BoxError> {
        let input = json!({ "Space": self.name, "UserName": client, "KeyId": key });
        let output = call(api_client, "CheckClient", &input)?;
        let Some(obstacle) = output.get("Obstacle").and_then(Value::as_str) else {
            return Ok(());
        };
        Err(format!(
            "the client {client} could not use the key: {}\n  choose another key, or enable this \
             one and let its policy allow {} for the account, or with a condition on \
             aws:PrincipalArn; if the client is suspended, change its tag kmip:space",
            printable(obstacle),
            kms_actions().join(", ")
        )
        .into())
    }

    /// Makes `key` the key of all new objects.
    pub(super) fn set_key(&self, api_client: &mut ApiClient, key: &str) -> Result<(), BoxError> {
        let previous = self.state.key_arn.as_ref().map(Text::as_str);
        if previous != Some(key) {
            let input = json!({ "Space": self.name, "KeyId": key, "PreviousKeyArn": previous });
            call(api_client, "UpdateSpace", &input)?;
        }
        Ok(())
    }
}

/// Resolves an alias, because a policy needs an ARN.
pub(super) fn key_arn(api_client: &mut ApiClient, key: &str) -> Result<String, BoxError> {
    api_client.go_to(key)?;
    // Unlike a call, this fails without an endpoint instead of contacting AWS.
    api_client.switch_to(Service::KMS)?;
    let output = api_client.call(&Asked::about("DescribeKey", key), &json!({ "KeyId": key }))?;
    let field = |name: &str| output.get("KeyMetadata")?.get(name)?.as_str();
    match (field("Arn"), field("KeySpec"), field("KeyState")) {
        (Some(arn), Some("SYMMETRIC_DEFAULT"), Some("Enabled")) => Ok(arn.to_owned()),
        _ => Err(format!(
            "{} must be an enabled key with the spec SYMMETRIC_DEFAULT",
            printable(key)
        )
        .into()),
    }
}

/// Returns the statement that lets a client use `key` through KMIP.
pub(super) fn key_statement(key: &str) -> Value {
    // Only Create Key Pair needs this one, so a key that refuses it still suits a space.
    let mut actions = kms_actions().to_vec();
    actions.push("kms:GenerateDataKeyPairWithoutPlaintext".to_owned());
    json!({
        "Effect": "Allow",
        "Action": actions,
        "Resource": key,
        "Condition": { "StringLike": { "kms:ViaService": "kmip.*" } },
    })
}

/// Accepts IAM's user names, which cannot act as wildcards in a policy.
pub(super) fn parse_name(text: &str) -> Result<String, &'static str> {
    let name = input::identifier(text)?;
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"+=,.@_-".contains(&byte);
    if name.len() > NAME_LENGTH_MAX || !name.bytes().all(is_allowed) {
        return Err("expected at most 64 letters, digits and characters of +=,.@_-");
    }
    Ok(name)
}

pub(super) fn decode<S: Shape>(output: &Value) -> Result<S, BoxError> {
    shape::decode(output.to_string().as_bytes())
        .map_err(|_| "the endpoint did not return a response of KMIP; check its URL".into())
}

/// Returns whether the error of a call is the exception `name`.
pub(super) fn is_exception(error: &BoxError, name: &str) -> bool {
    error.to_string().starts_with(name)
}

fn kms_actions() -> [String; 3] {
    KMS_OPERATIONS.map(|operation| format!("kms:{operation}"))
}

fn call(
    api_client: &mut ApiClient,
    operation: &'static str,
    input: &Value,
) -> Result<Value, BoxError> {
    api_client.switch_to(KMIP)?;
    api_client.call(&Asked::of(operation), input)
}
