//! The resources on which a caller's question about its own actions is decided.
//!
//! INVARIANT: the answer for a resource that the caller cannot see equals that for one that does not
//! exist. A missing key, secret or bucket is closed to everybody, as its own policy could make it.
//! Any other resource is judged by its name alone, unless the caller may read or list it.

use strongroom_core::access::authorize::secrets::UNKNOWN_SUFFIX;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::identity::{Managed, iam_arn, managed_with_arn};
use strongroom_core::storage::records::{Entity, TagRecord};
use strongroom_core::storage::repository::EntityName;
use strongroom_policy::ArnParts;
use strongroom_service_cloudhsm::authorization as cloudhsm;
use strongroom_service_secretsmanager::repository::look_up;

use crate::access::subject::Subject;
use crate::allow::iam::PARTITION;
use crate::explain::Resource;
use crate::list_hsm_keys;
use crate::permissions::may_on;

/// These need a permission on the alias itself, besides that on its key.
const ON_ALIASES: [&str; 3] = ["kms:CreateAlias", "kms:DeleteAlias", "kms:UpdateAlias"];

/// A resource, and how much of it an answer may rest on.
pub(super) struct Candidate {
    pub resource: Resource,
    pub basis: Basis,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Basis {
    /// Its stored policy, tags and keys.
    Record,
    /// Its ARN, without any tags.
    Name,
    /// Its ARN, with any tags, because resources of its kind are not looked up.
    NameWithAnyTags,
}

impl Candidate {
    pub(super) fn named(arn: impl Into<String>, basis: Basis) -> Self {
        let resource = Resource::Own(arn.into(), Vec::new());
        Self { resource, basis }
    }
}

/// Returns the resources that `text` stands for. The caller has `action` if it has it on any of them.
/// An ARN that ends with `*` stands for the resources that could be created with that beginning.
pub(super) fn candidates(
    call: &Call<'_>,
    subject: &Subject,
    (text, arn): (&str, &ArnParts<'_>),
    action: &str,
) -> Result<Vec<Candidate>, Failure> {
    let is_own = ["", "aws", call.caller.account.as_str()].contains(&arn.account);
    let is_here = ["", call.region.as_str()].contains(&arn.region);
    let is_by_name = action == "secretsmanager:CreateSecret"
        || ON_ALIASES.contains(&action) && arn.resource.starts_with("alias/");
    let records = &call.core.records;
    let stored = match arn.service {
        _ if !is_here => None,
        _ if is_own && text.ends_with('*') => return Ok(future(subject, (text, arn), action)),
        _ if is_own && is_by_name => return Ok(vec![Candidate::named(text, Basis::Name)]),
        "kms" | "s3" => Resource::with_arn(records, text)?,
        "secretsmanager" => look_up(call.core, (call.caller.account, &call.region), text)?
            .filter(|secret| is_own || secret.policy.is_some())
            .map(Resource::Secret),
        _ if is_own => return Ok(vec![without_policy(call, text, arn)?]),
        _ => None,
    };
    let basis = Basis::Record;
    Ok(Vec::from_iter(
        stored.map(|resource| Candidate { resource, basis }),
    ))
}

/// Returns a stand-in for the names with a beginning, and one for each part of them that a policy of
/// the caller singles out.
fn future(subject: &Subject, (text, arn): (&str, &ArnParts<'_>), action: &str) -> Vec<Candidate> {
    let (stem, own) = (
        text.trim_end_matches('*'),
        arn.resource.trim_end_matches('*'),
    );
    let policies = subject.policies.iter().flat_map(|all| &all.own.identity);
    let patterns =
        policies.flat_map(|named| named.policy.resources(arn.service, &[action], subject));
    let parts = patterns.filter_map(|pattern| {
        let rest = pattern.strip_prefix(own)?;
        rest.contains('*').then(|| format!("{stem}{rest}"))
    });
    let whole = match arn.service {
        "secretsmanager" => format!("{text}-{UNKNOWN_SUFFIX}"),
        _ => text.to_owned(),
    };
    let arns = std::iter::once(whole).chain(parts);
    arns.map(|arn| Candidate::named(arn, Basis::Name)).collect()
}

/// Looks up a resource on which only identity-based policies decide.
fn without_policy(call: &Call<'_>, text: &str, arn: &ArnParts<'_>) -> Result<Candidate, Failure> {
    let records = &call.core.records;
    let (kind, path) = arn.resource.split_once('/').unwrap_or_default();
    let name = entity_name(call, path);
    let entity = |entity: &Entity, tags: &[TagRecord]| {
        let resource = format!("{kind}{}{}", entity.path, entity.name);
        Resource::Own(
            iam_arn(PARTITION, &entity.account, &resource),
            tags.to_vec(),
        )
    };
    let (stored, reads) = match (arn.service, kind) {
        ("ssm", "parameter") => (
            Resource::with_arn(records, text)?,
            ["ssm:DescribeParameters", "ssm:GetParameter"],
        ),
        ("cloudhsm", "cluster") => {
            let found = cloudhsm::look_up(call, text)?;
            let reads = ["cloudhsm:DescribeClusters", list_hsm_keys::ACTION];
            (Some(Resource::Own(found.arn, found.tags)), reads)
        }
        ("iam", "user") => (
            records
                .user(&name)?
                .map(|user| entity(&user.record.entity, &user.record.tags)),
            ["iam:ListUsers", "iam:GetUser"],
        ),
        ("iam", "group") => (
            records
                .group(&name)?
                .map(|group| entity(&group.record.entity, &[])),
            ["iam:ListGroups", "iam:GetGroup"],
        ),
        ("iam", "role") => (
            records
                .role(&name)?
                .map(|role| entity(&role.record.entity, &role.record.tags)),
            ["iam:ListRoles", "iam:GetRole"],
        ),
        ("iam", "policy") => (
            match managed_with_arn(records, &call.caller, text)? {
                Some(Managed::Customer(it)) => Some(entity(&it.record.entity, &it.record.tags)),
                Some(Managed::Aws(_)) | None => None,
            },
            ["iam:ListPolicies", "iam:GetPolicy"],
        ),
        _ => return Ok(Candidate::named(text, Basis::NameWithAnyTags)),
    };
    let [list, get] = reads;
    Ok(match stored {
        Some(resource) if may_on(call, list, &resource)? || may_on(call, get, &resource)? => {
            let basis = Basis::Record;
            Candidate { resource, basis }
        }
        _ => Candidate::named(text, Basis::Name),
    })
}

/// Returns the name of the user, group or role at the end of `path`.
pub(super) fn entity_name(call: &Call<'_>, path: &str) -> EntityName {
    EntityName::new(call.caller.account, path.rsplit('/').next().unwrap_or(path))
}
