//! TagResources and UntagResources. Each resource is changed by a call to its own service on behalf
//! of the caller. Each such call is authorized, committed and audited on its own.

use strongroom_aws::error::Refusal;
use strongroom_aws::json::Json;
use strongroom_aws::shape::{Constraint, NotShape, Path, Violations};
use strongroom_aws::tagging::{
    FailedResourcesMap, FailureInfo, ResourceARNListForTagUntag, StatusCode, TagKeyListForUntag,
    TagMap, TagResourcesInput, TagResourcesOutput, UntagResourcesInput, UntagResourcesOutput,
};
use strongroom_aws::text::tagging as text;
use strongroom_base::id::uuid;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::audit::recorded;
use strongroom_core::call::{Call, Source, Via};
use strongroom_core::failure::{Cause, Failure, log_failure};
use strongroom_core::operation::{Input, Service};
use strongroom_core::request;
use strongroom_policy::ArnParts;

use super::invalid;

const PRINCIPAL: &str = "tagging.amazonaws.com";
/// The maximum number of tags in a request.
const TAGS_MAX: u8 = 50;

static RESOURCE_TYPES: [ResourceType; 3] = [
    ResourceType {
        service: &strongroom_service_kms::SERVICE,
        prefix: "key/",
        operations: ["TagResource", "UntagResource"],
        naming: |arn| vec![("KeyId", arn)],
        tag_members: ["TagKey", "TagValue"],
    },
    ResourceType {
        service: &strongroom_service_secretsmanager::SERVICE,
        prefix: "secret:",
        operations: ["TagResource", "UntagResource"],
        naming: |arn| vec![("SecretId", arn)],
        tag_members: ["Key", "Value"],
    },
    ResourceType {
        service: &strongroom_service_ssm::SERVICE,
        prefix: "parameter/",
        operations: ["AddTagsToResource", "RemoveTagsFromResource"],
        naming: |arn| {
            let name = arn.split_once(":parameter").map_or(arn, |(_, name)| name);
            vec![("ResourceType", "Parameter"), ("ResourceId", name)]
        },
        tag_members: ["Key", "Value"],
    },
];

/// Resource Groups Tagging API, TagResources.
pub(super) struct TagResources;

impl Operation for TagResources {
    type Input = TagResourcesInput;
    type Output = TagResourcesOutput;

    fn targets(_: &TagResourcesInput) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    // The number of tags is checked here, because map shapes cannot declare bounds.
    fn check(input: &TagResourcesInput) -> Result<(), Refusal> {
        let constraint = match input.tags.0.len() {
            0 => Constraint::LengthMin(1),
            count if count > usize::from(TAGS_MAX) => Constraint::LengthMax(TAGS_MAX.into()),
            _ => return Ok(()),
        };
        let mut violations = Violations::default();
        violations.add_hidden(&Path::Member(&Path::Root, "Tags"), &constraint);
        Err(NotShape::Violated(violations).json())
    }

    async fn run(request: Authorized<'_, Self>) -> Result<TagResourcesOutput, Failure> {
        let (call, input) = (request.call(), request.input());
        let change = Change::Add(&input.tags);
        let output = TagResourcesOutput {
            failed_resources_map: Some(change_all(call, &input.resource_arn_list, change).await?),
        };
        call.note_response(recorded::output(&output));
        Ok(output)
    }
}

/// Resource Groups Tagging API, UntagResources.
pub(super) struct UntagResources;

impl Operation for UntagResources {
    type Input = UntagResourcesInput;
    type Output = UntagResourcesOutput;

    fn targets(_: &UntagResourcesInput) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<UntagResourcesOutput, Failure> {
        let (call, input) = (request.call(), request.input());
        let change = Change::Remove(&input.tag_keys);
        let output = UntagResourcesOutput {
            failed_resources_map: Some(change_all(call, &input.resource_arn_list, change).await?),
        };
        call.note_response(recorded::output(&output));
        Ok(output)
    }
}

#[derive(Clone, Copy)]
enum Change<'i> {
    Add(&'i TagMap),
    Remove(&'i TagKeyListForUntag),
}

/// A type of resource, and the member names in its service's tagging operations.
struct ResourceType {
    service: &'static Service,
    /// The start of the resource field in its ARNs.
    prefix: &'static str,
    /// The names of the operations that add and remove tags.
    operations: [&'static str; 2],
    /// Returns the members that name the resource with this ARN.
    naming: fn(&str) -> Vec<(&'static str, &str)>,
    /// The names of the members for a tag's key and value.
    tag_members: [&'static str; 2],
}

impl ResourceType {
    /// Returns the operation and the input that apply `change` to the resource `arn`.
    fn request<'i>(&self, arn: &'i str, change: Change<'i>) -> (&'static str, Json<'i>) {
        let string = |value: &'i str| Json::String(value.into());
        let [key_member, value_member] = self.tag_members;
        let [add, remove] = self.operations;
        let (operation, member, items) = match change {
            Change::Add(tags) => {
                let tags = tags.0.iter().map(|(key, value)| {
                    Json::Object(vec![
                        (key_member.into(), string(key.as_str())),
                        (value_member.into(), string(value.as_str())),
                    ])
                });
                (add, "Tags", tags.collect())
            }
            Change::Remove(keys) => {
                let keys = keys.0.iter().map(|key| string(key.as_str()));
                (remove, "TagKeys", keys.collect())
            }
        };
        let names = (self.naming)(arn).into_iter();
        let mut members = Vec::from_iter(names.map(|(name, text)| (name.into(), string(text))));
        members.push((member.into(), Json::Array(items)));
        (operation, Json::Object(members))
    }
}

/// Applies `change` to each resource, and returns the failures. An invalid ARN fails the whole call
/// before any resource changes.
async fn change_all(
    call: &Call<'_>,
    arns: &ResourceARNListForTagUntag,
    change: Change<'_>,
) -> Result<FailedResourcesMap, Failure> {
    let mut resources = Vec::new();
    for arn in &arns.0 {
        resources.push((arn, resource_type(call, arn.as_str())?));
    }
    let mut failed = FailedResourcesMap::default();
    for (arn, kind) in resources {
        let result = match kind {
            Some(kind) => change_one(call, kind, arn.as_str(), change).await,
            None => Err(invalid(text::TYPE_WITHOUT_TAGS)),
        };
        if let Err(failure) = result {
            log_failure(&failure, call.request_id, call.op.name);
            let Refusal { exception, message } = failure.refusal();
            let info = FailureInfo {
                status_code: Some(StatusCode(exception.status().into())),
                error_code: Some(call.op.service.errors.name(exception).into()),
                error_message: message.map(Into::into),
            };
            failed.0.insert(arn.clone(), info);
        }
    }
    Ok(failed)
}

/// Returns the type of `arn`, if this API can tag it. Errors: InvalidParameterException.
fn resource_type(call: &Call<'_>, arn: &str) -> Result<Option<&'static ResourceType>, Failure> {
    let parts = ArnParts::parse(arn).map_err(|_| invalid(&text::invalid_arn(arn)))?;
    // The ARN must be in the caller's partition, Region and account. This is checked here because
    // Secrets Manager itself would tag a secret of another account.
    for (field, found, own) in [
        ("Partition", parts.partition, call.region.partition()),
        ("Region", parts.region, call.region.as_str()),
        ("Account", parts.account, call.caller.account.as_str()),
    ] {
        if !found.is_empty() && found != own {
            return Err(invalid(&text::arn_elsewhere(field, arn, call.op.name)));
        }
    }
    let mut kinds = RESOURCE_TYPES.iter();
    Ok(kinds
        .find(|kind| kind.service.name == parts.service && parts.resource.starts_with(kind.prefix)))
}

async fn change_one(
    outer: &Call<'_>,
    kind: &ResourceType,
    arn: &str,
    change: Change<'_>,
) -> Result<(), Failure> {
    let (operation, input) = kind.request(arn, change);
    let core = outer.core;
    let row = core.catalog.find(kind.service, operation);
    let row = row.ok_or(Cause::Invariant("a service lacks a tagging operation"))?;
    let source = Source {
        address: outer.source.address,
        user_agent: PRINCIPAL.to_owned(),
        is_secure: outer.source.is_secure,
        tls: None,
        via: Some(Via {
            principal: PRINCIPAL.to_owned(),
            source_arn: None,
            source_account: None,
        }),
        condition_keys: Vec::new(),
    };
    let (caller, region) = (outer.caller.clone(), outer.region.clone());
    let (request_id, input) = (uuid(&*core.env.random), Input::Json(input));
    let call = Call::new(core, &row.op, caller, region, &request_id, source, input);
    request::answer(&call, row.run).await.map(drop)
}
