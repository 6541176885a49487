//! The documents of the policies that a decision evaluates, so that explanations and audit records
//! can quote their statements.

use strongroom_policy::{Grammar, Policy, PolicyType, default_key_policy, statement_places};

use super::{Requester, ResourceRef, roles};
use crate::failure::{Failure, Unreadable};
use crate::identity::{Document, Holder, Identity, PolicyName, documents_of, show};
use crate::storage::key::{Key, KeyName};
use crate::storage::records::PolicyKind;
use crate::storage::secrets::SecretAttributes;
use crate::unsealed::Core;

/// A policy as the API shows it to its owner, with ARNs instead of the unique IDs of principals.
pub struct PolicyDocument {
    /// A description such as `inline policy p of user dave`.
    pub name: String,
    /// The document itself.
    pub text: String,
    grammar: Grammar,
}

impl PolicyDocument {
    /// Parses the document.
    pub fn parse(&self) -> Result<Policy, Unreadable> {
        Policy::parse_stored(&self.text, self.grammar).map_err(|_| Unreadable)
    }

    /// Returns the text of the statement at `index`.
    pub fn statement(&self, index: usize) -> Option<&str> {
        let places = statement_places(&self.text).ok()?;
        self.text.get(places.get(index)?.text.clone())
    }
}

impl Requester<'_> {
    /// Returns the policies of one type for a decision on `resource_ref`, in the order of evaluation.
    pub fn documents(
        &self,
        resource_ref: &ResourceRef<'_>,
        policy_type: PolicyType,
    ) -> Result<Vec<PolicyDocument>, Failure> {
        let own = || documents_of(&self.core.records, &self.caller);
        let documents = match policy_type {
            PolicyType::Guardrail => return Ok(Vec::from_iter(self.guardrail_document()?)),
            PolicyType::Resource => {
                return Ok(Vec::from_iter(self.resource_document(resource_ref)?));
            }
            PolicyType::Identity => own()?.identity,
            PolicyType::Boundary => Vec::from_iter(own()?.boundary),
            PolicyType::Session => own()?.session.unwrap_or_default(),
        };
        let documents = documents.into_iter().map(|document| PolicyDocument {
            name: name_of(&document),
            text: document.text,
            grammar: Grammar::Identity,
        });
        Ok(documents.collect())
    }

    fn guardrail_document(&self) -> Result<Option<PolicyDocument>, Failure> {
        if matches!(self.caller.identity, Identity::Service | Identity::Web(_)) {
            return Ok(None);
        }
        let account = self.caller.account;
        let stored = self.core.records.account(&account)?;
        let text = stored.and_then(|stored| stored.record.guardrail);
        Ok(text.map(|text| PolicyDocument {
            name: format!("guardrail of account {account}"),
            text,
            grammar: Grammar::Identity,
        }))
    }

    fn resource_document(
        &self,
        resource_ref: &ResourceRef<'_>,
    ) -> Result<Option<PolicyDocument>, Failure> {
        let records = &self.core.records;
        let (name, stored, grammar) = match *resource_ref {
            ResourceRef::Own(..) | ResourceRef::OwnIn(_) | ResourceRef::KeyUnder(..) => {
                return Ok(None);
            }
            ResourceRef::Key(key) => {
                return Ok(Some(PolicyDocument {
                    name: format!("key policy of {}", key.arn),
                    text: key_policy_document(self.core, key)?,
                    grammar: Grammar::Key,
                }));
            }
            ResourceRef::Guarded(arn, ..) => {
                let role = roles::named(arn).map(|(_, name)| records.role(&name));
                let trust = role
                    .transpose()?
                    .flatten()
                    .map(|it| it.record.trust.clone());
                (format!("trust policy of {arn}"), trust, Grammar::Trust)
            }
            ResourceRef::InBucket(_, bucket) => {
                let name = format!("bucket policy of {}", bucket.arn());
                (name, bucket.record.policy.clone(), Grammar::Key)
            }
            ResourceRef::Shared(arn, ..) => {
                let secret = self.core.catalog.secret_with_arn(records, arn)?;
                return secret.map_or(Ok(None), |secret| self.secret_document(&*secret));
            }
        };
        self.shown_document(name, stored.as_deref(), grammar)
    }

    /// Returns the resource policy that `secret` has, which need not be the stored one.
    pub fn secret_document(
        &self,
        secret: &dyn SecretAttributes,
    ) -> Result<Option<PolicyDocument>, Failure> {
        let name = format!("resource policy of {}", secret.arn());
        self.shown_document(name, secret.policy_document(), Grammar::Key)
    }

    fn shown_document(
        &self,
        name: String,
        stored: Option<&str>,
        grammar: Grammar,
    ) -> Result<Option<PolicyDocument>, Failure> {
        let (records, Some(stored)) = (&self.core.records, stored) else {
            return Ok(None);
        };
        let policy = Policy::parse_stored(stored, grammar).map_err(|_| Unreadable)?;
        let text = show(records, &policy, self.region.partition())?.to_pretty();
        Ok(Some(PolicyDocument {
            name,
            text,
            grammar,
        }))
    }
}

/// Returns the policy of `key` as GetKeyPolicy shows it.
pub fn key_policy_document(core: &Core, key: &Key) -> Result<String, Failure> {
    let document = core.records.key_policy_text(&key.record)?;
    match key.record.policy {
        PolicyKind::Default | PolicyKind::AwsManaged => Ok(document),
        PolicyKind::EquivalentToDefault | PolicyKind::Custom => {
            let policy = Policy::parse_stored(&document, Grammar::Key).map_err(|_| Unreadable)?;
            Ok(show(&core.records, &policy, key.name.region.partition())?.to_pretty())
        }
    }
}

/// Returns the default policy, for a key that was created without one.
pub fn default_key_policy_document(key: &KeyName) -> String {
    default_key_policy(key.region.partition(), &key.account)
}

fn name_of(document: &Document) -> String {
    let holder = match &document.holder {
        Holder::User(name) => format!("user {name}"),
        Holder::Group(name) => format!("group {name}"),
        Holder::Role(name) => format!("role {name}"),
        Holder::Session => "the session".to_owned(),
        Holder::Root => "the root".to_owned(),
    };
    match &document.name {
        PolicyName::Inline(name) => format!("inline policy {name} of {holder}"),
        PolicyName::Managed(arn) => format!("{arn} of {holder}"),
        PolicyName::Session => "inline policy of the session".to_owned(),
    }
}
