//! The bounds of one subject's permissions on one key, computed by the evaluator of requests.

use std::cell::RefCell;
use std::collections::BTreeSet;

use strongroom_core::access::authorize::{Requester, Thing};
use strongroom_core::failure::Failure;
use strongroom_core::identity::root_arn;
use strongroom_core::storage::key::Key;
use strongroom_policy::{
    Case, Context, GrantMatch, Resource, ResourcePolicy, Undetermined, Values, Word,
    is_always_allowed, is_possibly_allowed,
};

use super::actions::Actions;
use super::grants::{Granted, Grants};
use super::key_policy::KeyPolicy;
use super::model::{Access, KeyEntry};
use super::subject::{Kind, Subject};

/// A key with everything that decides on it.
pub(super) struct Evaluation<'e> {
    /// The caller of the report, whose context supplies the condition keys of the key.
    pub requester: &'e Requester<'e>,
    pub key: &'e Key,
    /// The properties of the key that the caller may read.
    pub entry: &'e KeyEntry,
    pub policy: &'e KeyPolicy,
    pub grants: &'e Grants,
}

/// The condition keys that no request can change. It notes the others that a policy tests.
struct FixedKeys<'f> {
    action: &'f str,
    subject: &'f Subject,
    entry: &'f KeyEntry,
    of_key: &'f dyn Context,
    open: RefCell<BTreeSet<String>>,
}

impl Evaluation<'_> {
    /// Returns which of `actions` some request of `subject` could be allowed, if there are any.
    pub(super) fn access(
        &self,
        subject: &Subject,
        actions: Actions,
    ) -> Result<Option<Access>, Failure> {
        let owner = self.key.name.account;
        let mut actions = actions & self.entry.actions;
        if subject.account != owner {
            actions = actions & (Actions::USE | Actions::GRANTS);
        }
        if actions.is_empty() {
            return Ok(None);
        }
        let resource = Resource {
            arn: Some(&self.key.arn),
            owner,
        };
        let policy = ResourcePolicy::Sole(&self.policy.compiled);
        let mut access = subject.with_case(resource, policy, |case| {
            self.evaluate(subject, actions, case)
        })?;
        let allowed = access.uses | access.administer;
        if subject.policies.is_none() && subject.kind != Kind::Service {
            access.conditional = allowed;
            access
                .depends_on
                .insert("their own IAM policies".to_owned());
        }
        Ok((!allowed.is_empty()).then_some(access))
    }

    fn evaluate(&self, subject: &Subject, actions: Actions, case: Case<'_>) -> Access {
        let of_key = self.requester.context("", &Thing::Key(self.key), &|_| {});
        let grants = self.grants_to(subject);
        let (mut allowed, mut conditional, mut depends_on) =
            (Actions::default(), Actions::default(), BTreeSet::new());
        for (one, action) in actions.iter() {
            let matching = |select: fn(&Granted) -> Actions| -> Vec<GrantMatch> {
                let matching = grants
                    .iter()
                    .filter(|(_, granted)| select(granted).intersects(one));
                matching.map(|(grant, _)| *grant).collect()
            };
            let (any, unconstrained) = (
                matching(|granted| granted.all),
                matching(|granted| granted.unconstrained),
            );
            let context = FixedKeys {
                action,
                subject,
                entry: self.entry,
                of_key: &of_key,
                open: RefCell::default(),
            };
            let case = Case {
                action,
                context: &context,
                grants: &any,
                ..case
            };
            if !is_possibly_allowed(&case) {
                continue;
            }
            allowed |= one;
            if any != unconstrained {
                context
                    .open
                    .borrow_mut()
                    .insert("grant constraints".to_owned());
            }
            let is_exact = context.open.borrow().is_empty();
            if !is_exact
                && !is_always_allowed(&Case {
                    grants: &unconstrained,
                    ..case
                })
            {
                conditional |= one;
                depends_on.extend(context.open.take());
            }
        }
        Access {
            principal: subject.name.clone(),
            kind: subject.kind.label(),
            uses: allowed & Actions::USE,
            administer: allowed - Actions::USE,
            conditional,
            depends_on,
            assumable_by: Vec::new(),
        }
    }

    fn grants_to(&self, subject: &Subject) -> Vec<(GrantMatch, &Granted)> {
        let root = root_arn(self.key.name.region.partition(), &subject.account);
        let names = [
            (
                (subject.kind != Kind::Role).then_some(subject.name.as_str()),
                Word::Direct,
            ),
            (subject.role_arn(), Word::Role),
            (
                (subject.kind != Kind::Service).then_some(root.as_str()),
                Word::Account,
            ),
        ];
        // The issuer only decides whether the policies of another account must agree.
        let issuer = self.key.name.account;
        names
            .into_iter()
            .filter_map(|(name, speaks)| {
                Some((GrantMatch { speaks, issuer }, self.grants.get(name?)?))
            })
            .collect()
    }
}

impl Context for FixedKeys<'_> {
    fn values(&self, key: &str) -> Result<Values<'_>, Undetermined> {
        let is_of_key = match key {
            "aws:resourceaccount" => true,
            // That call is also authorized on the key in the other Region.
            "aws:requestedregion" => self.action != "kms:UpdatePrimaryRegion",
            "kms:resourcealiases" => self.entry.aliases.is_some(),
            "kms:keyspec"
            | "kms:keyusage"
            | "kms:keyorigin"
            | "kms:multiregion"
            | "kms:multiregionkeytype" => self.entry.spec.is_some(),
            _ => key.starts_with("aws:resourcetag/") && self.entry.tags.is_some(),
        };
        let values = match is_of_key {
            true => self.of_key.values(key),
            false => self.subject.values(key),
        };
        if values.is_err() {
            self.open.borrow_mut().insert(key.to_owned());
        }
        values
    }
}
