//! Applies the differences between two keys, each as one ordinary call.

use serde_json::{Value, json};
use strongroom_core::dependents::resolve_key;
use strongroom_core::failure::Failure;
use strongroom_core::request::direct::{Request, require_unchanged};
use strongroom_core::storage::key::KeyName;

use super::{RETRY_PAUSE, Replacement, is_transient};
use crate::allow::key_mentions::Mention;

/// The most lists of differences that one stage applies.
const ROUNDS_MAX: usize = 8;

pub(super) enum Change<'c> {
    /// Its subject, its operation of KMS and its input.
    Key(&'static str, &'static str, Value),
    /// Its label, and its new text.
    Mention(&'c str, &'c Mention, String),
    Alias(&'c str),
}

/// How far a stage has come.
#[derive(PartialEq, Eq)]
pub(super) enum Outcome {
    Finished,
    /// It must look again. A dry run has checked that many changes, and a replacement has
    /// applied that many complete lists.
    Unfinished(usize),
    /// It has reported why the replacement cannot go on.
    Failed,
}

pub(super) fn of_mentions<'c>(
    mentions: impl Iterator<Item = &'c (String, Mention)>,
    former: &KeyName,
    successor: &KeyName,
) -> Vec<Change<'c>> {
    let change = |(label, mention): &'c (String, Mention)| {
        Some(Change::Mention(
            label,
            mention,
            mention.updated(former, successor)?,
        ))
    };
    mentions.filter_map(change).collect()
}

/// Applies as many as the time allows. Except in a dry run, only an empty list is finished, so that
/// a last look confirms the result.
pub(super) async fn apply(
    run: &mut Replacement<'_>,
    changes: &[Change<'_>],
    checked: usize,
) -> Result<Outcome, Failure> {
    let is_rehearsal = run.is_rehearsal;
    let (skipped, mut has_failed) = (if run.is_rehearsal { checked } else { 0 }, false);
    let after = |count| Outcome::Unfinished(if is_rehearsal { count } else { checked });
    if let Some(change) = changes
        .first()
        .filter(|_| !is_rehearsal && checked >= ROUNDS_MAX)
    {
        let subject = change.subject();
        run.add_problem(format!(
            "{subject}: It keeps differing between the two keys. Stop whatever changes it."
        ));
        return Ok(Outcome::Failed);
    }
    for (index, change) in changes.iter().enumerate().skip(skipped) {
        let mut result = Box::pin(change.send(run)).await;
        while result.as_ref().is_err_and(is_transient) && run.has_time() {
            tokio::time::sleep(RETRY_PAUSE).await;
            result = Box::pin(change.send(run)).await;
        }
        match result {
            Ok(()) => {}
            Err(failure) if is_transient(&failure) && index > skipped => {
                return Ok(after(index));
            }
            Err(failure) => {
                has_failed = !run.is_rehearsal;
                run.add_failure(change.subject(), failure)?;
            }
        }
        if !run.has_time() {
            return Ok(if has_failed {
                Outcome::Failed
            } else {
                after(index + 1)
            });
        }
    }
    Ok(if has_failed {
        Outcome::Failed
    } else if run.is_rehearsal || changes.is_empty() {
        Outcome::Finished
    } else {
        Outcome::Unfinished(checked + 1)
    })
}

impl Change<'_> {
    fn subject(&self) -> &str {
        match self {
            Self::Key(subject, ..) => subject,
            Self::Mention(subject, ..) | Self::Alias(subject) => subject,
        }
    }

    async fn send(&self, run: &Replacement<'_>) -> Result<(), Failure> {
        let (call, former) = (run.call, &run.former.name);
        match self {
            Self::Key(_, operation, input) => {
                let request = Request::new("kms", operation, input.clone());
                request.send(call, run.is_rehearsal).await.map(drop)
            }
            Self::Mention(_, mention, text) => mention.save(call, text, run.is_rehearsal).await,
            Self::Alias(alias) => {
                let names_former = || {
                    let key = resolve_key(call.core, former.account, &former.region, alias)?;
                    require_unchanged(key.is_some_and(|key| key.name == *former))
                };
                let input = json!({ "AliasName": alias, "TargetKeyId": run.destination().arn });
                let request = Request {
                    precondition: Some(&names_former),
                    ..Request::new("kms", "UpdateAlias", input)
                };
                request.send(call, run.is_rehearsal).await.map(drop)
            }
        }
    }
}
