//! Reads the roles of the source's auth mounts, and plans a role or a user for each.

use std::collections::BTreeSet;

use serde_json::Value;

use super::engines::mounts;
use super::identities::{self, Identities};
use super::{Plan, Step, is_plain, texts};
use crate::BoxError;
use crate::commands::access_control::principals::check_repository;
use crate::json::{member, text};
use crate::shell::quoted;
use crate::vault::Client;

const NAME_LENGTH_MAX: usize = 64;
const GITHUB: &str = "https://token.actions.githubusercontent.com";
/// The settings that narrow who may log in or use a token, and that `role add` lacks.
const CONDITIONS: [&str; 8] = [
    "bound_cidr_list",
    "bound_cidrs",
    "bound_claims",
    "num_uses",
    "secret_id_bound_cidrs",
    "token_bound_cidrs",
    "token_num_uses",
    "token_strictly_bind_ip",
];
/// The settings of credentials, which are others here.
const CREDENTIALS: [(&str, &str); 4] = [
    ("audience", "tokens need an audience of the provider"),
    ("bound_audiences", "tokens need an audience of the provider"),
    ("secret_id_num_uses", "the user's token has no such limit"),
    ("secret_id_ttl", "the user's token does not expire"),
];

/// A role of the source that moves.
pub(super) struct Role {
    /// Its path in the source.
    pub path: String,
    /// `user` or `role`.
    pub kind: &'static str,
    /// Needs no quotes.
    pub name: String,
    pub policies: BTreeSet<String>,
    /// The policies that only some of its tokens have.
    pub possible_policies: BTreeSet<String>,
    /// The lines that create it.
    pub commands: Vec<String>,
}

pub(super) fn read(client: &mut Client, plan: &mut Plan) -> Result<Vec<Role>, BoxError> {
    let (mut roles, mut unknown_issuers) = (Vec::<Role>::new(), 0);
    let mut identities = identities::read(client)?;
    let mut is_widened = false;
    for (mount, settings) in mounts(client, "sys/auth")? {
        let (mount, method) = (format!("auth/{mount}"), text(&settings, "type"));
        let issuer = match method {
            "token" | "ns_token" => continue,
            "approle" | "kubernetes" => String::new(),
            "jwt" | "oidc" => issuer(&client.get_json(&format!("{mount}config"), "")?),
            _ => {
                plan.leave(&mount, format!("the method {method} is not served"));
                continue;
            }
        };
        let clients = identities
            .remove(text(&settings, "accessor"))
            .unwrap_or_default();
        if clients.needs_mfa || identities.get(method).is_some_and(|all| all.needs_mfa) {
            plan.leave(&mount, "some of its logins need MFA, which this port lacks");
            continue;
        }
        // The source knows a cluster by its address. Another provider would admit other workloads.
        let variable = format!("ISSUER_{}", unknown_issuers + 1);
        let provider = match issuer.is_empty() {
            true => format!("\"${variable}\""),
            false => quoted(&issuer),
        };
        let count = roles.len();
        for name in client.list(&format!("{mount}role"))? {
            let path = format!("{mount}role/{name}");
            let source = client.get_json(&path, "")?;
            let kind = if method == "approle" { "user" } else { "role" };
            let is_taken = |role: &Role| role.kind == kind && role.name.eq_ignore_ascii_case(&name);
            if let Some(obstacle) = obstacle(&name, &source, roles.iter().any(is_taken)) {
                plan.leave(&path, obstacle);
                continue;
            }
            if is_locked_out(client, &path, method, &clients)? {
                plan.leave(&path, "it may admit a client whose entity is disabled");
                continue;
            }
            let trust = match method {
                "approle" => None,
                "kubernetes" => service_account(&source, &path, plan),
                _ => subject(&source, &issuer),
            };
            let commands = match trust {
                Some(trust) => vec![format!(
                    "strongroom role add {name} {trust} --provider {provider}"
                )],
                None if method == "approle" => add_user(&name, &path, plan),
                None => {
                    let remark = "`role add` trusts one service account, or one branch, tag or \
                                  environment of GitHub; write a trust policy yourself";
                    plan.leave(&path, remark);
                    continue;
                }
            };
            for (setting, effect) in CREDENTIALS {
                if is_set(member(&source, setting)) {
                    plan.leave(&path, format!("{setting}; {effect}"));
                    is_widened = true;
                }
            }
            require_free_name(kind, &name, &path, plan);
            if kind == "user" {
                plan.new.users += 1;
            } else {
                plan.new.roles += 1;
                plan.providers.insert(provider.clone());
            }
            roles.push(Role {
                path,
                possible_policies: clients.policies.clone(),
                kind,
                name,
                policies: policies(&source),
                commands,
            });
        }
        if issuer.is_empty() && method != "approle" && roles.len() > count {
            let step = Step {
                about: format!(
                    "Set {variable} to the issuer behind {mount}, which must be a provider here."
                ),
                commands: vec![format!(
                    ": \"${{{variable}:?see the comment above this line}}\""
                )],
            };
            plan.checks.push(step);
            unknown_issuers += 1;
        }
    }
    if is_widened {
        plan.require_consent(
            "WIDER_CREDENTIALS",
            "Some secret IDs or audiences get fewer limits than in the source, as listed at the end \
             of this script.",
        );
    }
    Ok(roles)
}

/// A role of the source can have a name that is in use here, such as `admin`.
fn require_free_name(kind: &str, name: &str, path: &str, plan: &mut Plan) {
    let about = format!("The name of {path} must be free here.");
    plan.require(
        &about,
        &format!("! strongroom access {kind}/{name} > /dev/null 2>&1"),
        &format!("The {kind} {name} exists already; choose another name for it in this script."),
    );
    if kind == "user" {
        plan.require(
            &format!("The script writes the credentials of {name} to this folder."),
            &format!("[ ! -e {name}.env ] && [ ! -e {name}.token ]"),
            &format!(
                "{name}.env or {name}.token exists already; run this script in another folder."
            ),
        );
    }
}

/// Returns whether the role at `path` may admit a client that the source has disabled.
fn is_locked_out(
    client: &mut Client,
    path: &str,
    method: &str,
    clients: &Identities,
) -> Result<bool, BoxError> {
    if clients.disabled.is_empty() || method != "approle" {
        return Ok(!clients.disabled.is_empty());
    }
    let id = client.get_json(&format!("{path}/role-id"), "")?;
    Ok(clients.disabled.contains(text(&id, "role_id")))
}

/// Returns the issuer of a JWT mount, or nothing if its settings do not have it.
fn issuer(config: &Value) -> String {
    let mut named = ["bound_issuer", "oidc_discovery_url"]
        .map(|name| text(config, name))
        .into_iter();
    let issuer = named.find(|issuer| !issuer.is_empty());
    let issuer =
        issuer.filter(|issuer| issuer.starts_with("https://") && is_plain(issuer, ":/._~-"));
    issuer.unwrap_or_default().to_owned()
}

fn obstacle(name: &str, source: &Value, is_taken: bool) -> Option<String> {
    if !is_plain(name, "_+=,.@-") || name.len() > NAME_LENGTH_MAX {
        return Some("IAM takes no such name".to_owned());
    }
    if is_taken {
        return Some(
            "a role of another mount has this name, and mounts do not matter here".to_owned(),
        );
    }
    if text(source, "role_type") == "oidc" {
        return Some("people sign in with `strongroom login` instead".to_owned());
    }
    if is_set(member(source, "token_policies_template_claims")) {
        return Some("its policies depend on the claims of a token".to_owned());
    }
    let condition = CONDITIONS
        .iter()
        .find(|name| is_set(member(source, name)))?;
    Some(format!(
        "it has {condition}, without which more clients could use it"
    ))
}

fn is_set(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(flag) => *flag,
        Value::Number(number) => number.as_u64() != Some(0),
        Value::String(text) => !text.is_empty(),
        Value::Array(items) => !items.is_empty(),
        Value::Object(members) => !members.is_empty(),
    }
}

fn policies(source: &Value) -> BTreeSet<String> {
    let mut names = texts(source, "token_policies");
    if !is_set(member(source, "token_no_default_policy")) {
        names.push("default".to_owned());
    }
    names
        .iter()
        .map(|name| name.trim().to_lowercase())
        .collect()
}

fn add_user(name: &str, path: &str, plan: &mut Plan) -> Vec<String> {
    let remark =
        format!("its role ID becomes {name}, and its secret ID the contents of {name}.token");
    plan.leave(path, remark);
    vec![
        format!("strongroom user add {name}"),
        format!("(umask 077 && . ./{name}.env && strongroom vault-token > {name}.token)"),
        format!("rm {name}.env"),
    ]
}

/// Returns the option that trusts the first service account of a Kubernetes role.
fn service_account(source: &Value, path: &str, plan: &mut Plan) -> Option<String> {
    let names = texts(source, "bound_service_account_names");
    let namespaces = texts(source, "bound_service_account_namespaces");
    let namespace = namespaces.iter().find(|name| is_plain(name, ".-"))?;
    let name = names.iter().find(|name| is_plain(name, ".-"))?;
    let selector = member(source, "bound_service_account_namespace_selector");
    if names.len() > 1 || namespaces.len() > 1 || is_set(selector) {
        let remark = format!(
            "its service accounts other than {namespace}/{name}; add them to the trust policy"
        );
        plan.leave(path, remark);
    }
    Some(format!("--kubernetes {namespace}/{name}"))
}

/// Returns the options that trust exactly the `bound_subject` of a JWT role.
fn subject(source: &Value, issuer: &str) -> Option<String> {
    let parts: Vec<&str> = text(source, "bound_subject").split(':').collect();
    if !parts.iter().all(|part| is_plain(part, "/._@-")) {
        return None;
    }
    match *parts.as_slice() {
        ["system", "serviceaccount", namespace, name]
            if is_plain(namespace, ".-") && is_plain(name, ".-") =>
        {
            Some(format!("--kubernetes {namespace}/{name}"))
        }
        ["repo", repository, kind, name] if issuer == GITHUB => {
            // No token of GitHub has such a subject, and `role add` refuses it.
            let (owner, project) = repository.split_once('/')?;
            let is_pair = [owner, project].iter().all(|part| is_plain(part, "._@-"));
            if !is_pair || name.ends_with('/') || name.contains("/refs/") {
                return None;
            }
            let option = match kind {
                "ref" if name.starts_with("refs/heads/") => "branch",
                "ref" if name.starts_with("refs/tags/") => "tag",
                "environment" => "environment",
                _ => return None,
            };
            let is_without_ids = !repository.contains('@');
            check_repository(repository, is_without_ids).ok()?;
            let form = if is_without_ids { " --without-ids" } else { "" };
            Some(format!("--github {repository}{form} --{option} {name}"))
        }
        _ => None,
    }
}
