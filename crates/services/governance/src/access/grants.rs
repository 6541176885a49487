//! The grants of a key, merged for each grantee and issuer.

use std::collections::BTreeMap;

use strongroom_base::id::{AccountId, Region};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::identity::{principal_with_id, root_arn};
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::GrantParty;
use strongroom_core::storage::scan;
use strongroom_core::threads::aside::aside;
use strongroom_policy::{GrantMatch, Word};

use super::subject::{Kind, Subject};

/// By the ARN or service principal of the grantee.
#[derive(Default)]
pub(super) struct Grants(BTreeMap<String, BTreeMap<AccountId, Granted>>);

/// Whether each granted operation, by its name, is granted without a constraint.
type Granted = BTreeMap<&'static str, bool>;

impl Grants {
    pub(super) async fn read(call: &Call<'_>, key: &Key) -> Result<Self, Failure> {
        let (records, mut grants) = (&call.core.records, Self::default());
        let all = scan::all(|after, limit| {
            Ok(records
                .list_grants(&key.name, after, limit)?
                .map(|grant| grant.terms))
        });
        for terms in all.await? {
            aside().await;
            let Some(grantee) = grantee(call, &terms.grantee)? else {
                continue;
            };
            let by_issuer = grants.0.entry(grantee).or_default();
            let granted = by_issuer.entry(terms.issuer).or_default();
            let is_free = terms.context_equals.is_none()
                && terms.context_subset.is_none()
                && terms.source_arn.is_none();
            for name in terms.operations.iter().map(|it| it.wire().as_str()) {
                // A grant allows CreateGrant only for grants that are at least as strict.
                *granted.entry(name).or_default() |= is_free && name != "CreateGrant";
            }
        }
        Ok(grants)
    }

    pub(super) fn grantees(&self) -> impl Iterator<Item = &String> {
        self.0.keys()
    }

    /// Returns the grants of `action` to `subject`, and those among them that apply to every request.
    pub(super) fn matches(
        &self,
        subject: &Subject,
        action: &str,
        region: &Region,
    ) -> (Vec<GrantMatch>, Vec<GrantMatch>) {
        let (mut all, mut unconstrained) = (Vec::new(), Vec::new());
        let Some(operation) = action.strip_prefix("kms:").filter(|_| !self.0.is_empty()) else {
            return (all, unconstrained);
        };
        let root = root_arn(region.partition(), &subject.account);
        let own = (subject.kind != Kind::Role).then_some(subject.name.as_str());
        let account = (subject.kind != Kind::Service).then_some(root.as_str());
        let role = subject.role_arn();
        for (name, speaks) in [
            (own, Word::Direct),
            (role, Word::Role),
            (account, Word::Account),
        ] {
            for (&issuer, granted) in name.and_then(|name| self.0.get(name)).into_iter().flatten() {
                let grant = GrantMatch { speaks, issuer };
                all.extend(granted.get(operation).map(|_| grant));
                unconstrained.extend((granted.get(operation) == Some(&true)).then_some(grant));
            }
        }
        (all, unconstrained)
    }
}

/// Returns the name of a grantee, unless the grant applies to nobody.
fn grantee(call: &Call<'_>, party: &GrantParty) -> Result<Option<String>, Failure> {
    match party {
        GrantParty::Identity(_, id) => {
            principal_with_id(&call.core.records, id, call.region.partition())
        }
        GrantParty::Principal(_, arn) => {
            Ok((arn.ends_with(":root") || arn.contains(":federated-user/")).then(|| arn.clone()))
        }
        GrantParty::Service(name) => Ok(Some(name.clone())),
    }
}
