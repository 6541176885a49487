//! Evaluates one kind of request on one side of a change, with the call of KMS that it needs.

use strongroom_core::access::needs::KeyNeed;
use strongroom_core::failure::Failure;
use strongroom_policy::OpenConditions;
use strongroom_service_secretsmanager::current_keys;

use crate::access::evaluator::Evaluator;
use crate::access::level::Level;
use crate::access::rules::Stated;
use crate::access::subject::Subject;
use crate::explain::Resource;

pub(super) const DECRYPT: &str = "kms:Decrypt";
pub(super) const READ_SECRET: &str = "secretsmanager:GetSecretValue";
const WRITE_SECRET: &str = "secretsmanager:PutSecretValue";

/// The requests of one kind that are allowed.
#[derive(Default)]
pub(super) struct Access {
    pub is_possible: bool,
    /// The conditions of the permission on the resource, and of that on the key that it needs.
    pub conditions: [Vec<OpenConditions>; 2],
}

/// One kind of request, apart from its caller and its resource.
#[derive(Clone, Copy)]
pub(super) struct Request<'r> {
    pub action: &'static str,
    pub stated: Stated<'r>,
    pub scope: Scope<'r>,
}

/// The permissions that a [`Request`] needs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope<'s> {
    /// Only that on the secret or parameter itself.
    WithoutKey,
    /// That on the resource, and that on the key of its current version, if it has one.
    CurrentVersion,
    /// That on the secret, and that on the key of its next version.
    NextVersion,
    /// That on the resource, and that on the keys of an earlier version that has this one.
    VersionUnder(&'s str),
    /// That on the resource, and that on the first of these sets of keys. A label has moved between
    /// versions that have them.
    Label(&'s [String], &'s [String]),
}

impl Access {
    /// Returns false only if `other` includes every request that this one does.
    pub(super) fn exceeds(&self, other: &Self) -> bool {
        let is_wider = |(own, limits): (&Vec<OpenConditions>, &Vec<OpenConditions>)| {
            let mut limits = limits.iter();
            limits.any(|limit| own.iter().all(|own| own.allow_more_than(limit)))
        };
        let mut parts = self.conditions.iter().zip(&other.conditions);
        self.is_possible && (!other.is_possible || parts.any(is_wider))
    }

    pub(super) fn is_conditional(&self) -> bool {
        self.conditions.iter().any(|all| !all.is_empty())
    }
}

impl Scope<'_> {
    /// Returns the scope for the opposite side of the change.
    pub(super) fn opposite(self) -> Self {
        match self {
            Self::Label(own, other) => Self::Label(other, own),
            same => same,
        }
    }
}

impl Request<'_> {
    /// Evaluates it for a subject and a resource, unless one of them does not exist.
    pub(super) async fn access(
        self,
        evaluator: &mut Evaluator<'_>,
        parties: Option<(&Subject, &Resource)>,
    ) -> Result<Access, Failure> {
        let Some((subject, resource)) = parties else {
            return Ok(Access::default());
        };
        let rules = evaluator.rules(resource).await?;
        let permission = evaluator.permission(subject, &rules, self.action, self.stated);
        let level = permission.await?;
        let Some(own) = conditions(evaluator, &level) else {
            return Ok(Access::default());
        };
        let need = match self.scope {
            Scope::WithoutKey => None,
            Scope::CurrentVersion => key_need(evaluator, resource, self.action, false)?,
            Scope::NextVersion => key_need(evaluator, resource, self.action, true)?,
            Scope::VersionUnder(key) => {
                let need = evaluator.need(resource, self.action)?;
                need.map(|need| {
                    of_version(&need, version_under(&need, key).unwrap_or(0), need.action)
                })
            }
            Scope::Label(keys, _) => {
                let need = key_need(evaluator, resource, self.action, false)?;
                need.filter(|need| need.action == DECRYPT)
                    .map(|need| KeyNeed {
                        versions: vec![keys.to_vec()],
                        ..of_version(&need, 0, DECRYPT)
                    })
            }
        };
        let level = match need {
            Some(need) => {
                evaluator
                    .key_use(subject, resource.service(), &need)
                    .await?
            }
            None => Level::Always,
        };
        Ok(match conditions(evaluator, &level) {
            Some(of_key) => Access {
                is_possible: true,
                conditions: [own, of_key],
            },
            None => Access::default(),
        })
    }
}

/// Returns the conditions of the `level` that `evaluator` has just found, or `None` if it allows
/// nothing.
fn conditions(evaluator: &Evaluator<'_>, level: &Level) -> Option<Vec<OpenConditions>> {
    let noted = evaluator.take_conditions();
    match level {
        Level::Never => None,
        Level::Conditional(_) => Some(noted),
        Level::Always => Some(Vec::new()),
    }
}

/// Returns the call of KMS that `action` makes for the current version of `resource`, or for the
/// next version of a secret.
pub(super) fn key_need(
    evaluator: &mut Evaluator<'_>,
    resource: &Resource,
    action: &'static str,
    is_for_next: bool,
) -> Result<Option<KeyNeed>, Failure> {
    if is_for_next {
        let need = evaluator.need(resource, WRITE_SECRET)?;
        return Ok(need.map(|need| of_version(&need, 0, DECRYPT)));
    }
    // The need of a read names every version, and earlier ones may have been deleted since. A write
    // has the same encryption context.
    if let (Resource::Secret(secret), READ_SECRET) = (resource, action)
        && let Some(keys) = current_keys(&evaluator.call.core.records, &secret.record)?
    {
        let need = evaluator.need(resource, WRITE_SECRET)?;
        return Ok(need.map(|need| KeyNeed {
            versions: vec![keys],
            ..of_version(&need, 0, DECRYPT)
        }));
    }
    let need = evaluator.need(resource, action)?;
    Ok(need.map(|need| of_version(&need, 0, need.action)))
}

/// Returns the place in `need` of the first version that has `key`.
pub(super) fn version_under(need: &KeyNeed, key: &str) -> Option<usize> {
    let mut versions = need.versions.iter();
    versions.position(|keys| keys.iter().any(|known| known == key))
}

/// Returns the need for `action` on the keys of the version at `index` in `need`.
fn of_version(need: &KeyNeed, index: usize, action: &'static str) -> KeyNeed {
    KeyNeed {
        varying: need.varying,
        ..KeyNeed::new(
            action,
            need.versions.get(index).cloned(),
            need.context.clone(),
        )
    }
}
