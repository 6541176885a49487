//! The one formatter of audit events, for the server's own log and for the API. The console exports
//! the same columns.

use serde::Deserialize;
use serde_json::Value;
use strongroom_audit::cloudtrail::{
    OPERATOR, OPERATOR_LOGIN, RESOURCE_ARNS, STARTED_BY, denied_resource, without_controls,
};
use strongroom_base::id::key_reference;

use crate::table::printable;

pub(super) const HEADER: [&str; 14] = [
    "time",
    "source",
    "operation",
    "region",
    "account",
    "principal",
    "access_key_id",
    "source_address",
    "result",
    "message",
    "resources",
    "event_id",
    "request_id",
    "parameters",
];

/// What CloudTrail has in place of the caller and the address of the server's own events.
const SERVER: &str = "AWS Internal";
const HSM: &str = "cloudhsm.amazonaws.com";

/// The members of a CloudTrail event that are shown. Absent ones are empty.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Row {
    user_identity: Identity,
    event_time: String,
    event_source: String,
    event_name: String,
    aws_region: String,
    #[serde(rename = "sourceIPAddress")]
    source_address: String,
    error_code: Option<String>,
    error_message: String,
    request_parameters: Value,
    response_elements: Value,
    additional_event_data: Value,
    #[serde(rename = "requestID")]
    request_id: String,
    #[serde(rename = "eventID")]
    event_id: String,
    resources: Vec<Resource>,
    recipient_account_id: String,
    service_event_details: Value,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Identity {
    #[serde(rename = "type")]
    kind: String,
    arn: String,
    account_id: String,
    access_key_id: String,
    user_name: String,
    invoked_by: String,
    session_context: Value,
}

#[derive(Deserialize)]
struct Resource {
    #[serde(default, rename = "ARN", alias = "ARNPrefix")]
    arn: String,
}

impl Row {
    /// Returns the cells under [`HEADER`].
    pub(super) fn cells(self) -> [String; 14] {
        let (caller, resources) = (self.caller(), self.resources());
        // An HSM's event has no request, and its details say what was done.
        let parameters = self.hsm_details().unwrap_or(&self.request_parameters);
        let parameters = Some(parameters).filter(|value| !value.is_null());
        let parameters = parameters.map(Value::to_string).unwrap_or_default();
        let result = self.result().to_owned();
        [
            self.event_time,
            self.event_source,
            self.event_name,
            self.aws_region,
            self.recipient_account_id,
            caller,
            self.user_identity.access_key_id,
            self.source_address,
            result,
            self.error_message,
            resources,
            self.event_id,
            self.request_id,
            parameters,
        ]
    }

    /// Returns a line that is safe for a terminal: who did what, from where, to which resources, and for whom.
    pub(super) fn line(&self) -> String {
        let address = match self.source_address.as_str() {
            "" | SERVER => first(&[self.hsm_detail("source"), "-"]),
            address => address,
        };
        let (operation, caller, resources) = (self.operation(), self.caller(), self.resources());
        let mut words: Vec<&str> = vec![
            &self.event_id,
            &self.event_time,
            &operation,
            &self.aws_region,
            &caller,
            address,
            self.result(),
            &resources,
        ];
        let remarks = self.remarks();
        words.extend(remarks.iter().flat_map(|(label, name)| [*label, *name]));
        let of_hsm = self.hsm_remarks();
        words.extend(of_hsm.iter().map(String::as_str));
        if self.request_parameters.get("dryRun") == Some(&Value::Bool(true)) {
            words.push("(dry run)");
        }
        words.retain(|word| !word.is_empty());
        printable(&without_controls(words.join(" ")))
    }

    /// Returns the service and the name of the event, such as `kms:Decrypt`.
    pub(crate) fn operation(&self) -> String {
        let service = self.event_source.trim_end_matches(".amazonaws.com");
        format!("{service}:{}", self.event_name)
    }

    /// A sign-in belongs to the session that it began or requested.
    pub(crate) fn principal(&self) -> &str {
        let identity = &self.user_identity;
        match identity.kind.as_str() {
            "WebIdentityUser" => first(&[
                member(&self.response_elements, &["assumedRoleUser", "arn"]),
                member(&self.request_parameters, &["roleSessionName"]),
                &identity.user_name,
            ]),
            "" => first(&[
                member(&self.service_event_details, &["user"]),
                member(&self.additional_event_data, &[OPERATOR]),
                "Internal",
            ]),
            _ => first(&[&identity.arn, &identity.account_id, &identity.invoked_by]),
        }
    }

    /// Returns the principal, after the person behind it if that is known.
    fn caller(&self) -> String {
        let session = &self.user_identity.session_context;
        let person = match self.user_identity.kind.as_str() {
            "FederatedUser" => member(session, &["sessionIssuer", "arn"]),
            "" => member(&self.additional_event_data, &[OPERATOR_LOGIN]),
            _ => member(session, &["startedBy"]),
        };
        match person {
            "" => self.principal().to_owned(),
            person => format!("{person} as {}", self.principal()),
        }
    }

    fn result(&self) -> &str {
        self.error_code.as_deref().unwrap_or("Success")
    }

    /// Returns the names of the resources. A denied call may have one only in its message.
    fn resources(&self) -> String {
        let typed =
            |asset: &Value| format!("{}:{}", member(asset, &["type"]), member(asset, &["name"]));
        let mut names = Vec::from_iter(self.assets().map(typed));
        names.extend(self.resources.iter().map(|resource| resource.arn.clone()));
        let listed = items(self.additional_event_data.get(RESOURCE_ARNS));
        names.extend(listed.iter().filter_map(Value::as_str).map(str::to_owned));
        if names.is_empty() {
            names.extend(denied_resource(&self.error_message).map(str::to_owned));
        }
        names.join(" ")
    }

    /// Returns the references by type and name in a call of Strongroom's own API.
    fn assets(&self) -> impl Iterator<Item = &Value> {
        let parameters = (self.event_source == "strongroom").then_some(&self.request_parameters);
        let get = |name| parameters.and_then(|all| all.get(name));
        let narrowed = get("narrowing").and_then(|narrowing| narrowing.get("from"));
        let all = items(get("resources")).iter().chain(get("resource"));
        all.chain(narrowed).filter(|asset| asset.is_object())
    }

    fn hsm_details(&self) -> Option<&Value> {
        let details = &self.service_event_details;
        (self.event_source == HSM && details.is_object()).then_some(details)
    }

    fn hsm_detail(&self, name: &str) -> &str {
        self.hsm_details()
            .map_or("", |details| member(details, &[name]))
    }

    /// Returns the key of an HSM's event, its uses or their gap, and the approval of a change.
    /// Free text is quoted, so that it cannot pass for another remark.
    fn hsm_remarks(&self) -> Vec<String> {
        let plain = |name| self.hsm_detail(name).to_owned();
        let quoted = |name| match self.hsm_detail(name) {
            "" => String::new(),
            text => Value::from(text.trim_end_matches('\n').replace('\n', "; ")).to_string(),
        };
        let key = match self.hsm_detail("object").parse::<u64>() {
            Ok(0) | Err(_) => String::new(),
            Ok(handle) => key_reference(handle),
        };
        let approvers = items(self.hsm_details().and_then(|all| all.get("approvers")));
        let approvers = Vec::from_iter(approvers.iter().filter_map(Value::as_str));
        let remarks = [
            ("key", key),
            ("keys", plain("keys")),
            ("label", quoted("label")),
            ("use", plain("use")),
            ("count", plain("count")),
            ("from", plain("first")),
            ("to", plain("last")),
            ("from", plain("from")),
            ("to", plain("until")),
            ("cause", plain("cause")),
            ("approved by", approvers.join(",")),
            ("approval", plain("approvalKind")),
            ("text", quoted("approved")),
        ];
        let present = remarks.into_iter().filter(|(_, text)| !text.is_empty());
        present
            .map(|(name, text)| format!("{name} {text}"))
            .collect()
    }

    /// Returns the other people and the rights that the call concerns, each after its label.
    fn remarks(&self) -> Vec<(&'static str, &str)> {
        let parameter = |name| member(&self.request_parameters, &[name]);
        let detail = |name| member(&self.service_event_details, &[name]);
        let mut remarks = match self.event_source.as_str() {
            "strongroom" => {
                let whom = ["principal", "user", "name"].map(parameter);
                let successor = member(&self.request_parameters, &["shares", "handOverTo"]);
                vec![
                    ("for", first(&whom)),
                    ("in", parameter("group")),
                    ("handed to", successor),
                    ("slot", detail("slot")),
                    ("share", detail("share")),
                ]
            }
            "iam.amazonaws.com" => {
                let whom = ["userName", "roleName", "groupName"].map(parameter);
                vec![("for", first(&whom))]
            }
            "kms.amazonaws.com" => vec![("for", parameter("granteePrincipal"))],
            HSM => vec![("for", detail("subject"))],
            _ => Vec::new(),
        };
        remarks.extend(
            self.assets()
                .map(|asset| ("level", member(asset, &["level"]))),
        );
        if self.user_identity.kind == "WebIdentityUser" {
            // The caller chooses the name of its session, but not these.
            let person = member(&self.additional_event_data, &[STARTED_BY]);
            remarks.extend([
                ("subject", self.user_identity.user_name.as_str()),
                ("started by", person),
            ]);
        }
        remarks.retain(|(_, name)| !name.is_empty());
        remarks.dedup();
        remarks
    }
}

/// Returns the first of these members that is a text, or "".
pub(crate) fn text<'e>(event: &'e Value, pointers: &[&str]) -> &'e str {
    pointers
        .iter()
        .find_map(|pointer| event.pointer(pointer)?.as_str())
        .unwrap_or_default()
}

/// As [`text`] for one path, without the allocations of a pointer.
fn member<'v>(value: &'v Value, path: &[&str]) -> &'v str {
    let found = path.iter().try_fold(value, |value, name| value.get(*name));
    found.and_then(Value::as_str).unwrap_or_default()
}

fn items(list: Option<&Value>) -> &[Value] {
    list.and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

fn first<'t>(texts: &[&'t str]) -> &'t str {
    let found = texts.iter().find(|text| !text.is_empty());
    found.copied().unwrap_or_default()
}

#[cfg(test)]
mod tests;
