//! Trust policies that admit one workload or one group of an identity provider, and never all whom
//! that provider knows.

use serde_json::json;
use strongroom_aws::strongroom::{ClaimValue, RoleTrust};
use strongroom_core::access::spelling::nearest;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, Unreadable};
use strongroom_core::identity::oidc::host_of;
use strongroom_core::identity::{iam_arn, show};
use strongroom_policy::{Effect, Grammar, Listed, Policy, Principal};

use super::holder::Holder;
use super::iam::PARTITION;
use super::{invalid, not_found};

const GITHUB: &str = "token.actions.githubusercontent.com";
const ADD_PROVIDER: &str =
    " An operator adds a provider on the server, with `strongroom provider add`.";

/// Returns the trust policy for `trust`.
pub(super) fn document(call: &Call<'_>, trust: &RoleTrust) -> Result<String, Failure> {
    let (operator, claim, value) = match [
        &trust.service_account,
        &trust.repository,
        &trust.branch,
        &trust.group,
    ]
    .map(|value| value.as_ref().map(ClaimValue::as_str))
    {
        [Some(account), None, None, None] => {
            require_pair(account, "NAMESPACE/NAME", ".-")?;
            (
                "StringEquals",
                "sub",
                format!("system:serviceaccount:{}", account.replace('/', ":")),
            )
        }
        [None, Some(repository), Some(branch), None] => {
            require_pair(repository, "OWNER/REPOSITORY", "._-@")?;
            let (operator, workflows) = workflows(branch)?;
            (operator, "sub", format!("repo:{repository}:{workflows}"))
        }
        [None, None, None, Some(group)] => ("ForAnyValue:StringEquals", "groups", group.to_owned()),
        _ => {
            return Err(invalid(
                "A role trusts a ServiceAccount, a Repository with a Branch, or a Group.",
            ));
        }
    };
    if value.chars().any(|letter| u8::try_from(letter).is_err()) {
        return Err(invalid(
            "A trust policy can have only Latin-1 characters. Have the provider send another name, or an ID.",
        ));
    }
    let host = provider(call, trust)?;
    let document = json!({"Version": "2012-10-17", "Statement": [{
        "Effect": "Allow",
        "Principal": {"Federated": iam_arn(PARTITION, &call.caller.account, &format!("oidc-provider/{host}"))},
        "Action": "sts:AssumeRoleWithWebIdentity",
        "Condition": {operator: {format!("{host}:{claim}"): value.replace("${", "${$}{")}},
    }]});
    Ok(document.to_string())
}

/// Returns the operator and the end of the `sub` of GitHub's tokens for a branch, for `tag:NAME` or
/// `refs/tags/NAME`, or for `environment:NAME`.
fn workflows(name: &str) -> Result<(&'static str, String), Failure> {
    if let Some(environment) = name.strip_prefix("environment:") {
        // GitHub escapes the separator of the claim.
        let environment = environment.replace(':', "%3A");
        return match environment.is_empty() || environment.contains(['*', '?']) {
            true => Err(invalid("Name one environment, without wildcards.")),
            false => Ok(("StringEquals", format!("environment:{environment}"))),
        };
    }
    let tag = name
        .strip_prefix("tag:")
        .map(|tag| format!("refs/tags/{tag}"));
    let name = tag.as_deref().unwrap_or(name);
    let is_tag = name.starts_with("refs/tags/");
    let (operator, literal) = match name.strip_suffix('*').filter(|_| is_tag) {
        Some(start) => ("StringLike", start),
        None => ("StringEquals", name),
    };
    // git-check-ref-format(1).
    if literal.contains(['*', '?', ':', '[', ' ']) || name.ends_with('/') || name.contains("/refs/")
    {
        return Err(invalid(match is_tag {
            true => "Name one tag, or the beginning of several with a final *.",
            false => "Name one branch, without wildcards.",
        }));
    }
    match name.strip_prefix("refs/") {
        Some(rest) if is_tag || rest.starts_with("heads/") => Ok((operator, format!("ref:{name}"))),
        Some(_) => Err(invalid(
            "Name a branch or a tag. A pull request can come from anyone.",
        )),
        None => Ok((operator, format!("ref:refs/heads/{name}"))),
    }
}

/// Describes whom the Allow statements of a role's trust policy name.
pub(super) fn describe(call: &Call<'_>, holder: &Holder) -> Result<Vec<String>, Failure> {
    let mut found = Vec::new();
    let Holder::Role(role) = holder else {
        return Ok(found);
    };
    let stored = Policy::parse_stored(&role.trust, Grammar::Trust).map_err(|_| Unreadable)?;
    let policy = show(&call.core.records, &stored, PARTITION)?;
    for statement in policy
        .statements()
        .iter()
        .filter(|statement| statement.effect == Effect::Allow)
    {
        let limits = String::from_iter(statement.conditions.iter().map(|condition| {
            let claim = condition.key.rsplit(':').next().unwrap_or_default();
            format!(
                ", if {claim} {:?} {}",
                condition.operator.comparison,
                condition.values.join(" or ")
            )
        }));
        let names = statement
            .principals
            .iter()
            .flat_map(Listed::values)
            .filter_map(principal_name);
        found.extend(names.map(|name| name + &limits));
    }
    Ok(found)
}

/// Returns `None` for a principal that was deleted.
fn principal_name(principal: &Principal) -> Option<String> {
    match principal {
        Principal::Anyone => Some("everyone".to_owned()),
        Principal::Account { account, .. } => Some(format!("account {account}")),
        Principal::Identity { arn, .. } => Some(arn.to_string()),
        Principal::Service(name) | Principal::Federated(name) => {
            name.rsplit(":oidc-provider/").next().map(str::to_owned)
        }
        _ => None,
    }
}

/// Returns the host of the named provider, or of the only one that can be meant.
fn provider(call: &Call<'_>, trust: &RoleTrust) -> Result<String, Failure> {
    let mut hosts = Vec::new();
    for host in call.core.provider_hosts()? {
        let registered = call
            .core
            .records
            .oidc_provider(&call.caller.account, &host)?;
        if registered.is_none_or(|registered| !registered.record.is_deleted) {
            hosts.push(host);
        }
    }
    let named = trust
        .provider
        .as_ref()
        .map(|issuer| host_of(issuer.as_str()));
    if let Some(named) = named.or(trust.repository.as_ref().map(|_| GITHUB)) {
        return match hosts.iter().any(|host| host == named) {
            true => Ok(named.to_owned()),
            false => Err(not_found(
                "identity provider",
                named,
                nearest(named, hosts),
                ADD_PROVIDER,
            )),
        };
    }
    hosts.retain(|host| host != GITHUB);
    match hosts.as_slice() {
        [host] => Ok(host.clone()),
        [] => Err(invalid(format!(
            "The server has no identity provider for this role.{ADD_PROVIDER}"
        ))),
        _ => Err(invalid(format!(
            "Choose the identity provider with --provider: {}.",
            hosts.join(", ")
        ))),
    }
}

fn require_pair(text: &str, form: &str, punctuation: &str) -> Result<(), Failure> {
    let is_name = |name: &str| {
        !name.is_empty()
            && name
                .chars()
                .all(|letter| letter.is_ascii_alphanumeric() || punctuation.contains(letter))
    };
    match text.split_once('/') {
        Some((first, second)) if is_name(first) && is_name(second) => Ok(()),
        _ => Err(invalid(format!(
            "Expected {form} without wildcards, but got '{text}'."
        ))),
    }
}
