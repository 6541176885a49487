//! Turns the rules of a role into `allow` lines, and lists the rules that those do not carry.
//!
//! It asks what the role may do with each secret and key, so it never copies a pattern, whose meaning
//! depends on the other rules.

use std::collections::BTreeSet;

use serde_json::json;
use strongroom_aws::transit::SYMMETRIC;

use super::Plan;
use super::acl::{Acl, Reach, Rule, Target};
use super::engines::{Contents, Engine};
use super::logins::Role;
use crate::commands::key::transit::source::SourceKey;
use crate::secrets::is_valid_name;
use crate::shell::quoted;

/// The number of resources that one `allow` takes.
const RESOURCES_MAX: usize = 100;
/// The characters that `allow` has for the resources of one user or role, beside its statements.
const ALLOW_CHARACTERS_MAX: usize = 120_000;
/// IAM's limits for all inline policies of a user, and of a role.
const INLINE_CHARACTERS_MAX: [usize; 2] = [2_048, 10_240];
/// The length of a key's ARN, or that of a secret's without its name, with room for any Region.
const ARN_LENGTH_MAX: usize = 100;
const HASHES: [&str; 4] = ["sha2-224", "sha2-256", "sha2-384", "sha2-512"];
/// The paths that every token may use here.
const FREE: [&str; 3] = [
    "auth/token/lookup-self",
    "auth/token/renew-self",
    "auth/token/revoke-self",
];

/// A path of the transit engine before the key's name, and the actions of KMS that it becomes.
type Operation = (&'static str, &'static [&'static str]);

const DESCRIBE: &str = "keys";
const OF_CIPHERS: &[Operation] = &[
    (DESCRIBE, &["kms:DescribeKey"]),
    ("encrypt", &["kms:Encrypt"]),
    ("datakey/plaintext", &["kms:GenerateDataKey"]),
    ("datakey/wrapped", &["kms:GenerateDataKeyWithoutPlaintext"]),
    ("decrypt", &["kms:Decrypt"]),
    ("rewrap", &["kms:ReEncryptFrom", "kms:ReEncryptTo"]),
    ("hmac", &["kms:GenerateMac"]),
    ("verify", &["kms:VerifyMac"]),
];
const OF_SIGNING_KEYS: &[Operation] = &[
    (DESCRIBE, &["kms:DescribeKey", "kms:GetPublicKey"]),
    ("sign", &["kms:Sign"]),
    ("verify", &["kms:Verify"]),
];
const OF_MAC_KEYS: &[Operation] = &[
    (DESCRIBE, &["kms:DescribeKey"]),
    ("hmac", &["kms:GenerateMac"]),
    ("verify", &["kms:VerifyMac"]),
];

struct Translation<'t> {
    role: &'t Role,
    acl: &'t Acl,
    commands: Vec<String>,
    /// The characters that are left in the policy of `allow`.
    allow_room: usize,
    /// The characters that are left for other inline policies.
    inline_room: usize,
    /// Whether a permission was left out for lack of room.
    is_full: bool,
    /// The source's paths that the commands cover, each with a capability. A folder ends with a slash.
    carried: BTreeSet<(String, &'static str)>,
}

/// Returns the lines that give `role` its permissions.
pub(super) fn translate(
    role: &Role,
    acl: &Acl,
    engines: &[Engine],
    plan: &mut Plan,
) -> Vec<String> {
    let [of_users, of_roles] = INLINE_CHARACTERS_MAX;
    let mut translation = Translation {
        role,
        acl,
        commands: Vec::new(),
        allow_room: ALLOW_CHARACTERS_MAX,
        inline_room: if role.kind == "user" {
            of_users
        } else {
            of_roles
        },
        is_full: false,
        carried: BTreeSet::new(),
    };
    for Engine { path, contents } in engines {
        match contents {
            Contents::Kv {
                has_versions,
                names,
            } => {
                translation.add_secrets(path, names, has_versions.then_some(["data/", "metadata/"]))
            }
            Contents::Transit(keys) => keys.iter().for_each(|key| translation.add_key(path, key)),
        }
    }
    if translation.is_full {
        let remark = "the permissions that exceed the size of its policies; give them through a group, a managed policy or a folder";
        plan.leave(&role.path, remark);
    }
    for rule in &acl.0 {
        // The default policy is mostly about Vault's own machinery.
        let is_on = |engine: &Engine| rule.reach(Target::Below(&engine.path)) != Reach::Nothing;
        let matters = rule.policy != "default" || engines.iter().any(is_on);
        if rule.is_certain && matters && !FREE.contains(&rule.path.as_str()) {
            translation.list_losses(rule, plan);
        }
    }
    translation.commands
}

impl Translation<'_> {
    /// `segments` are those that version 2 puts before the name of a value and of its metadata.
    fn add_secrets(&mut self, mount: &str, names: &[String], segments: Option<[&str; 2]>) {
        let [values, metadata] = segments
            .unwrap_or_default()
            .map(|part| format!("{mount}{part}"));
        // A rule can name a secret or a folder that does not exist yet.
        let named = self
            .acl
            .0
            .iter()
            .filter_map(|rule| rule.pattern().0.strip_prefix(&values));
        let named = named.filter(|name| !name.contains('+'));
        let candidates: BTreeSet<&str> = names
            .iter()
            .map(String::as_str)
            .chain(named)
            .chain([""])
            .filter(|name| is_valid_name(&format!("{mount}{name}")))
            .collect();
        // The policy of `allow` names a secret in up to three statements.
        for (level, needed, statements) in [
            ("--write", &["read", "create", "update"][..], 3),
            ("--read", &["read"][..], 2),
        ] {
            let mut options = Vec::new();
            // A folder precedes its contents.
            for name in &candidates {
                let (value, about) = (format!("{values}{name}"), format!("{metadata}{name}"));
                if self.is_carried(&value, "read")
                    || !needed.iter().all(|it| self.acl.allows(target(&value), it))
                    || self.acl.denies(target(&about), "read")
                    || !self.reserve(statements * (ARN_LENGTH_MAX + mount.len() + name.len()))
                {
                    continue;
                }
                let star = if value.ends_with('/') { "*" } else { "" };
                options.push(format!(
                    "--secret {}",
                    quoted(&format!("{mount}{name}{star}"))
                ));
                let patch = needed.contains(&"update").then_some(&"patch");
                self.carried
                    .extend(needed.iter().chain(patch).map(|it| (value.clone(), *it)));
                self.carried.insert((about, "read"));
            }
            for options in options.chunks(RESOURCES_MAX) {
                self.allow(&format!("{} {level} --future", options.join(" ")));
            }
        }
    }

    fn add_key(&mut self, mount: &str, key: &SourceKey) {
        let all = match (key.kind.spec, key.kind.name) {
            (SYMMETRIC, _) => OF_CIPHERS,
            (_, "hmac") => OF_MAC_KEYS,
            _ => OF_SIGNING_KEYS,
        };
        let (mut allowed, mut actions, mut carried) = (Vec::new(), Vec::new(), Vec::new());
        for (operation, needed) in all {
            let path = format!("{mount}{operation}/{}", key.name);
            let capability = if *operation == DESCRIBE {
                "read"
            } else {
                "update"
            };
            let allows = |path: &str| self.acl.allows(Target::Path(path), capability);
            let takes_hash = ["hmac", "sign", "verify"].contains(operation);
            if allows(&path)
                || takes_hash && HASHES.iter().all(|hash| allows(&format!("{path}/{hash}")))
            {
                allowed.push(*operation);
                actions.extend_from_slice(needed);
                carried.extend(takes_hash.then(|| (format!("{path}/"), capability)));
                carried.push((path, capability));
            }
        }
        let level = match (key.kind.spec == SYMMETRIC, allowed.as_slice()) {
            (_, []) => return,
            _ if allowed.len() == all.len() => Some("--use"),
            (true, [DESCRIBE, "encrypt", "datakey/plaintext", "datakey/wrapped"]) => {
                Some("--encrypt-only")
            }
            (false, [DESCRIBE, "sign" | "hmac"]) => Some("--sign"),
            (false, [DESCRIBE, "verify"]) => Some("--verify"),
            _ => None,
        };
        let is_given = match level {
            Some(level) if self.reserve(ARN_LENGTH_MAX) => {
                self.allow(&format!("--key {} {level}", key.alias));
                true
            }
            Some(_) => false,
            None => self.put_policy(&key.alias, &actions),
        };
        if is_given {
            self.carried.extend(carried);
        }
    }

    /// Takes `length` characters of the policy of `allow`, and returns whether it has them.
    fn reserve(&mut self, length: usize) -> bool {
        let fits = length <= self.allow_room;
        self.allow_room -= if fits { length } else { 0 };
        self.is_full |= !fits;
        fits
    }

    fn allow(&mut self, options: &str) {
        let Role { kind, name, .. } = self.role;
        self.commands
            .push(format!("strongroom allow {kind}/{name} {options}"));
    }

    /// Gives exactly `actions`, where every level of `allow` would give more or less. Returns whether
    /// the policy fits.
    fn put_policy(&mut self, alias: &str, actions: &[&str]) -> bool {
        let Role { kind, name, .. } = self.role;
        let statement = json!({"Effect": "Allow", "Action": actions, "Resource": "'\"$key\"'"});
        let document = json!({"Version": "2012-10-17", "Statement": statement});
        let document = document.to_string().replace('\\', "");
        let Some(room) = self
            .inline_room
            .checked_sub(document.len() + ARN_LENGTH_MAX)
        else {
            self.is_full = true;
            return false;
        };
        self.inline_room = room;
        // The names of keys can be too long for a policy's, or differ only in case.
        let policy = format!("transit-{}", self.commands.len());
        self.commands.extend([
            format!("key=$(aws kms describe-key --key-id {alias} --query KeyMetadata.Arn --output text)"),
            format!("aws iam put-{kind}-policy --{kind}-name {name} --policy-name {policy} --policy-document '{document}'"),
        ]);
        true
    }

    /// Returns whether the commands cover `path`, or a folder above it.
    fn is_carried(&self, path: &str, capability: &'static str) -> bool {
        let folders = path
            .match_indices('/')
            .filter_map(|(index, _)| path.get(..=index));
        let mut places = folders.chain([path]);
        places.any(|place| self.carried.contains(&(place.to_owned(), capability)))
    }

    fn list_losses(&self, rule: &Rule, plan: &mut Plan) {
        let (pattern, is_prefix) = rule.pattern();
        let (mut lost, mut partial) = (Vec::new(), Vec::new());
        for capability in rule.capabilities.iter().filter(|it| *it != "deny") {
            let carried = self.carried.iter().filter(|(_, known)| known == capability);
            let mut paths = carried.map(|(path, _)| path.as_str());
            let covers = |path: &str| match path.ends_with('/') {
                true => pattern.starts_with(path),
                false => pattern == path && !is_prefix,
            };
            if paths.clone().any(covers) {
                continue;
            }
            match rule.counts() && paths.any(|path| rule.reach(target(path)) != Reach::Nothing) {
                true => partial.push(capability.as_str()),
                false => lost.push(capability.as_str()),
            }
        }
        let cause = match (rule.is_templated(), rule.is_conditional) {
            (true, _) => ", because the path has a template",
            (_, true) => ", because the rule has conditions",
            _ => "",
        };
        for (capabilities, remark) in [
            (lost, cause),
            (partial, ", except for what the script names"),
        ] {
            if !capabilities.is_empty() {
                let (list, path, policy) = (capabilities.join(", "), &rule.path, &rule.policy);
                plan.leave(
                    &self.role.path,
                    format!("{list} on {path} (policy {policy}){remark}"),
                );
            }
        }
    }
}

fn target(path: &str) -> Target<'_> {
    match path.ends_with('/') {
        true => Target::Below(path),
        false => Target::Path(path),
    }
}
