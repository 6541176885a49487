//! Users, groups, roles and their access, for callers who do not write policies
//! (docs/design/authorization.md, "Access commands").
//!
//! INVARIANT: every change of permissions is an ordinary call of IAM or KMS with the caller's
//! permissions. The only exception is the policy that an [`owner`] writes.

mod administrators;
mod assets;
mod auditor;
pub(crate) mod change;
pub(crate) mod creation;
pub(crate) mod denial;
pub(crate) mod effective;
mod given;
mod holder;
mod iam;
pub(crate) mod iam_change;
pub(crate) mod key_mentions;
pub(crate) mod left_behind;
pub(crate) mod listing;
pub(crate) mod membership;
mod orphans;
mod outsiders;
pub(crate) mod own;
mod own_access_key;
mod owner;
mod policy;
mod probe;
mod relatives;
pub(crate) mod removal;
pub(crate) mod rights;
mod served;
pub(crate) mod sessions;
mod sharing;
mod succession;
mod trust;
pub(crate) mod unused;
pub(crate) mod uses;
mod verification;

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::Switch;
use strongroom_core::failure::{Failure, refuse_with};

fn invalid(message: impl Into<String>) -> Failure {
    refuse_with(KmsException::Validation, message)
}

fn not_found(kind: &str, name: &str, nearest: Option<String>, remedy: &str) -> Failure {
    let hint = nearest
        .map(|name| format!(" Did you mean '{name}'?"))
        .unwrap_or_default();
    refuse_with(
        KmsException::NotFound,
        format!("There is no {kind} '{name}'.{hint}{remedy}"),
    )
}

fn is_on(switch: Option<Switch>) -> bool {
    switch.is_some_and(|switch| switch.0)
}

#[cfg(test)]
mod tests;
