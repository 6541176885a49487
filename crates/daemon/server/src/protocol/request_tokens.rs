//! Rejects a change that repeats the request token of an earlier change. A browser resends a POST
//! when a reused connection closes before the response, and the console cannot prevent that.
//!
//! Changes run on the leader, so the tokens in the leader's memory cover the requests to all nodes.

use std::collections::{HashSet, VecDeque};
use std::future::ready;
use std::sync::{Mutex, PoisonError};

use http::HeaderMap;
use strongroom_aws::error::{KmsException, QueryException};
use strongroom_core::call::Call;
use strongroom_core::failure::refuse_with;
use strongroom_core::operation::AuditClass;
use strongroom_core::request::{Run, Running};
use strongroom_crypto::digest::sha256;

const HEADER: &str = "x-strongroom-request-token";
/// The number of tokens that are remembered. It is enough, because a resent request follows the
/// original within milliseconds.
const TOKENS_MAX: usize = 4096;

/// The digests of the latest tokens. Each digest covers a token and its caller's ARN.
#[derive(Default)]
struct Recent {
    all: HashSet<[u8; 32]>,
    oldest_first: VecDeque<[u8; 32]>,
}

impl Recent {
    /// Returns whether `digest` is new.
    fn insert(&mut self, digest: [u8; 32]) -> bool {
        if !self.all.insert(digest) {
            return false;
        }
        self.oldest_first.push_back(digest);
        if self.oldest_first.len() > TOKENS_MAX
            && let Some(oldest) = self.oldest_first.pop_front()
        {
            self.all.remove(&oldest);
        }
        true
    }
}

/// Remembers the token of a change. Returns the rejection to run in place of the operation, if the
/// token is empty or its caller has sent it before.
pub(super) fn check(call: &Call<'_>, headers: &HeaderMap) -> Option<Run> {
    if call.op.audit != AuditClass::Mutation {
        return None;
    }
    let token = headers.get(HEADER)?;
    if token.is_empty() {
        return Some(reject_empty);
    }
    let digest = sha256(&[call.caller.arn.as_bytes(), b"\n", token.as_bytes()]);
    let recent = call.core.extensions.get::<Mutex<Recent>>();
    let mut recent = recent.lock().unwrap_or_else(PoisonError::into_inner);
    match recent.insert(digest) {
        true => None,
        false => Some(reject_repeated),
    }
}

fn reject_empty<'r>(_: &'r Call<'r>) -> Running<'r> {
    let text = format!("The header {HEADER} is empty. Send a unique value, or omit it.");
    Box::pin(ready(Err(refuse_with(QueryException::Validation, text))))
}

fn reject_repeated<'r>(_: &'r Call<'r>) -> Running<'r> {
    let text = "An earlier request had the same request token. Check its result before you retry.";
    Box::pin(ready(Err(refuse_with(
        KmsException::DuplicateRequest,
        text,
    ))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_latest_tokens_are_remembered() {
        let digest = |number: usize| sha256(&[&number.to_be_bytes()]);
        let mut recent = Recent::default();
        assert!((0..=TOKENS_MAX).all(|number| recent.insert(digest(number))));
        assert!(!recent.insert(digest(1)));
        assert!(recent.insert(digest(0)));
        assert_eq!(recent.all.len(), TOKENS_MAX);
    }
}
