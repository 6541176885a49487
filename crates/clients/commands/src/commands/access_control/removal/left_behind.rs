//! Lists the credentials and the access that a removed user created for others, and that outlast the user.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use strongroom_aws::strongroom::{
    EventOutcome, EventPageSize, OperationList, RemovePrincipalResponse, SearchEventsRequest,
};
use strongroom_base::input;

use crate::api_client::ApiClient;
use crate::commands::access_control::{say, texts, to_json};
use crate::commands::audit::row::text;
use crate::commands::audit::source::{NO_CALL, Pages};
use crate::table::{printable, table};
use crate::{BoxError, output};

/// IAM records its events in this Region.
pub(super) const IAM_REGION: &str = "us-east-1";
const PAGE_SIZE: i32 = 500;
/// The most operations that SearchEvents takes in one filter.
const OPERATIONS_MAX: usize = 20;

const GIVEN_WITH_ALLOW: &str = "inline policy strongroom-access";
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
    Gift { operation: "CreateAccessKey", what: "access key", id: &["/responseElements/accessKey/accessKeyId"], owner: USER },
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

pub(super) fn list(
    api_client: &mut ApiClient,
    user: &RemovePrincipalResponse,
) -> Result<(), BoxError> {
    let name = user.arn.as_str().rsplit('/').next().unwrap_or_default();
    let mut regions = Vec::from_iter(texts(&user.regions));
    regions.extend(Some(IAM_REGION).filter(|region| !texts(&user.regions).any(|it| it == *region)));
    let (mut found, mut gaps) = (BTreeMap::new(), BTreeSet::new());
    let searches = regions.into_iter().flat_map(|region| {
        GIFTS
            .chunks(OPERATIONS_MAX)
            .map(move |gifts| (region, gifts))
    });
    for (region, gifts) in searches {
        let operations = gifts.iter().map(|gift| gift.operation.into());
        let request = SearchEventsRequest {
            principal: Some(user.id.as_str().into()),
            outcome: Some(EventOutcome::Success),
            operations: Some(OperationList(operations.collect())),
            limit: Some(EventPageSize(PAGE_SIZE)),
            ..SearchEventsRequest::default()
        };
        api_client.go_to_region(&input::region(region)?)?;
        let mut pages = Pages::new(to_json(&request)?);
        while let Some(events) = pages.read(api_client)? {
            for event in events {
                let event: Value = serde_json::from_str(&event)?;
                if let Some(gift) = describe(&event, name) {
                    // The newest event comes first.
                    found
                        .entry(gift)
                        .or_insert_with(|| text(&event, &["/eventTime"]).to_owned());
                }
            }
        }
        for gap in pages
            .coverage
            .gaps
            .iter()
            .filter(|gap| !gap.starts_with(NO_CALL))
        {
            gaps.insert(format!("The list for {region} may be incomplete: {gap}"));
        }
    }
    gaps.iter().try_for_each(|gap| say(gap))?;
    // Printed with every list, so that a short one is no all-clear for the other operations.
    say(&format!(
        "Only the usual ways to leave access behind were examined: access keys, passwords, certificates, ACME credentials, \
         grants, group memberships, and policies that were put or attached. For all calls in a Region, run \
         `strongroom audit list --principal {} --region REGION`.",
        printable(user.id.as_str())
    ))?;
    if found.is_empty() {
        return say(
            "The audit log shows no credential, grant or resource policy of these kinds that this user made for others.",
        );
    }
    say("Review these, which the user made, and which work until somebody removes them:")?;
    let has_allowed = found.keys().any(|(what, _)| what == GIVEN_WITH_ALLOW);
    let rows = found
        .into_iter()
        .map(|((what, owner), time)| [what, owner, time]);
    output::print(&table(["WHAT", "OF", "TIME"], &Vec::from_iter(rows)))?;
    if has_allowed {
        say(&format!(
            "The {GIVEN_WITH_ALLOW} holds everything that `allow` gave its holder. \
             List that with `strongroom access NAME`, and remove parts with `strongroom revoke`."
        ))?;
    }
    Ok(())
}

/// Returns what `event` has left, and its owner, unless that was the user called `name`.
fn describe(event: &Value, name: &str) -> Option<(String, String)> {
    let operation = text(event, &["/eventName"]);
    let gift = GIFTS.iter().find(|gift| gift.operation == operation)?;
    let owner = text(event, gift.owner);
    let is_own = gift.owner == USER && (owner.is_empty() || owner.eq_ignore_ascii_case(name));
    // A service retires the grants that it makes for its caller.
    let is_of_service = !text(event, &["/userIdentity/invokedBy"]).is_empty();
    let is_default =
        gift.what == KEY_POLICY && text(event, &["/requestParameters/policy"]).is_empty();
    let what = format!("{} {}", gift.what, text(event, gift.id));
    (!is_own && !is_of_service && !is_default)
        .then(|| (what.trim_end().to_owned(), owner.to_owned()))
}
