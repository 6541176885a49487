//! What secrets, parameters and KMIP spaces share: their service decrypts with the reader's own
//! permissions.

use std::collections::{BTreeMap, BTreeSet};

use strongroom_core::access::authorize::{Requester, Thing};
use strongroom_core::access::resolve::{self, Naming, Reference};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::threads::aside::aside;
use strongroom_policy::{Values, folds_to};

use super::exposure::Outsiders;
use super::findings::{Finding, NEEDED_UNUSABLE, UNDETERMINED};
use super::model::{Reader, joined};
use crate::access::actions::Actions;
use crate::access::directory::Directory;
use crate::access::evaluation::{Evaluation, PolicyCache, Rules};
use crate::access::key_policy::Classes;
use crate::access::level::{Level, one};
use crate::access::routes::{Routes, route_values};
use crate::access::subject::{Kind, Subject};
use crate::access::subjects::SUBJECTS_AT_ONCE;
use crate::permissions::may;

/// The principals and keys of one page.
pub(super) struct Readers<'r> {
    pub call: &'r Call<'r>,
    pub requester: Requester<'r>,
    pub directory: Directory,
    /// The service that calls KMS.
    service: &'static str,
    keys: BTreeMap<String, KeyRules>,
    policies: PolicyCache,
}

enum KeyRules {
    Known(Rules),
    /// With what the caller lacks to read them.
    Unknown(&'static str),
    Deleted,
}

impl<'r> Readers<'r> {
    pub(super) async fn new(call: &'r Call<'r>, service: &'static str) -> Result<Self, Failure> {
        Ok(Self {
            call,
            requester: Requester::of_call(call)?,
            directory: Directory::read(call).await?,
            service,
            keys: BTreeMap::new(),
            policies: PolicyCache::default(),
        })
    }

    /// Reads the rules of a key, which the other methods need.
    pub(super) async fn load(&mut self, key_arn: &str) -> Result<(), Failure> {
        if !self.keys.contains_key(key_arn) {
            let rules = match self.read(key_arn).await {
                Err(failure) if failure.is_damage() => {
                    KeyRules::Unknown("a damaged record of its key")
                }
                rules => rules?,
            };
            self.keys.insert(key_arn.to_owned(), rules);
        }
        Ok(())
    }

    /// Returns the principals that `keys` tell apart.
    pub(super) fn classes(&self, keys: &BTreeSet<String>) -> Classes {
        let mut classes = Classes::default();
        for key in keys {
            if let Some(KeyRules::Known(rules)) = self.keys.get(key) {
                classes.refine(&rules.classes);
            }
        }
        classes
    }

    /// Returns the `row` of each user and role of the account, or else that of its federated users.
    pub(super) async fn members(
        &self,
        row: impl Fn(&Subject) -> Result<Option<Reader>, Failure>,
    ) -> Result<Vec<(&Subject, Reader)>, Failure> {
        let mut list = Vec::new();
        for (index, member) in self.directory.members.values().enumerate() {
            if index.is_multiple_of(SUBJECTS_AT_ONCE) {
                aside().await;
            }
            if let Some(reader) = row(&member.subject)? {
                list.push((&member.subject, reader));
            } else if let Some(federated) = &member.federated
                && let Some(mut reader) = row(federated)?
            {
                reader.assumable_by.push(member.subject.name.clone());
                list.push((federated, reader));
            }
        }
        Ok(list)
    }

    /// Returns the rows of `list`, with who can assume each role, and the findings about outsiders.
    pub(super) async fn finish(
        &self,
        mut list: Vec<(&Subject, Reader)>,
    ) -> Result<(Vec<Reader>, Vec<Finding>), Failure> {
        let mut outsiders = Outsiders::default();
        for (subject, reader) in &mut list {
            let trusted = outsiders
                .add(self.call, &self.directory, subject, &reader.depends_on)
                .await?;
            reader.assumable_by.extend(trusted.names());
        }
        let rows = list.into_iter().map(|(_, reader)| reader).collect();
        Ok((rows, Vec::from_iter(outsiders.findings())))
    }

    /// Returns whether the service can decrypt for `subject` with this encryption `context`, in which
    /// `None` stands for a value that varies.
    pub(super) fn decryption(
        &self,
        subject: &Subject,
        key_arn: &str,
        context: &[(&'static str, Option<&str>)],
    ) -> Result<Level, Failure> {
        self.decryption_through(Some(self.service), subject, key_arn, context)
    }

    /// As [`Self::decryption`], for a call through `service` or a direct one.
    pub(super) fn decryption_through(
        &self,
        service: Option<&str>,
        subject: &Subject,
        key_arn: &str,
        context: &[(&'static str, Option<&str>)],
    ) -> Result<Level, Failure> {
        let rules = match self.keys.get(key_arn) {
            Some(KeyRules::Known(rules)) => rules,
            Some(KeyRules::Deleted) => return Ok(Level::Never),
            Some(KeyRules::Unknown(_)) | None => return Ok(unknown_key()),
        };
        let stated = |key: &str| {
            if let Some(wanted) = key.strip_prefix("kms:encryptioncontext:") {
                let pair = context.iter().find(|(name, _)| folds_to(name, wanted));
                return pair.map_or(Some(Values::Absent), |(_, value)| value.map(one));
            }
            match key {
                "kms:encryptioncontextkeys" => Some(Values::Many(
                    context.iter().map(|(name, _)| (*name).into()).collect(),
                )),
                "aws:securetransport" => Some(one("true")),
                // A service that reads for itself has no route.
                _ if subject.kind == Kind::Service => None,
                _ => route_values(self.call.kms.catalog, service, &self.call.region, key),
            }
        };
        let evaluation = Evaluation {
            requester: &self.requester,
            rules,
            routes: &Routes::default(),
        };
        evaluation.level(subject, Actions::named("kms:Decrypt"), &stated)
    }

    pub(super) fn is_aws_managed(&self, key_arn: &str) -> bool {
        match self.keys.get(key_arn) {
            Some(KeyRules::Known(rules)) => rules.key.record.managed_for.is_some(),
            _ => false,
        }
    }

    pub(super) fn is_deleted(&self, key_arn: &str) -> bool {
        matches!(self.keys.get(key_arn), Some(KeyRules::Deleted))
    }

    /// Returns the finding about a resource under `keys` whose readers are not exact.
    pub(super) fn gap(&self, keys: &BTreeSet<String>, denied: Option<&str>) -> Option<Finding> {
        let of_keys = keys.iter().filter_map(|key| match self.keys.get(key)? {
            KeyRules::Unknown(missing) => Some(*missing),
            _ => None,
        });
        let missing: BTreeSet<_> = denied
            .into_iter()
            .chain(of_keys)
            .chain(self.directory.denied.iter().copied())
            .map(str::to_owned)
            .collect();
        (!missing.is_empty()).then(|| {
            UNDETERMINED.with(format!(
                "Its readers are not exactly known without {}.",
                joined(&missing)
            ))
        })
    }

    async fn read(&mut self, key_arn: &str) -> Result<KeyRules, Failure> {
        let call = self.call;
        let reference = Reference::parse(key_arn, Naming::Key, &call.caller, &call.region);
        let Some(reference) = reference
            .ok()
            .filter(|key| key.account() == call.caller.account)
        else {
            return Ok(KeyRules::Unknown("the policy of another account's key"));
        };
        let key = match resolve::key(&call.kms.records, &reference) {
            Err(Failure::Refused(_)) => return Ok(KeyRules::Deleted),
            key => key?,
        };
        let thing = Thing::Key(&key);
        for action in ["kms:GetKeyPolicy", "kms:ListGrants"] {
            if !may(call, action, &thing)? {
                return Ok(KeyRules::Unknown(action));
            }
        }
        let mut denied = Vec::new();
        for (action, thing) in [
            ("kms:DescribeKey", thing),
            ("kms:ListResourceTags", thing),
            ("kms:ListAliases", Thing::Own("*", &[])),
        ] {
            denied.extend((!may(call, action, &thing)?).then_some(action));
        }
        Rules::read(call, &mut self.policies, &key, &denied)
            .await
            .map(KeyRules::Known)
    }
}

/// Returns the finding about data that only these deleted keys could decrypt, if there are any.
pub(super) fn loss(keys: BTreeSet<String>) -> Option<Finding> {
    NEEDED_UNUSABLE.naming("It has data under a deleted key", Vec::from_iter(keys))
}

pub(super) fn unknown_key() -> Level {
    Level::depending_on("permission on its KMS key")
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
