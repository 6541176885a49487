//! Finds the callers who can no longer assume a role, for the search for [losses](super::losses).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strongroom_audit::cloudtrail::{ASSUMING_OPERATIONS, Filter, Use};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::harm::reach::Unchecked;
use strongroom_core::identity::{Role, role_arn};
use strongroom_core::storage::repository::EntityName;

use super::comparison::{Both, Comparison, Extent};
use super::entrance::{Entrance, issuer_of};
use super::losses::{Found, add, callers_among, foreign_account};
use super::names::{account_in, foreign_label, subject_label};
use crate::access::level::one;
use crate::access::subject::{Kind, Subject};

const ASSUME: &str = "sts:AssumeRole";
const ASSUME_WITH_TOKEN: &str = "sts:AssumeRoleWithWebIdentity";

/// One role on both sides of the change.
struct Assumable {
    arn: String,
    entrance: Both<Entrance>,
    /// The subjects that its trust policy tells apart, besides the account's users and roles.
    others: Vec<Both<Subject>>,
}

/// The claims that the audit log has of a token.
#[derive(Clone, Copy)]
struct Token<'t> {
    issuer: &'t str,
    audience: &'t str,
    subject: &'t str,
}

/// Returns the searches of the log for the assumptions that the change can have ended: those of a
/// changed role, and those that the filters `of_holders` select.
pub(super) fn searches(
    comparison: &Comparison<'_>,
    of_holders: Vec<Filter>,
) -> Result<Vec<Filter>, Failure> {
    let (call, mut filters) = (comparison.after.call, of_holders);
    for role in changed_roles(comparison)? {
        filters.push(Filter {
            resource: Some(role_arn(call.region.partition(), &role.record.entity)),
            ..Filter::default()
        });
    }
    for filter in &mut filters {
        filter.operations = ASSUMING_OPERATIONS.map(str::to_owned).into();
        filter.lists_assumptions = true;
    }
    Ok(filters)
}

/// Adds those of the assumptions `uses` that would now fail.
pub(super) async fn add_recent(
    comparison: &mut Comparison<'_>,
    uses: &[Use],
    found: &mut Found,
) -> Result<(), Unchecked> {
    let call = comparison.after.call;
    let mut by_role: BTreeMap<&str, Vec<&Use>> = BTreeMap::new();
    for used in uses {
        by_role.entry(&used.resource).or_default().push(used);
    }
    for (arn, uses) in by_role {
        let Some(role) = role_with_arn(call, arn)? else {
            continue;
        };
        let role = Assumable::read(comparison, &role).await?;
        for used in uses {
            if used.action == ASSUME_WITH_TOKEN {
                for provider in &role.others {
                    if let Some(token) = Token::of(used, &provider.after) {
                        let label = format!("{} of {}", token.subject, token.issuer);
                        role.add_loss(comparison, (provider, &label), Some(token), found)
                            .await?;
                    }
                }
                continue;
            }
            let foreign = foreign_account(call, used);
            let member = match foreign {
                Some(_) => None,
                None => comparison.member(&used.principal_id).await?,
            };
            let mut callers = callers_among(&role.others, used, foreign);
            callers.extend(&member);
            for &caller in &callers {
                let label = match foreign {
                    Some(account) => foreign_label(account, callers.len()),
                    None => label_in(call, &caller.after),
                };
                role.add_loss(comparison, (caller, &label), None, found)
                    .await?;
            }
        }
    }
    Ok(())
}

/// Adds everybody who could assume a changed role, and every role that one of the `holders` could
/// assume, if that would now fail.
pub(super) async fn add_possible(
    comparison: &mut Comparison<'_>,
    holders: &BTreeSet<String>,
    found: &mut Found,
) -> Result<(), Unchecked> {
    let call = comparison.after.call;
    for role in changed_roles(comparison)? {
        let role = Assumable::read(comparison, &role).await?;
        for caller in &role.others {
            let label = label_in(call, &caller.after);
            role.add_loss(comparison, (caller, &label), None, found)
                .await?;
        }
        for id in &comparison.member_ids().await? {
            // STS refuses the credentials of a root.
            let member = comparison.member(id).await?;
            if let Some(caller) = member.filter(|member| member.after.kind != Kind::Root) {
                let label = label_in(call, &caller.after);
                role.add_loss(comparison, (&caller, &label), None, found)
                    .await?;
            }
        }
    }
    if holders.is_empty() {
        return Ok(());
    }
    let trusts = comparison.trusts().await?;
    for id in holders {
        let member = comparison.member(id).await?;
        let Some(caller) = member.filter(|member| member.after.kind != Kind::Root) else {
            continue;
        };
        let is_delegate = caller.before.iter().any(|was| was.could_have(ASSUME));
        let label = label_in(call, &caller.after);
        comparison.budget.spend(trusts.len() / 64).await?;
        for trust in &trusts {
            if trust.may_admit(id, is_delegate)
                && let Some(role) = call.core.records.role(&trust.role)?
            {
                let role = Assumable::read(comparison, &role).await?;
                role.add_loss(comparison, (&caller, &label), None, found)
                    .await?;
            }
        }
    }
    Ok(())
}

impl Assumable {
    async fn read(comparison: &mut Comparison<'_>, role: &Arc<Role>) -> Result<Self, Unchecked> {
        let entrance = Entrance::both(comparison, role).await?;
        let others = entrance.others(comparison).await?;
        let partition = comparison.after.call.region.partition();
        Ok(Self {
            arn: role_arn(partition, &role.record.entity),
            others: others.into_iter().map(Both::unchanged).collect(),
            entrance,
        })
    }

    /// Adds the caller under its label, if a request that was allowed can now be denied.
    async fn add_loss(
        &self,
        comparison: &mut Comparison<'_>,
        (caller, label): (&Both<Subject>, &str),
        token: Option<Token<'_>>,
        found: &mut Found,
    ) -> Result<(), Unchecked> {
        comparison.budget.spend(2).await?;
        let (Some(former), Some(was)) = (&self.entrance.before, &caller.before) else {
            return Ok(());
        };
        let stated = |key: &str| token?.claim(key).map(one);
        let (entrance, is) = (&self.entrance.after, &caller.after);
        let before = former.access(comparison.before.call, was, &stated)?;
        let after = entrance.access(comparison.after.call, is, &stated)?;
        if before.exceeds(&after) {
            let extent = match after.is_possible {
                true => Extent::Conditions,
                false => Extent::Whole,
            };
            let action = match is.kind {
                Kind::Provider => ASSUME_WITH_TOKEN,
                _ => ASSUME,
            };
            add(found, (extent, &self.arn), label, action);
        }
        Ok(())
    }
}

impl<'t> Token<'t> {
    /// Returns the token with which `used` was called, if `provider` has issued it.
    fn of(used: &'t Use, provider: &'t Subject) -> Option<Self> {
        let (issuer, subject) = (issuer_of(&provider.name), used.principal_id.as_str());
        let claims = issuer_of(&used.principal).strip_prefix(issuer)?;
        let audience = claims.strip_suffix(subject)?.strip_suffix(':')?;
        let audience = audience.strip_prefix(':')?;
        (provider.kind == Kind::Provider).then_some(Self {
            issuer,
            audience,
            subject,
        })
    }

    /// Returns the value of a condition key, if it is a claim that the log has.
    fn claim(self, key: &str) -> Option<&'t str> {
        match key.rsplit_once(':')? {
            (issuer, _) if !issuer.eq_ignore_ascii_case(self.issuer) => None,
            (_, "aud") => Some(self.audience),
            (_, "sub") => Some(self.subject),
            _ => None,
        }
    }
}

fn changed_roles(comparison: &Comparison<'_>) -> Result<Vec<Arc<Role>>, Failure> {
    let (ids, records) = (
        &comparison.touched.trusts,
        &comparison.after.call.core.records,
    );
    let roles = ids.iter().map(|id| records.role_with_id(id).transpose());
    roles.flatten().collect()
}

fn role_with_arn(call: &Call<'_>, arn: &str) -> Result<Option<Arc<Role>>, Failure> {
    match account_in(arn).zip(arn.rsplit('/').next()) {
        Some((account, name)) => call.core.records.role(&EntityName::new(account, name)),
        None => Ok(None),
    }
}

fn label_in(call: &Call<'_>, caller: &Subject) -> String {
    match caller.kind {
        Kind::Provider => format!("callers of {}", issuer_of(&caller.name)),
        _ => subject_label(call.caller.account, caller),
    }
}
