//! Finds trust policies that admit every customer of a shared OpenID Connect issuer (IAM User Guide,
//! "Identity-provider controls for shared OIDC providers").

use std::fmt;

use crate::document::{Comparison, Condition, Effect, Listed, SetOperator, Statement};
use crate::pattern::matches_ignoring_case;
use crate::policy::Policy;
use crate::principal::Principal;

/// Further claims that name the *tenant*, the one customer of the issuer that a role is meant for.
/// AWS accepts only the claims of [`required_claims`], but a condition on one of these is equally
/// safe.
const OTHER_TENANT_CLAIMS: &[&str] = &[
    // GitHub.
    "enterprise",
    "enterprise_id",
    "repository",
    "repository_id",
    "repository_owner",
    "repository_owner_id",
    "workflow_ref",
    // GitLab.
    "namespace_id",
    "namespace_path",
    "project_id",
    "project_path",
    // Buildkite.
    "organization_id",
    "organization_slug",
    // HCP Terraform.
    "terraform_organization_id",
    "terraform_organization_name",
];

/// Issuers at which anyone can get an account, and so a token for any public application.
const PUBLIC_ISSUERS: &[&str] = &[
    "accounts.google.com",
    "appleid.apple.com",
    "graph.facebook.com",
    // Personal Microsoft accounts.
    "login.microsoftonline.com/9188040d-6c67-4c5b-b112-36a304b66dad/v2.0",
    "www.amazon.com",
    "www.facebook.com",
];
/// The mail domains in which the [`PUBLIC_ISSUERS`] give an address to anyone.
const PUBLIC_MAIL_DOMAINS: &[&str] = &[
    "gmail.com",
    "googlemail.com",
    "hotmail.com",
    "icloud.com",
    "outlook.com",
];
/// The claims of the [`PUBLIC_ISSUERS`] that name a person or an organization.
const PERSON_CLAIMS: &[&str] = &[
    "sub",
    "email",
    "hd",
    "id",
    "oid",
    "user_id",
    "google/organization_number",
];

/// A shared issuer that a statement trusts without naming a tenant. Its `Display` text is IAM's
/// error message for that policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenTrust {
    /// The Federated principal, as written.
    pub principal: String,
    /// The condition keys, one of which should name the tenant.
    pub keys: Vec<String>,
}

impl fmt::Display for OpenTrust {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "Trust policy with trusted principal {} must evaluate, using StringEquals, StringLike \
             or StringEqualsIgnoreCase, {} which is not scoped to all.",
            self.principal,
            self.keys.join(" or ")
        )
    }
}

/// Returns the first shared issuer for which an Allow of the trust policy names no tenant.
pub fn open_trust(policy: &Policy) -> Option<OpenTrust> {
    find_provider(policy, open_provider)
}

/// As [`open_trust`], but also finds an issuer with public sign-up for which an Allow names no
/// person. AWS accepts that Allow, because an application that is open to the public needs it.
pub fn public_trust(policy: &Policy) -> Option<OpenTrust> {
    open_trust(policy).or_else(|| find_provider(policy, public_provider))
}

fn find_provider(
    policy: &Policy,
    test: fn(&str, &[Condition]) -> Option<OpenTrust>,
) -> Option<OpenTrust> {
    policy
        .statements()
        .iter()
        .filter(|statement| allows_web_identities(statement))
        .find_map(|statement| {
            let Some(Listed::These(principals)) = &statement.principals else {
                return None;
            };
            principals.iter().find_map(|principal| match principal {
                Principal::Federated(provider) => test(provider, &statement.conditions),
                _ => None,
            })
        })
}

/// Returns the claims that name the issuer's tenant, or `None` if the issuer is not shared. AWS
/// requires a condition on one of them.
fn required_claims(issuer: &str) -> Option<&'static [&'static str]> {
    match issuer {
        "token.actions.githubusercontent.com" => Some(&["sub", "job_workflow_ref"]),
        "agent.buildkite.com"
        | "app.terraform.io"
        | "gitlab.com"
        | "oidc-configuration.audit-log.githubusercontent.com"
        | "oidc.codefresh.io"
        | "proidc.upbound.io"
        | "scalr.io"
        | "studio.datachain.ai/api"
        | "tokens.cloud.shisho.dev"
        | "vstoken.actions.githubusercontent.com" => Some(&["sub"]),
        // IBM Turbonomic.
        "oidc.op1.openshiftapps.com/2c51blsaqa9gkjt0o9rt11mle8mmropu"
        | "oidc.op1.openshiftapps.com/2f785sojlpb85i7402pk3qogugim5nfb"
        | "rh-oidc.s3.us-east-1.amazonaws.com/22ejnvnnturfmt6km08idd0nt4hekbn7"
        | "rh-oidc.s3.us-east-1.amazonaws.com/23e3sd27sju1hoou6ohfs68vbno607tr"
        | "rh-oidc.s3.us-east-1.amazonaws.com/23ne21h005qjl3n33d8dui5dlrmv2tmg"
        | "rh-oidc.s3.us-east-1.amazonaws.com/24jrf12m5dj7ljlfb4ta2frhrcoadm26" => Some(&["sub"]),
        "api.pulumi.com/oidc"
        | "cognito-identity.amazonaws.com"
        | "oidc.vercel.com"
        | "sandboxes.cloud" => Some(&["aud"]),
        // Microsoft Sentinel, which passes the tenant in the request.
        "sts.windows.net/33e01921-4d64-4f8c-a055-5bdaffd5e33d" => Some(&["sts:RoleSessionName"]),
        _ => None,
    }
}

/// Returns the texts that can precede the tenant's name in a claim.
fn common_prefixes(issuer: &str, claim: &str) -> &'static [&'static str] {
    match (issuer, claim) {
        (
            "token.actions.githubusercontent.com" | "vstoken.actions.githubusercontent.com",
            "sub",
        ) => &[
            "job_workflow_ref:",
            "repo:",
            "repository_id:",
            "repository_owner:",
            "repository_owner_id:",
        ],
        ("oidc-configuration.audit-log.githubusercontent.com", "sub") => &["https://github.com/"],
        ("gitlab.com", "sub") => &["project_id:", "project_path:"],
        ("agent.buildkite.com" | "app.terraform.io", "sub") => &["organization:"],
        ("oidc.codefresh.io" | "scalr.io", "sub") => &["account:"],
        ("proidc.upbound.io", "sub") => &["mcp:"],
        ("studio.datachain.ai/api", "sub") => &["credentials:"],
        ("tokens.cloud.shisho.dev", "sub") => &["job:"],
        ("api.pulumi.com/oidc", "aud") => &["aws:"],
        ("oidc.vercel.com", "aud") => &["https://vercel.com/"],
        _ => &[""],
    }
}

fn allows_web_identities(statement: &Statement) -> bool {
    let matches =
        |pattern: &String| matches_ignoring_case(pattern, "sts:AssumeRoleWithWebIdentity");
    match (statement.effect, &statement.actions) {
        (Effect::Allow, Some(Listed::These(patterns))) => patterns.iter().any(matches),
        (Effect::Allow, Some(Listed::AllBut(patterns))) => !patterns.iter().any(matches),
        (Effect::Deny, _) | (_, None) => false,
    }
}

fn open_provider(provider: &str, conditions: &[Condition]) -> Option<OpenTrust> {
    let issuer = provider
        .split_once(":oidc-provider/")
        .map_or(provider, |(_, issuer)| issuer);
    let name = issuer.trim_end_matches('/').to_ascii_lowercase();
    let required = required_claims(&name)?;
    let key = |claim: &&str| match claim.contains(':') {
        true => (*claim).to_owned(),
        false => format!("{issuer}:{claim}"),
    };
    let is_scoped = required.iter().chain(OTHER_TENANT_CLAIMS).any(|claim| {
        let (key, prefixes) = (key(claim), common_prefixes(&name, claim));
        conditions
            .iter()
            .any(|condition| names_tenant(condition, &key, prefixes))
    });
    (!is_scoped).then(|| OpenTrust {
        principal: provider.to_owned(),
        keys: required.iter().map(key).collect(),
    })
}

fn public_provider(provider: &str, conditions: &[Condition]) -> Option<OpenTrust> {
    let issuer = provider.rsplit(":oidc-provider/").next()?;
    let is_public = PUBLIC_ISSUERS
        .iter()
        .any(|public| public.eq_ignore_ascii_case(issuer.trim_end_matches('/')));
    let names_people = |condition: &Condition| {
        // `*@example.com` admits only the members of that organization. So an address is reduced to
        // its domain before the check for wildcards, unless anyone can get an address there.
        let mut condition = condition.clone();
        for value in &mut condition.values {
            if let Some((_, domain)) = value.rsplit_once('@')
                && !PUBLIC_MAIL_DOMAINS
                    .iter()
                    .any(|public| public.eq_ignore_ascii_case(domain))
            {
                *value = domain.to_owned();
            }
        }
        PERSON_CLAIMS
            .iter()
            .any(|claim| names_tenant(&condition, &format!("{issuer}:{claim}"), &[""]))
    };
    (is_public && !conditions.iter().any(names_people)).then(|| OpenTrust {
        principal: provider.to_owned(),
        keys: vec![format!("{issuer}:sub")],
    })
}

fn names_tenant(condition: &Condition, key: &str, prefixes: &[&str]) -> bool {
    let operator = condition.operator;
    let holds_if_absent = operator.if_exists || operator.set == Some(SetOperator::ForAllValues);
    let is_in_every_token = key.ends_with(":sub") || key.ends_with(":aud");
    if !condition.key.eq_ignore_ascii_case(key) || (holds_if_absent && !is_in_every_token) {
        return false;
    }
    let wildcards: &[char] = match operator.comparison {
        Comparison::StringEquals | Comparison::StringEqualsIgnoreCase => &[],
        Comparison::StringLike => &['*', '?'],
        _ => return false,
    };
    // The tenant's name must come before the first wildcard. After a wildcard it proves nothing,
    // because another customer can put that name into the name of a Git branch, which is a later
    // part of the claim.
    !condition
        .values
        .iter()
        .filter_map(|value| fixed_start(value, wildcards))
        .any(|start| {
            let start = start.to_ascii_lowercase();
            prefixes.iter().any(|prefix| prefix.starts_with(&start))
        })
}

/// Returns the text before the first part that the caller can choose, if there is such a part.
fn fixed_start<'v>(value: &'v str, wildcards: &[char]) -> Option<&'v str> {
    let variables = value.match_indices("${").map(|(at, _)| at).filter(|at| {
        // A variable for a tag of the role counts as fixed, because the role's owner sets it, not
        // the caller.
        let rest = value.get(*at..).unwrap_or_default();
        !["${aws:ResourceTag/*", "${iam:ResourceTag/*"]
            .iter()
            .any(|tag| matches_ignoring_case(tag, rest))
    });
    value.get(..variables.chain(value.find(wildcards)).min()?)
}

#[cfg(test)]
mod tests;
