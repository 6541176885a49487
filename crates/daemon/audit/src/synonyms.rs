//! The records that link a displayed name to the identifier in other records, such as an alias to
//! its key. A link never ends, so a name finds everything that has ever had it.

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};

use crate::cloudtrail::Fact;
use crate::name::{Name, after_slash, is_long_serial};
use crate::record::{Outcome, Record, Value};

/// The operations whose links the index of the log lists.
pub(crate) const LINKING_OPERATIONS: [&str; 27] = [
    "AddAttribute",
    "AssumeRoleWithWebIdentity",
    "Create",
    "CreateAlias",
    "CreateCertificateAuthority",
    "CreateCustomKeyStore",
    "CreateGrant",
    "CreateGroup",
    "CreateInstanceProfile",
    "CreateKey",
    "CreatePolicy",
    "CreateRole",
    "CreateServiceLinkedRole",
    "CreateUser",
    "DeleteAlias",
    "DeleteKey",
    "ImportCertificate",
    "IssueCertificate",
    "ModifyAttribute",
    "Register",
    "RenewCertificate",
    "RequestCertificate",
    "RestoreObject",
    "UpdateAlias",
    "UpdateCustomKeyStore",
    "UpdateGroup",
    "UpdateUser",
];
/// The size of the synonyms of one search, which its page tokens carry.
const BYTES_MAX: usize = 20 * 1024;
/// Counted for each synonym besides its text, which also limits their number.
const OVERHEAD_BYTES: usize = 32;

/// The further names of the principal and the resource of a search.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Synonyms {
    /// Those of the principal.
    #[n(0)]
    pub principals: Vec<String>,
    /// Those of the resource.
    #[n(1)]
    pub resources: Vec<String>,
    /// Whether some are missing, because there are too many.
    #[n(2)]
    pub is_truncated: bool,
    /// What is known of the searched names themselves.
    #[cbor(n(3), default)]
    pub facts: BTreeSet<Fact>,
    /// The access key IDs of the sessions that the principal started. The search limits their number.
    #[cbor(n(4), default)]
    pub sessions: BTreeSet<String>,
    /// Whether one of those sessions belongs to another account.
    #[cbor(n(5), default)]
    pub has_foreign_session: bool,
    /// Whether the resource is a bucket, some of whose uses leave no record.
    #[cbor(n(6), default)]
    pub has_unrecorded_uses: bool,
}

impl Synonyms {
    /// Returns all names.
    pub fn names(&self) -> impl Iterator<Item = &String> {
        self.principals.iter().chain(&self.resources)
    }

    /// Returns whether it has no names.
    pub fn is_empty(&self) -> bool {
        self.names().next().is_none()
    }

    /// Counts the names of users and groups, which can lead to further ones by another renaming.
    pub fn renamings(&self) -> usize {
        self.names().filter(|name| is_renamable(name)).count()
    }

    /// Adds the facts and sessions of `other`, and its names that are new and fit.
    pub fn add(&mut self, mut other: Self) {
        self.facts.extend(&other.facts);
        self.sessions.append(&mut other.sessions);
        self.has_foreign_session |= other.has_foreign_session;
        self.has_unrecorded_uses |= other.has_unrecorded_uses;
        if other.is_empty() {
            return;
        }
        let mut bytes: usize = self.names().map(|name| name.len() + OVERHEAD_BYTES).sum();
        for (known, names) in [
            (&mut self.principals, other.principals),
            (&mut self.resources, other.resources),
        ] {
            for name in names {
                if known.contains(&name) {
                    continue;
                }
                bytes += name.len() + OVERHEAD_BYTES;
                if bytes > BYTES_MAX {
                    self.is_truncated = true;
                    return;
                }
                known.push(name);
            }
        }
    }
}

/// Says that each of `labels` stands for all `targets`.
#[derive(Default)]
pub(crate) struct Link {
    pub(crate) labels: Vec<String>,
    pub(crate) targets: Vec<String>,
}

impl Link {
    /// Returns the link that a successful call made, ended or used.
    pub(crate) fn of(record: &Record) -> Option<Self> {
        if record.outcome != Outcome::Success {
            return None;
        }
        let parameters = |names: &[&str]| texts(record.parameters.as_ref(), names);
        let response = |name: &str| texts(record.response.as_ref(), &[name]);
        let (labels, targets) = match (record.service.as_str(), record.operation.as_str()) {
            ("kms", "CreateCustomKeyStore") => (
                parameters(&["customKeyStoreName"]),
                response("customKeyStoreId"),
            ),
            ("kms", "UpdateCustomKeyStore") => (
                parameters(&["newCustomKeyStoreName"]),
                parameters(&["customKeyStoreId"]),
            ),
            ("kms", "CreateGrant") => (parameters(&["name"]), response("grantId")),
            ("kms", "CreateKey" | "DeleteKey") => (
                texts(record.additional.as_ref(), &["externalKeyId"]),
                resources(record, "key"),
            ),
            ("kms", _) => (vec![alias_arn(record)?], resources(record, "key")),
            ("cloudhsm", _) => (
                vec![record.hsm_detail("label")?.to_owned()],
                vec![record.hsm_object()?],
            ),
            ("kmip", _) => (
                texts(record.additional.as_ref(), &["objectNames"]),
                resources(record, "object"),
            ),
            ("iam", "UpdateUser") => renaming(record, "user", &["userName", "newUserName"]),
            ("iam", "UpdateGroup") => renaming(record, "group", &["groupName", "newGroupName"]),
            ("iam", operation) if operation.starts_with("Create") => unique_id(record)?,
            ("sts", "AssumeRoleWithWebIdentity") => (
                vec![
                    record.identity.principal_id.clone(),
                    record.identity.arn.clone(),
                ],
                texts(record.response.as_ref()?.get("assumedRoleUser"), &["arn"]),
            ),
            ("acm-pca", "CreateCertificateAuthority") => {
                let configuration = record
                    .parameters
                    .as_ref()?
                    .get("certificateAuthorityConfiguration")?;
                let mut names = texts(
                    configuration.get("subject"),
                    &["commonName", "organization"],
                );
                names.truncate(1);
                // As a subject, the name matches in any letter case. A comma would end it.
                let whole = names.first().filter(|name| !name.contains(','));
                names.extend(whole.map(|name| format!("CN={name}")));
                (names, response("certificateAuthorityArn"))
            }
            ("acm" | "acm-pca", _) => {
                let additional = record.additional.as_ref()?;
                let additional = |names: &[&str]| texts(Some(additional), names);
                let arns = [
                    response("certificateArn"),
                    additional(&["issuedCertificateArn"]),
                    resources(record, "certificate"),
                ];
                let ids = arns.iter().flatten().map(|arn| after_slash(arn).to_owned());
                let mut labels = additional(&[
                    "subject",
                    "subjectAlternativeNames",
                    "serialNumber",
                    "issuedCertificateArn",
                ]);
                let is_of_acm = |arn: &&String| Name::of(arn).kind == "certificate";
                labels.extend(arns.iter().flatten().filter(is_of_acm).cloned());
                let mut serials = additional(&["serialNumber"]);
                serials.retain(|serial| is_long_serial(serial));
                (labels, ids.chain(serials).collect())
            }
            _ => return None,
        };
        Some(Self { labels, targets })
    }

    /// Returns the targets that it adds to the `known` synonyms of `wanted`. Only renamings lead from
    /// one synonym to the next, or a serial number would find all others of its certificate.
    pub(crate) fn reveals(&self, wanted: Option<&String>, known: &[String]) -> Vec<String> {
        let renamed = known.iter().filter(|name| is_renamable(name));
        let mut followed = wanted.into_iter().chain(renamed);
        if !followed.any(|name| self.labels.iter().any(|label| is_label(label, name))) {
            return Vec::new();
        }
        let is_new = |target: &&String| {
            let mut names = wanted.into_iter().chain(known);
            !names.any(|name| Name::of(target).matches(name))
        };
        self.targets.iter().filter(is_new).cloned().collect()
    }
}

fn is_renamable(name: &str) -> bool {
    matches!(Name::of(name).kind, "user" | "group")
}

/// The ARN of a sign-in ends with a subject, whose last part is not a name of its sessions.
fn is_label(label: &str, wanted: &str) -> bool {
    match Name::of(label) {
        name if name.kind == "oidc-provider" => label == wanted,
        name => name.matches(wanted),
    }
}

fn alias_arn(record: &Record) -> Option<String> {
    let parameters = record.parameters.as_ref()?;
    let (region, account) = (&record.region, &record.account);
    let arn = |name: &str| format!("arn:{}:kms:{region}:{account}:{name}", region.partition());
    if let Some(disk) = parameters.get("disk") {
        return Some(arn(&format!("alias/disks/{}", disk.as_text()?)));
    }
    let name = parameters
        .get("aliasName")
        .or_else(|| parameters.get("keyId"))?
        .as_text()?;
    match name.starts_with("alias/") {
        true => Some(arn(name)),
        false => (Name::of(name).kind == "alias").then(|| name.to_owned()),
    }
}

fn renaming(record: &Record, kind: &str, members: &[&str]) -> (Vec<String>, Vec<String>) {
    let (partition, account) = (record.region.partition(), &record.account);
    let names = texts(record.parameters.as_ref(), members).into_iter();
    let arns: Vec<_> = names
        .map(|name| format!("arn:{partition}:iam::{account}:{kind}/{name}"))
        .collect();
    (arns.clone(), arns)
}

/// Links the unique ID of a new IAM entity to its ARN.
fn unique_id(record: &Record) -> Option<(Vec<String>, Vec<String>)> {
    let response = record.response.as_ref()?;
    let kinds = ["group", "instanceProfile", "policy", "role", "user"];
    kinds.into_iter().find_map(|kind| {
        let entity = Some(response.get(kind)?);
        Some((
            texts(entity, &[&format!("{kind}Id")]),
            texts(entity, &["arn"]),
        ))
    })
}

fn resources(record: &Record, kind: &str) -> Vec<String> {
    let arns = record.resources.iter().map(|resource| &resource.arn);
    arns.filter(|arn| Name::of(arn).kind == kind)
        .cloned()
        .collect()
}

/// Returns the texts in these members of `object`, each of which may be a list.
pub(crate) fn texts(object: Option<&Value>, members: &[&str]) -> Vec<String> {
    let values = members.iter().filter_map(|name| object?.get(name));
    let values = values.flat_map(|value| match value {
        Value::List(items) => items.as_slice(),
        single => std::slice::from_ref(single),
    });
    values
        .filter_map(Value::as_text)
        .map(str::to_owned)
        .collect()
}
