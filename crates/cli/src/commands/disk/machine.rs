//! Reads a machine, and what clevis needs to bind its disks, through the API.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use strongroom_aws::strongroom::TARGET_PREFIX;
use strongroom_http_client::Service;
use strongroom_service_disks::{ALIAS_PREFIX, NAME_TAG, NETWORKS_TAG, Point, SIGNING_ALIAS};

use crate::BoxError;
use crate::api_client::{ApiClient, Asked};

const STRONGROOM: Service = Service {
    signing_name: "strongroom",
    target_prefix: Some(TARGET_PREFIX),
};

pub(super) struct Machine {
    name: String,
    /// The ARN of its key.
    pub(super) arn: String,
    state: String,
    networks: String,
}

impl Machine {
    /// Fails if the alias was moved to a key that is not the machine's.
    pub(super) fn find(api_client: &mut ApiClient, name: &str) -> Result<Self, BoxError> {
        let alias = format!("{ALIAS_PREFIX}{name}");
        let key = describe(api_client, &alias)?;
        let arn = text(&key, "Arn");
        let tags = tags(api_client, arn)?;
        if tag(&tags, NAME_TAG) != Some(name) {
            return Err(format!(
                "{alias} refers to {arn}, which lacks the tag {NAME_TAG}={name}, so the machine \
                 cannot unlock; move the alias back to its key with `strongroom alias move`"
            )
            .into());
        }
        Ok(Self {
            name: name.to_owned(),
            arn: arn.to_owned(),
            state: text(&key, "KeyState").to_owned(),
            networks: tag(&tags, NETWORKS_TAG).unwrap_or_default().to_owned(),
        })
    }

    /// Returns its address on the listener at `url`.
    pub(super) fn address(&self, url: &str) -> String {
        let part = |index| self.arn.split(':').nth(index).unwrap_or_default();
        format!("{url}/disks/{}/{}/{}", part(4), part(3), self.name)
    }

    /// Returns it as `list --json` prints it.
    pub(super) fn summary(&self, api_client: &mut ApiClient) -> Result<Value, BoxError> {
        let input = json!({ "KeyId": self.arn });
        let usage = api_client.call(&Asked::about("GetKeyLastUsage", &self.arn), &input)?;
        let seconds = usage.pointer("/KeyLastUsage/Timestamp");
        let last_unlock = seconds.and_then(Value::as_f64).and_then(time);
        let networks: Vec<&str> = self.networks.split_whitespace().collect();
        Ok(json!({
            "Name": self.name,
            "KeyArn": self.arn,
            "State": self.state,
            "Networks": networks,
            "LastUnlock": last_unlock,
        }))
    }
}

/// Returns the URL of the server's listener for disks.
pub(super) fn listener_url(api_client: &mut ApiClient) -> Result<String, BoxError> {
    api_client.switch_to(STRONGROOM)?;
    let listener = api_client.call(&Asked::of("DescribeDiskListener"), &json!({}))?;
    api_client.switch_to(Service::KMS)?;
    match text(&listener, "Url") {
        "" => Err("the server does not unlock disks; add [disks] to its configuration".into()),
        url => Ok(url.to_owned()),
    }
}

/// Returns the thumbprint of the key that signs advertisements.
pub(super) fn thumbprint(api_client: &mut ApiClient) -> Result<String, BoxError> {
    let input = json!({ "KeyId": SIGNING_ALIAS });
    let key = api_client.call(&Asked::about("GetPublicKey", SIGNING_ALIAS), &input)?;
    let spki = STANDARD.decode(text(&key, "PublicKey")).unwrap_or_default();
    match Point::from_spki(&spki) {
        Some(point) => Ok(point.thumbprint()),
        None => Err(format!("{SIGNING_ALIAS} must refer to an ECC_NIST_P521 key").into()),
    }
}

/// Returns the metadata of `key`.
pub(super) fn describe(api_client: &mut ApiClient, key: &str) -> Result<Value, BoxError> {
    let output = api_client.call(&Asked::about("DescribeKey", key), &json!({ "KeyId": key }))?;
    Ok(output.get("KeyMetadata").cloned().unwrap_or_default())
}

pub(super) fn tags(api_client: &mut ApiClient, key: &str) -> Result<Vec<Value>, BoxError> {
    let asked = Asked::about("ListResourceTags", key);
    let input = json!({ "KeyId": key });
    api_client.list_pages(&asked, "Tags", input, ["NextMarker", "Marker"])
}

pub(super) fn tag<'t>(tags: &'t [Value], name: &str) -> Option<&'t str> {
    let tag = tags.iter().find(|tag| text(tag, "TagKey") == name)?;
    Some(text(tag, "TagValue"))
}

pub(super) fn text<'v>(value: &'v Value, name: &str) -> &'v str {
    value.get(name).and_then(Value::as_str).unwrap_or_default()
}

fn time(seconds: f64) -> Option<String> {
    let duration = SignedDuration::try_from_secs_f64(seconds.trunc()).ok()?;
    Some(Timestamp::from_duration(duration).ok()?.to_string())
}
