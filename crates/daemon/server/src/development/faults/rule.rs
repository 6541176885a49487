//! A fault rule: the calls that it matches, which of those it affects, and its effect on them.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::text;
use strongroom_base::id::{AccountId, KeyId};
use strongroom_base::input;
use strongroom_core::failure::Failure;
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::repository::AliasName;
use strongroom_core::unsealed::FaultSubject;
use strongroom_service_kms as kms;

use super::super::duration;
use crate::services;

/// The longest delay that a rule may add. It is longer than any client waits.
const LATENCY_MAX: Duration = Duration::from_secs(10 * 60);

/// A rule as it is configured.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Written {
    /// The KMS operations to match. An empty list matches all.
    operations: Vec<String>,
    /// The caller's account.
    #[serde(skip_serializing_if = "Option::is_none")]
    account: Option<String>,
    /// The caller's ARN, or that of its role.
    #[serde(skip_serializing_if = "Option::is_none")]
    caller: Option<String>,
    /// A key that the call uses: its ID, its ARN or `alias/…`.
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<String>,
    /// Affects only this many calls, starting with the next.
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<u64>,
    /// Affects only every n-th call.
    #[serde(skip_serializing_if = "Option::is_none")]
    every: Option<u64>,
    /// Affects each call with this probability, from 0 to 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    chance: Option<f64>,
    /// The delay to add: `200ms`, or a range.
    #[serde(skip_serializing_if = "Option::is_none")]
    latency: Option<Latency>,
    /// The exception with which the call fails.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
    /// The exception's message, in place of AWS's.
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<String>,
    /// Closes the connection instead of responding.
    #[serde(skip_serializing_if = "Option::is_none")]
    cut: Option<Cut>,
}

/// The delay of a call.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(untagged)]
enum Latency {
    Fixed(String),
    /// The minimum and the maximum.
    Between([String; 2]),
}

/// The point at which the connection is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
enum Cut {
    /// Before the operation runs.
    Before,
    /// After the operation has run, so that only its response is lost.
    After,
}

/// A validated rule with its counters.
pub(super) struct Rule {
    operations: Vec<&'static str>,
    account: Option<AccountId>,
    caller: Option<String>,
    key: Option<String>,
    when: When,
    latency: (Duration, Duration),
    end: Option<End>,
    met: AtomicU64,
    struck: AtomicU64,
}

/// Selects which of the matching calls a rule affects.
enum When {
    Always,
    First(u64),
    Every(u64),
    Chance(f64),
}

/// The outcome of an affected call.
enum End {
    Error(KmsException, Option<String>),
    Cut(Cut),
}

impl Rule {
    /// Validates `written`. The error describes the problem.
    pub(super) fn new(written: &Written) -> Result<Self, String> {
        let operations = written.operations.iter().map(|name| {
            let found = services::find(&kms::SERVICE, input::trim(name).trim_start_matches("kms:"));
            let found = found.ok_or_else(|| format!("KMS has no operation {name:?}"))?;
            Ok::<_, String>(found.op.name)
        });
        let account = written.account.as_deref().map(input::account_id);
        let rule = Self {
            operations: operations.collect::<Result<_, _>>()?,
            account: account
                .transpose()
                .map_err(|_| "account must be a 12-digit account ID")?,
            caller: written.caller.as_deref().map(caller).transpose()?,
            key: written.key.as_deref().map(key).transpose()?,
            when: when(written)?,
            latency: latency(written.latency.as_ref())?,
            end: end(written)?,
            met: AtomicU64::new(0),
            struck: AtomicU64::new(0),
        };
        if rule.end.is_none() && written.latency.is_none() {
            return Err("the rule has no effect: set latency, error or cut".to_owned());
        }
        Ok(rule)
    }

    /// Returns whether the rule matches `call`, whose keys are already resolved.
    pub(super) fn matches_call(&self, call: &FaultSubject<'_>) -> Result<bool, Failure> {
        let is_caller = |arn: &String| call.callers.contains(&arn.as_str());
        if *call.op.service != kms::SERVICE
            || !(self.operations.is_empty() || self.operations.contains(&call.op.name))
            || self.account.is_some_and(|account| account != call.account)
            || !self.caller.as_ref().is_none_or(is_caller)
        {
            return Ok(false);
        }
        let Some(key) = &self.key else {
            return Ok(true);
        };
        for touched in &call.keys {
            if is_named(call, touched, key)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Counts a matching call, and returns the number of earlier ones.
    pub(super) fn count_match(&self) -> u64 {
        self.met.fetch_add(1, Ordering::Relaxed)
    }

    /// Returns whether the rule affects a matching call, and if so counts the call as affected.
    /// `met` is the number of earlier matching calls, and `drawn` is a random number in `[0, 1)`.
    pub(super) fn triggers(&self, met: u64, drawn: f64) -> bool {
        let is_triggered = match self.when {
            When::Always => true,
            When::First(calls) => met < calls,
            When::Every(calls) => (met + 1).is_multiple_of(calls),
            When::Chance(chance) => drawn < chance,
        };
        self.struck
            .fetch_add(u64::from(is_triggered), Ordering::Relaxed);
        is_triggered
    }

    /// Applies the rule to `call`, and returns the rule's error if it has one. `drawn`, in
    /// `[0, 1)`, selects the latency within its range.
    pub(super) async fn apply(&self, call: &FaultSubject<'_>, drawn: f64) -> Result<(), Failure> {
        let (least, most) = self.latency;
        let latency = least + most.saturating_sub(least).mul_f64(drawn);
        if !latency.is_zero() {
            tokio::time::sleep(latency).await;
        }
        match &self.end {
            None => Ok(()),
            Some(End::Error(exception, message)) => Err(Failure::Refused(Refusal {
                exception: (*exception).into(),
                message: message.clone().or_else(|| aws_text(*exception, call)),
            })),
            Some(End::Cut(cut)) => {
                call.is_answer_lost.store(true, Ordering::Relaxed);
                match cut {
                    Cut::Before => Err(Refusal::bare(KmsException::KmsInternal).into()),
                    Cut::After => Ok(()),
                }
            }
        }
    }

    /// Returns the numbers of matched and of affected calls.
    pub(super) fn counts(&self) -> [(&'static str, u64); 2] {
        let count = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        [("met", count(&self.met)), ("struck", count(&self.struck))]
    }
}

/// Returns whether `text` names `key` by its ID, its ARN, or an alias in its account and Region.
fn is_named(call: &FaultSubject<'_>, key: &KeyName, text: &str) -> Result<bool, Failure> {
    let arn = key.arn();
    // An alias ARN starts like the ARN of its key.
    let (scope, _) = arn.split_once("key/").unwrap_or_default();
    let name = text.strip_prefix(scope).unwrap_or(text);
    if !name.starts_with("alias/") {
        return Ok(text == key.id.as_str() || text == arn);
    }
    let alias = AliasName {
        account: key.account,
        region: key.region.clone(),
        name: name.to_owned(),
    };
    let alias = call.core.records.alias(&alias)?;
    Ok(alias.is_some_and(|alias| alias.record.target == key.id))
}

/// Validates the `caller` of a rule, and refuses a value that no call could match. Text with a dot
/// is accepted, because a service principal is a domain name.
fn caller(text: &str) -> Result<String, &'static str> {
    let text = input::trim(text);
    if !text.starts_with("arn:") && !text.contains('.') {
        return Err("caller must be an ARN, such as arn:aws:iam::111122223333:user/dave");
    }
    Ok(text.to_owned())
}

/// Validates the `key` of a rule, and refuses a value that no call could match.
fn key(text: &str) -> Result<String, &'static str> {
    let text = input::trim(text);
    match text.parse::<KeyId>() {
        Ok(id) => Ok(id.as_str().to_owned()),
        Err(_) if text.starts_with("alias/") || text.starts_with("arn:") => Ok(text.to_owned()),
        Err(_) => Err("key must be a key id, an ARN, or an alias such as alias/orders"),
    }
}

fn when(written: &Written) -> Result<When, String> {
    match (written.next, written.every, written.chance) {
        (None, None, None) => Ok(When::Always),
        (Some(calls), None, None) => Ok(When::First(calls)),
        (None, Some(calls @ 1..), None) => Ok(When::Every(calls)),
        (None, None, Some(chance)) if (0.0..=1.0).contains(&chance) => Ok(When::Chance(chance)),
        (None, Some(0), None) => Err("every must be at least 1".to_owned()),
        (None, None, Some(_)) => Err("chance must be between 0 and 1".to_owned()),
        _ => Err("only one of next, every and chance can be given".to_owned()),
    }
}

fn latency(written: Option<&Latency>) -> Result<(Duration, Duration), String> {
    let (least, most) = match written {
        None => return Ok((Duration::ZERO, Duration::ZERO)),
        Some(Latency::Fixed(time)) => (duration(time)?, duration(time)?),
        Some(Latency::Between([least, most])) => (duration(least)?, duration(most)?),
    };
    if least > most || most > LATENCY_MAX {
        return Err(
            "latency must be at most 10m, and a range must start with its lower bound".to_owned(),
        );
    }
    Ok((least, most))
}

fn end(written: &Written) -> Result<Option<End>, String> {
    match (&written.error, written.cut, &written.message) {
        (None, None, None) => Ok(None),
        (None, Some(cut), None) => Ok(Some(End::Cut(cut))),
        (Some(name), None, message) => {
            let exception = KmsException::named(input::trim(name));
            let exception = exception.ok_or_else(|| format!("KMS has no exception {name:?}"))?;
            Ok(Some(End::Error(exception, message.clone())))
        }
        (None, _, Some(_)) => Err("message requires error".to_owned()),
        (Some(_), Some(_), _) => Err("only one of error and cut can be given".to_owned()),
    }
}

/// Returns AWS's message for this exception, if it is known. Some messages name the key.
fn aws_text(exception: KmsException, call: &FaultSubject<'_>) -> Option<String> {
    let about_key = |text: fn(&str) -> String| call.keys.first().map(|key| text(&key.arn()));
    match exception {
        KmsException::Throttling => Some(text::THROTTLED.to_owned()),
        KmsException::DependencyTimeout => Some(text::DEPENDENCY_TIMEOUT.to_owned()),
        KmsException::KeyUnavailable => Some(text::KEY_NOT_AVAILABLE.to_owned()),
        KmsException::KmsInternal => Some(text::KMS_INTERNAL.to_owned()),
        KmsException::KmsInvalidState => about_key(text::key_unavailable),
        KmsException::Disabled => about_key(text::key_disabled),
        _ => None,
    }
}
