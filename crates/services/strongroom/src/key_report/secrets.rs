//! The entry of a secret: who can call GetSecretValue on it and decrypt one of its versions.

use std::collections::BTreeSet;

use strongroom_core::access::authorize::{Keys, secrets};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, Unreadable, skip_damage};
use strongroom_core::identity::show;
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::records::secrets::SecretRecord;
use strongroom_core::storage::secrets::Secret;
use strongroom_core::threads::aside::aside;
use strongroom_policy::{Case, Context, Effect, Grammar, Policy, Resource, ResourcePolicy};
use strongroom_service_secretsmanager::dependents::{LIST_VERSIONS, version_keys};
use strongroom_store::Table;

use super::exposure;
use super::listing::{self, After};
use super::model::{ResourceEntry, Section};
use super::page::Page;
use super::readers::{self, Readers};
use crate::access::key_policy::KeyPolicy;
use crate::access::level::{FixedKeys, Level, one};
use crate::access::subject::Subject;
use crate::access::subjects;
use crate::permissions::may_on_secret;

const SERVICE: &str = "secretsmanager";
const GET_POLICY: &str = "secretsmanager:GetResourcePolicy";
const GET_VALUE: &str = "secretsmanager:GetSecretValue";
/// The beginnings of the condition keys that the secret itself decides.
const FIXED_KEYS: [&str; 6] = [
    "aws:requestedregion",
    "aws:resourceaccount",
    "aws:resourcetag/",
    "secretsmanager:resource",
    "secretsmanager:secretid",
    "secretsmanager:secretprimaryregion",
];

/// A secret with everything that decides on it.
struct SecretRules<'s> {
    readers: &'s Readers<'s>,
    secret: &'s Secret,
    policy: Option<KeyPolicy>,
    /// The keys of each distinct version, any of which decrypts it. Empty if no version is known.
    versions: BTreeSet<Vec<String>>,
}

/// Fills `page` with secrets, and returns the position of the remaining ones.
pub(super) async fn add(
    call: &Call<'_>,
    page: &mut Page<'_>,
    after: Option<&After>,
) -> Result<Option<After>, Failure> {
    if !page.may_list(call, "Secrets", "secretsmanager:ListSecrets", "*")? {
        return Ok(None);
    }
    let items = listing::read(
        call,
        page,
        Table::Secrets,
        after,
        |secret: &SecretRecord| secret.name.clone(),
    )
    .await?;
    let mut readers = Readers::new(call, SERVICE).await?;
    page.start_timer();
    let mut rest = None;
    for item in items {
        aside().await;
        page.note_damage("secrets", item.skipped);
        if let Some(stored) = item.record {
            match skip_damage(read(&mut readers, stored).await)? {
                Some(entry) => page.add_resource(Section::Secrets, &entry),
                None => page.note_damage("secrets", 1),
            }
        }
        rest = item.next;
        if page.is_full() {
            break;
        }
    }
    Ok(rest)
}

async fn read(
    readers: &mut Readers<'_>,
    stored: Stored<SecretRecord>,
) -> Result<ResourceEntry, Failure> {
    let (call, secret) = (readers.call, &Secret::load(stored)?);
    let mut entry = ResourceEntry {
        arn: secret.arn.clone(),
        name: secret.record.name.clone(),
        ..ResourceEntry::default()
    };
    let (mut versions, mut denied) = (BTreeSet::<Vec<String>>::new(), Some(LIST_VERSIONS));
    if may_on_secret(call, LIST_VERSIONS, secret)? {
        versions.extend(
            version_keys(&call.kms.records, &secret.record)?
                .into_iter()
                .map(|(_, keys)| keys),
        );
        (entry.keys, denied) = (Some(versions.iter().flatten().cloned().collect()), None);
    }
    let keys = entry.keys.clone().unwrap_or_default();
    for key in &keys {
        readers.load(key).await?;
    }
    let lost = versions
        .iter()
        .filter(|keys| keys.iter().all(|key| readers.is_deleted(key)))
        .flatten()
        .cloned()
        .collect();
    entry.findings.extend(readers::loss(lost));
    if may_on_secret(call, GET_POLICY, secret)? {
        let policy = secret
            .record
            .policy
            .as_deref()
            .map(|document| shown_policy(call, document))
            .transpose()?;
        SecretRules {
            readers,
            secret,
            policy,
            versions,
        }
        .add_access(&keys, &mut entry)
        .await?;
    } else {
        denied = Some(GET_POLICY);
    }
    entry.findings.extend(readers.gap(&keys, denied));
    Ok(entry)
}

fn shown_policy(call: &Call<'_>, stored: &str) -> Result<KeyPolicy, Failure> {
    let policy = Policy::parse_kept(stored, Grammar::Key).map_err(|_| Unreadable)?;
    let partition = call.region.partition();
    Ok(KeyPolicy::of(
        &show(&call.kms.records, &policy, partition)?,
        partition,
    ))
}

impl SecretRules<'_> {
    async fn add_access(
        &self,
        keys: &BTreeSet<String>,
        entry: &mut ResourceEntry,
    ) -> Result<(), Failure> {
        let (call, directory) = (self.readers.call, &self.readers.directory);
        let mut classes = self.readers.classes(keys);
        if let Some(policy) = &self.policy {
            classes.refine(&policy.classes);
        }
        let row = |subject: &Subject| {
            Ok::<_, Failure>(readers::row(
                subject,
                [("GetSecretValue", self.reading(subject)?)],
            ))
        };
        let others = subjects::others(call, directory, &classes).await?;
        let (mut list, mut unlisted) = (self.readers.members(row).await?, Vec::new());
        for subject in &others {
            aside().await;
            match row(subject)? {
                Some(reader) => list.push((subject, reader)),
                None => unlisted.push(subject.clone()),
            }
        }
        let (rows, findings) = self.readers.finish(list).await?;
        entry.findings.extend(findings);
        if self.policy.is_some() {
            let allows =
                |subject: &Subject, action| Ok(self.permission(subject, action)? != Level::Never);
            let unlisted = subjects::with_operations(call, SERVICE, unlisted, allows).await?;
            entry
                .findings
                .extend(exposure::other_actions(call, unlisted));
        }
        entry.access = Some(rows);
        Ok(())
    }

    fn reading(&self, subject: &Subject) -> Result<Level, Failure> {
        let mut permission = self.permission(subject, GET_VALUE)?;
        if self.secret.record.deletion.is_some() {
            permission = permission.and(Level::depending_on("the restoration of the secret"));
        }
        if permission == Level::Never {
            return Ok(permission);
        }
        let context = [
            ("SecretARN", Some(self.secret.arn.as_str())),
            ("SecretVersionId", None),
        ];
        let mut levels = Vec::new();
        for keys in &self.versions {
            let mut level = Level::Never;
            for key in keys {
                level = level.or(self.readers.decryption(subject, key, &context)?);
            }
            levels.push(level);
        }
        let decryption = levels
            .into_iter()
            .reduce(|one, other| one.beside(other, "the version"));
        Ok(permission.and(decryption.unwrap_or_else(readers::unknown_key)))
    }

    /// Evaluates `action` on the secret itself, as `secrets::decide` does for one request.
    fn permission(&self, subject: &Subject, action: &str) -> Result<Level, Failure> {
        let (secret, record) = (self.secret, &self.secret.record);
        let fill = |keys: &mut Keys<'_>| secrets::condition_keys(secret, keys);
        let of_secret = self
            .readers
            .requester
            .context(action, &secrets::thing(secret), &fill);
        let fixed = |key: &str| {
            FIXED_KEYS
                .iter()
                .find(|start| key.starts_with(**start))
                .and_then(|_| of_secret.values(key).ok())
        };
        let resource = |arn| Resource {
            arn: Some(arn),
            owner: record.account,
        };
        let policy = self.policy.as_ref().map(|policy| &policy.compiled);
        subject.with_case(
            resource(secret.arn.as_str()),
            policy.map_or(ResourcePolicy::None, ResourcePolicy::Beside),
            |case| {
                let case = Case { action, ..case };
                let mut level =
                    Level::of(&case, &[], &|key| fixed(key)).and(subject.unread_policies());
                // A Deny that names the primary of a replica applies to the replica too.
                let primary = record
                    .primary
                    .as_ref()
                    .filter(|_| record.primary_region().is_some());
                for arn in record
                    .policy_origins
                    .iter()
                    .flatten()
                    .chain(primary.map(|primary| &primary.arn))
                {
                    let of_origin = |key: &str| {
                        if key == "secretsmanager:secretid" {
                            Some(one(arn))
                        } else {
                            fixed(key)
                        }
                    };
                    let context = FixedKeys::new(&of_origin, subject);
                    let case = Case {
                        resource: resource(arn.as_str()),
                        context: &context,
                        boundary: None,
                        ..case
                    };
                    level = match policy.map(|policy| policy.first_match(Effect::Deny, &case)) {
                        None | Some(Ok(None)) => level,
                        Some(Ok(Some(_))) => Level::Never,
                        Some(Err(_)) => level.and(context.conditional()),
                    };
                }
                level
            },
        )
    }
}
