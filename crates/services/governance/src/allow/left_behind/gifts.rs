//! The credentials and the access that a person created for others, and that outlast their user.

use serde_json::Value;
use strongroom_aws::strongroom::{
    EventTime, GivenAccess, GivenAccessList, HolderType, OperationList, SearchEventsResponse,
};
use strongroom_aws::time::parse_iso8601;
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure};

/// Accompanies every list, so that a short one is no all-clear for the other operations.
pub(super) const EXAMINED: &str = "Only the usual ways to leave access behind were examined: access \
    keys, passwords, certificates, ACME credentials, grants, group memberships, and policies that \
    were put or attached.";

const ACCESS_KEY: &str = "access key";
const KEY_POLICY: &str = "key policy";
const USER: &[&str] = &["/requestParameters/userName"];
const GROUP: &[&str] = &["/requestParameters/groupName"];
const POLICY: &[&str] = &[
    "/requestParameters/policyName",
    "/requestParameters/policyArn",
];
const ROLE: &[&str] = &["/requestParameters/roleName"];
const RESOURCE: &[&str] = &[
    "/resources/0/ARN",
    "/requestParameters/keyId",
    "/requestParameters/secretId",
    "/requestParameters/resourceArn",
];

/// An operation whose result works without its caller.
struct Gift {
    operation: &'static str,
    what: &'static str,
    /// The members of an event that can name the result, and its owner.
    id: &'static [&'static str],
    owner: &'static [&'static str],
}

#[rustfmt::skip]
const GIFTS: [Gift; 21] = [
    Gift { operation: "CreateAccessKey", what: ACCESS_KEY, id: &["/responseElements/accessKey/accessKeyId"], owner: USER },
    Gift { operation: "CreateLoginProfile", what: "password", id: &[], owner: USER },
    Gift { operation: "UpdateLoginProfile", what: "password", id: &[], owner: USER },
    Gift { operation: "UploadSigningCertificate", what: "signing certificate", id: &["/responseElements/certificate/certificateId"], owner: USER },
    Gift { operation: "PutUserPolicy", what: "inline policy", id: POLICY, owner: USER },
    Gift { operation: "PutGroupPolicy", what: "inline policy", id: POLICY, owner: GROUP },
    Gift { operation: "PutRolePolicy", what: "inline policy", id: POLICY, owner: ROLE },
    Gift { operation: "AttachUserPolicy", what: "attached policy", id: POLICY, owner: USER },
    Gift { operation: "AttachGroupPolicy", what: "attached policy", id: POLICY, owner: GROUP },
    Gift { operation: "AttachRolePolicy", what: "attached policy", id: POLICY, owner: ROLE },
    Gift { operation: "AddUserToGroup", what: "membership in", id: GROUP, owner: USER },
    Gift { operation: "CreateRole", what: "trust policy", id: &[], owner: ROLE },
    Gift { operation: "UpdateAssumeRolePolicy", what: "trust policy", id: &[], owner: ROLE },
    Gift { operation: "CreateGrant", what: "grant for", id: &["/requestParameters/granteePrincipal"], owner: RESOURCE },
    Gift { operation: "CreateKey", what: KEY_POLICY, id: &[], owner: RESOURCE },
    Gift { operation: "ReplicateKey", what: KEY_POLICY, id: &[], owner: &["/responseElements/replicaKeyMetadata/arn", "/resources/0/ARN"] },
    Gift { operation: "PutKeyPolicy", what: KEY_POLICY, id: &[], owner: RESOURCE },
    Gift { operation: "PutResourcePolicy", what: "resource policy", id: &[], owner: RESOURCE },
    Gift { operation: "IssueCertificate", what: "issued certificate", id: &[], owner: &["/responseElements/certificateArn", "/requestParameters/certificateAuthorityArn"] },
    Gift { operation: "GetAcmeExternalAccountBindingCredentials", what: "ACME credentials", id: &[], owner: &["/requestParameters/acmeExternalAccountBindingArn"] },
    Gift { operation: "PutBucketPolicy", what: "bucket policy", id: &[], owner: &["/requestParameters/bucketName"] },
];

pub(super) fn operations() -> OperationList {
    OperationList(GIFTS.iter().map(|gift| gift.operation.into()).collect())
}

/// Returns what the events of `page` have left, except to the user called `name` itself.
pub(super) fn given(
    call: &Call<'_>,
    name: &str,
    page: &SearchEventsResponse,
) -> Result<GivenAccessList, Failure> {
    let mut found = Vec::new();
    for event in &page.events.0 {
        let json = event
            .cloud_trail_event
            .as_ref()
            .map_or("", |json| json.as_str());
        let unreadable = || Cause::Encoding("an audit event");
        let event: Value = serde_json::from_str(json).map_err(|_| unreadable())?;
        let time = parse_iso8601(text(&event, &["/eventTime"])).ok_or_else(unreadable)?;
        found.extend(describe(call, name, &event, EventTime(time)));
    }
    Ok(GivenAccessList(found))
}

fn describe(call: &Call<'_>, name: &str, event: &Value, time: EventTime) -> Option<GivenAccess> {
    let operation = text(event, &["/eventName"]);
    let gift = GIFTS.iter().find(|gift| gift.operation == operation)?;
    let (id, owner) = (text(event, gift.id), text(event, gift.owner));
    // Without a name, IAM acts on its caller.
    let own_names = ["", name, text(event, &["/userIdentity/userName"])];
    let is_own = gift.owner == USER && own_names.iter().any(|own| own.eq_ignore_ascii_case(owner));
    // A service retires the grants that it makes for its caller.
    let is_of_service = !text(event, &["/userIdentity/invokedBy"]).is_empty();
    let is_default =
        gift.what == KEY_POLICY && text(event, &["/requestParameters/policy"]).is_empty();
    // The ID of an access key is never reused, so one that is absent has been deleted.
    let is_deleted = gift.what == ACCESS_KEY
        && !id.is_empty()
        && matches!(call.core.records.access_key(id), Ok(None));
    let kinds = [
        (USER, HolderType::User),
        (GROUP, HolderType::Group),
        (ROLE, HolderType::Role),
    ];
    let owner_kind = kinds
        .into_iter()
        .find_map(|(member, kind)| (member == gift.owner).then_some(kind));
    (!is_own && !is_of_service && !is_default && !is_deleted).then(|| GivenAccess {
        what: format!("{} {id}", gift.what).trim_end().into(),
        owner: owner.into(),
        owner_kind,
        time,
    })
}

/// Returns the first of these members that `event` has, or an empty text.
fn text<'e>(event: &'e Value, pointers: &[&str]) -> &'e str {
    let found = pointers
        .iter()
        .find_map(|pointer| event.pointer(pointer)?.as_str());
    found.unwrap_or_default()
}
