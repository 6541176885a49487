//! What secrets, parameters and KMIP spaces share: their service decrypts with the reader's own
//! permissions.

use std::collections::BTreeSet;

use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::threads::aside::aside;

use super::exposure::{self, Outsiders};
use super::findings::{NEEDED_UNUSABLE, UNDETERMINED};
use super::model::{Reader, ResourceEntry, joined};
use crate::access::directory::Directory;
use crate::access::evaluator::{Evaluator, NeededKey, Sight};
use crate::access::key_policy::Classes;
use crate::access::level::Level;
use crate::access::subject::Subject;
use crate::access::subjects::{self, SUBJECTS_AT_ONCE};
use crate::explain::Resource;

/// The principals and keys of one page.
pub(super) struct Readers<'r> {
    pub evaluator: Evaluator<'r>,
    pub directory: Directory,
}

/// What the keys of a resource mean for its entry.
#[derive(Default)]
pub(super) struct Keys {
    pub has_aws_managed: bool,
    /// The principals that they tell apart.
    classes: Classes,
    /// What the caller lacks to know the readers exactly.
    missing: BTreeSet<&'static str>,
}

impl<'r> Readers<'r> {
    pub(super) async fn new(call: &'r Call<'r>) -> Result<Self, Failure> {
        Ok(Self {
            evaluator: Evaluator::new(call, Sight::OfCaller)?,
            directory: Directory::read(call).await?,
        })
    }

    /// Returns the entry of a secret or parameter, whose value `actions` read.
    pub(super) async fn entry(
        &mut self,
        name: String,
        resource: &Resource,
        actions: &[&'static str],
    ) -> Result<(ResourceEntry, Keys), Failure> {
        let (call, rules) = (self.evaluator.call, self.evaluator.rules(resource).await?);
        let hides = |end: &str| rules.hidden.iter().find(|read| read.ends_with(end));
        let (policy, versions) = (hides("GetResourcePolicy"), hides("VersionIds"));
        let arn = resource.arn().to_owned();
        let (mut entry, mut keys) = (
            ResourceEntry {
                arn,
                name,
                ..ResourceEntry::default()
            },
            Keys::default(),
        );
        if let (None, Some(action)) = (versions, actions.first())
            && let Some(need) = self.evaluator.need(resource, action)?
        {
            keys = self.add_keys(&mut entry, &need.versions).await?;
        }
        keys.missing.extend(policy.or(versions));
        if policy.is_none() {
            keys.classes.refine(&rules.classes);
            let others = subjects::others(call, &self.directory, &keys.classes).await?;
            self.add_readers(&mut entry, &others, resource, actions)
                .await?;
            let listed = entry
                .access
                .iter()
                .flatten()
                .map(|reader| &reader.principal)
                .collect();
            let unlisted =
                subjects::unlisted(&mut self.evaluator, &self.directory, &rules, listed).await?;
            entry
                .findings
                .extend(exposure::other_actions(call, unlisted));
        }
        self.add_gap(&mut entry, &keys);
        Ok((entry, keys))
    }

    /// Adds the keys of `versions`, and a finding if a version has only deleted ones.
    pub(super) async fn add_keys(
        &mut self,
        entry: &mut ResourceEntry,
        versions: &[Vec<String>],
    ) -> Result<Keys, Failure> {
        let (mut keys, mut lost) = (Keys::default(), BTreeSet::new());
        for arns in versions {
            let mut is_lost = true;
            for arn in arns {
                match self.evaluator.needed_key(arn).await? {
                    NeededKey::Deleted => continue,
                    NeededKey::Unknown(missing) => _ = keys.missing.insert(missing),
                    NeededKey::Known(rules) => {
                        keys.classes.refine(&rules.classes);
                        keys.has_aws_managed |= matches!(&rules.resource, Resource::Key(key, _) if key.record.managed_for.is_some());
                    }
                }
                is_lost = false;
            }
            lost.extend(arns.iter().filter(|_| is_lost).cloned());
        }
        entry.keys = Some(versions.iter().flatten().cloned().collect());
        let loss = NEEDED_UNUSABLE.naming("It has data under a deleted key", Vec::from_iter(lost));
        entry.findings.extend(loss);
        Ok(keys)
    }

    /// Adds a finding if the readers are not exact.
    pub(super) fn add_gap(&self, entry: &mut ResourceEntry, keys: &Keys) {
        let missing = keys.missing.union(&self.directory.denied);
        let missing = BTreeSet::from_iter(missing.map(|read| (*read).to_owned()));
        if !missing.is_empty() {
            let text = format!(
                "Its readers are not exactly known without {}.",
                joined(&missing)
            );
            entry.findings.push(UNDETERMINED.with(text));
        }
    }

    /// Adds the row of each member, or else of its federated users, and those of `others`.
    async fn add_readers(
        &mut self,
        entry: &mut ResourceEntry,
        others: &[Subject],
        resource: &Resource,
        actions: &[&'static str],
    ) -> Result<(), Failure> {
        let (call, mut outsiders, mut rows) =
            (self.evaluator.call, Outsiders::default(), Vec::new());
        let members = self.directory.members.values();
        let mut all =
            Vec::from_iter(members.map(|member| (&member.subject, member.federated.as_ref())));
        all.extend(others.iter().map(|subject| (subject, None)));
        for (index, (own, federated)) in all.into_iter().enumerate() {
            if index.is_multiple_of(SUBJECTS_AT_ONCE) {
                aside().await;
            }
            for subject in [own].into_iter().chain(federated) {
                let mut levels = Vec::new();
                for action in actions {
                    let level = self
                        .evaluator
                        .level(subject, resource, action, &|_| None)
                        .await?;
                    levels.push((action.rsplit(':').next().unwrap_or_default(), level));
                }
                let Some(mut reader) = row(subject, levels) else {
                    continue;
                };
                reader
                    .assumable_by
                    .extend((subject.name != own.name).then(|| own.name.clone()));
                let trusted = outsiders
                    .add(call, &self.directory, subject, &reader.depends_on)
                    .await?;
                reader.assumable_by.extend(trusted.names());
                rows.push(reader);
                break;
            }
        }
        entry.findings.extend(outsiders.findings());
        entry.access = Some(rows);
        Ok(())
    }
}

/// Returns the row of `subject`, if it has any of these operations.
pub(super) fn row(
    subject: &Subject,
    levels: impl IntoIterator<Item = (&'static str, Level)>,
) -> Option<Reader> {
    let mut reader = Reader {
        principal: subject.name.clone(),
        kind: subject.kind.label(),
        uses: Vec::new(),
        conditional: Vec::new(),
        depends_on: BTreeSet::new(),
        assumable_by: Vec::new(),
    };
    for (operation, level) in levels {
        if level != Level::Never {
            reader.uses.push(operation);
        }
        if let Level::Conditional(open) = level {
            reader.conditional.push(operation);
            reader.depends_on.extend(open);
        }
    }
    (!reader.uses.is_empty()).then_some(reader)
}
