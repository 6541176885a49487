//! The IAM policies and tags of an account that name a key, for its replacement.

use strongroom_aws::kmip::KEY_TAG;
use strongroom_aws::query::Form;
use strongroom_aws::strongroom::HolderType;
use strongroom_aws::xml;
use strongroom_core::access::authorize::ResourceRef;
use strongroom_core::call::Call;
use strongroom_core::dependents::policies::extend_to_successor;
use strongroom_core::failure::Failure;
use strongroom_core::identity::iam_arn;
use strongroom_core::request::direct::require_unchanged;
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::ManagedPolicyRecord;
use strongroom_core::storage::repository::EntityName;
use strongroom_core::storage::scan;
use strongroom_service_iam::ACCESS_POLICY;
use strongroom_store::Cursor;

use super::holder::Holder;
use super::iam::{Iam, PARTITION, Step};
use super::policy::{AccessPolicy, Permission};

/// A policy or tag, as it was read.
pub(crate) struct Mention {
    place: Place,
    /// The document or the value.
    pub text: String,
}

enum Place {
    Inline(Holder, String),
    /// The default version of a customer managed policy.
    Managed(ManagedPolicyRecord),
    /// The tag that selects the key of a KMIP client.
    KmipTag(Holder),
}

impl Mention {
    /// Returns those of the caller's account whose text `is_wanted` selects.
    pub(crate) async fn all(
        call: &Call<'_>,
        is_wanted: &(dyn Fn(&str) -> bool + Sync),
    ) -> Result<Vec<Self>, Failure> {
        let mut all = Vec::new();
        let mut add = |text: &str, place: &dyn Fn() -> Place| {
            all.extend(is_wanted(text).then(|| Self {
                place: place(),
                text: text.to_owned(),
            }));
        };
        for &kind in HolderType::ALL {
            for holder in Holder::all(call, kind).await? {
                for policy in &holder.policies().inline {
                    add(&policy.document, &|| {
                        Place::Inline(holder.clone(), policy.name.clone())
                    });
                }
                if let Some(value) = kmip_key(&holder) {
                    add(value, &|| Place::KmipTag(holder.clone()));
                }
            }
        }
        let (records, account) = (&call.core.records, &call.caller.account);
        let read = |after: Option<&Cursor>, limit| records.list_entities(account, after, limit);
        for policy in scan::all::<ManagedPolicyRecord>(read).await? {
            if let Some(document) = default_document(&policy) {
                add(document, &|| Place::Managed(policy.clone()));
            }
        }
        Ok(all)
    }

    /// Returns whether it selects a key, as an alias does, instead of giving access to one.
    pub(crate) fn is_setting(&self) -> bool {
        matches!(self.place, Place::KmipTag(_))
    }

    /// Returns its name, unless the caller may not read it.
    pub(crate) fn label(&self, call: &Call<'_>) -> Result<Option<String>, Failure> {
        let iam = Iam::new(call)?;
        let (may_read, label) = match &self.place {
            Place::Inline(holder, name) => (
                holder.may(&iam, "iam:Get{}Policy")?,
                format!("the policy {name} of {}", holder.label()),
            ),
            Place::Managed(policy) => (
                iam.may(
                    "iam:GetPolicyVersion",
                    &ResourceRef::Own(&arn_of(policy), &policy.tags),
                )?,
                format!("the managed policy {}", policy.entity.name),
            ),
            Place::KmipTag(holder) => (
                holder.may(&iam, "iam:List{}Tags")?,
                format!("the tag {KEY_TAG} of {}", holder.label()),
            ),
        };
        Ok(may_read.then_some(label))
    }

    /// Returns the text that it needs once `successor` has replaced `former`, unless it has it.
    pub(crate) fn updated(&self, former: &KeyName, successor: &KeyName) -> Option<String> {
        let generated = match &self.place {
            Place::KmipTag(_) => {
                let id = former.id.as_str();
                return self
                    .text
                    .contains(id)
                    .then(|| self.text.replace(id, successor.id.as_str()));
            }
            Place::Inline(_, name) if name.eq_ignore_ascii_case(ACCESS_POLICY) => {
                AccessPolicy::parse(&self.text)
            }
            Place::Inline(..) | Place::Managed(_) => None,
        };
        // `allow` and `revoke` refuse their policy unless it has exactly the form that they write.
        let Some(old) = generated else {
            return extend_to_successor(&self.text, former, successor);
        };
        let mut new = old.clone();
        for (held, end) in old
            .0
            .iter()
            .filter(|(held, _)| held.pattern == former.arn())
        {
            let twin = Permission::new(held.right, &successor.arn(), held.giver.clone());
            new.0.entry(twin).or_insert(*end);
        }
        new.text().filter(|_| new != old)
    }

    /// Stores `text` with the caller's permissions, unless somebody has changed it since it was read.
    pub(crate) async fn save(
        &self,
        call: &Call<'_>,
        text: &str,
        is_rehearsal: bool,
    ) -> Result<(), Failure> {
        let is_current = || require_unchanged(self.read_again(call)?.as_ref() == Some(&self.text));
        let iam = Iam {
            precondition: Some(&is_current),
            ..Iam::new(call)?
        };
        let step = match &self.place {
            Place::Inline(holder, name) => holder.step(
                "Put{}Policy",
                &[("PolicyName", name), ("PolicyDocument", text)],
            ),
            Place::KmipTag(holder) => holder.step(
                "Tag{}",
                &[
                    ("Tags.member.1.Key", KEY_TAG),
                    ("Tags.member.1.Value", text),
                ],
            ),
            Place::Managed(policy) => {
                let arn = arn_of(policy);
                let parameters = [
                    ("PolicyArn", arn.as_str()),
                    ("PolicyDocument", text),
                    ("SetAsDefault", "true"),
                ];
                Step(Form {
                    action: "CreatePolicyVersion".to_owned(),
                    version: xml::IAM.version.to_owned(),
                    parameters: Vec::from(
                        parameters.map(|(name, value)| (name.into(), value.into())),
                    ),
                })
            }
        };
        let _guard = iam.lock().await;
        iam.send(&step, is_rehearsal, None).await
    }

    fn read_again(&self, call: &Call<'_>) -> Result<Option<String>, Failure> {
        let again = |old: &Holder| -> Result<_, Failure> {
            let new = Holder::read(call, old.kind(), &old.entity().name)?;
            Ok(new.filter(|new| new.entity().id == old.entity().id))
        };
        Ok(match &self.place {
            Place::Inline(holder, name) => again(holder)?.and_then(|holder| {
                let mut inline = holder.policies().inline.iter();
                Some(inline.find(|policy| policy.name == *name)?.document.clone())
            }),
            Place::KmipTag(holder) => {
                again(holder)?.and_then(|holder| kmip_key(&holder).map(str::to_owned))
            }
            Place::Managed(policy) => {
                let name = EntityName::new(policy.entity.account, &policy.entity.name);
                let policy = call.core.records.managed_policy(&name)?;
                policy.and_then(|policy| default_document(&policy.record).map(str::to_owned))
            }
        })
    }
}

fn kmip_key(holder: &Holder) -> Option<&str> {
    let Holder::User(user) = holder else {
        return None;
    };
    let mut tags = user.tags.iter();
    Some(
        &tags
            .find(|tag| tag.key.eq_ignore_ascii_case(KEY_TAG))?
            .value,
    )
}

fn default_document(policy: &ManagedPolicyRecord) -> Option<&str> {
    let mut versions = policy.versions.iter();
    Some(
        &versions
            .find(|version| version.number == policy.default_version)?
            .document,
    )
}

fn arn_of(policy: &ManagedPolicyRecord) -> String {
    let entity = &policy.entity;
    iam_arn(
        PARTITION,
        &entity.account,
        &format!("policy{}{}", entity.path, entity.name),
    )
}
