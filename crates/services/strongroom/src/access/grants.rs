//! The grants of a key, merged for each grantee.

use std::collections::{BTreeMap, BTreeSet};

use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::identity::principal_with_id;
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::{GrantParty, GrantTerms};
use strongroom_core::storage::scan::RECORDS_AT_ONCE;
use strongroom_core::threads::aside::aside;

use super::actions::Actions;

/// The granted actions, by the ARN or service principal of the grantee.
pub(crate) type Grants = BTreeMap<String, Granted>;

#[derive(Default)]
pub(crate) struct Granted {
    pub all: Actions,
    pub unconstrained: Actions,
    /// All its operations, including those that only read.
    pub operations: BTreeSet<&'static str>,
}

pub(crate) async fn read(call: &Call<'_>, key: &Key) -> Result<Grants, Failure> {
    let (mut grants, mut after) = (Grants::new(), None);
    loop {
        let listed = call
            .kms
            .records
            .list_grants(&key.name, after.as_ref(), RECORDS_AT_ONCE)?;
        for grant in &listed.records {
            if let Some(grantee) = grantee(call, &grant.terms.grantee)? {
                grants.entry(grantee).or_default().add(&grant.terms);
            }
        }
        after = listed.next;
        if after.is_none() {
            return Ok(grants);
        }
        aside().await;
    }
}

impl Granted {
    fn add(&mut self, terms: &GrantTerms) {
        let actions = Actions::ALL.filter(|action| {
            terms
                .operations
                .iter()
                .any(|operation| action.strip_prefix("kms:") == Some(operation.wire().as_str()))
        });
        self.all |= actions;
        self.operations.extend(
            terms
                .operations
                .iter()
                .map(|operation| operation.wire().as_str()),
        );
        if terms.context_equals.is_none()
            && terms.context_subset.is_none()
            && terms.source_arn.is_none()
        {
            // A grant allows CreateGrant only for grants that are at least as strict.
            self.unconstrained |= actions - Actions::GRANTS;
        }
    }
}

/// Returns the name of a grantee, unless the grant applies to nobody.
fn grantee(call: &Call<'_>, party: &GrantParty) -> Result<Option<String>, Failure> {
    match party {
        GrantParty::Identity(_, id) => {
            principal_with_id(&call.kms.records, id, call.region.partition())
        }
        GrantParty::Principal(_, arn) => {
            Ok((arn.ends_with(":root") || arn.contains(":federated-user/")).then(|| arn.clone()))
        }
        GrantParty::Service(name) => Ok(Some(name.clone())),
    }
}
