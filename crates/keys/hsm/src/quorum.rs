//! Quorum tokens (M of N). Once enough users have signed a token, the application that requested it
//! may run one command. Tokens live in the memory of one HSM and end with their login.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use strongroom_base::{Instant, Random, UnixMillis};
use strongroom_crypto::digest::sha256;
use strongroom_key_protocol::application::{Service, TOKEN_LENGTH};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::Field;

use crate::policies::Lifetimes;

/// The maximum number of tokens per application. A ceremony may involve many keys.
const TOKENS_MAX: usize = 64;
/// The size of the user name field in a token.
const NAME_LENGTH: usize = 32;
/// The format numbers of key tokens and cluster tokens.
const KEY_FORMAT: u16 = 2;
const CLUSTER_FORMAT: u16 = 1;

/// A request for approval.
pub(crate) struct Token {
    data: [u8; TOKEN_LENGTH],
    /// The value that users sign: the SHA-256 of the data, or a random challenge.
    pub(crate) digest: [u8; 32],
    pub(crate) service: Service,
    /// The handle of the key, or 0 for a cluster token.
    pub(crate) key: u64,
    /// The time of creation, or of the first approval.
    since: Instant,
    /// The lifetime, counted from `since`.
    seconds: u16,
    /// The ids of the users who have approved.
    pub(crate) approvers: Vec<u32>,
    /// The approvals that the latest command required, which can exceed the service's quorum.
    pub(crate) required: u8,
}

impl Token {
    /// Returns the remaining lifetime, or `None` if the token has expired.
    pub(crate) fn seconds_left(&self, now: Instant) -> Option<u16> {
        let age = u16::try_from(now.since(self.since).as_secs()).unwrap_or(u16::MAX);
        self.seconds.checked_sub(age).filter(|left| *left > 0)
    }

    fn covers(&self, service: Service, key: u64) -> bool {
        (self.service, self.key) == (service, key)
    }
}

/// The service and key that a token covers, and the user who requests it.
pub(crate) struct Subject<'n> {
    pub(crate) service: Service,
    pub(crate) key: u64,
    pub(crate) user: &'n str,
}

/// The tokens of an application.
#[derive(Default)]
pub(crate) struct Tokens(Mutex<Vec<Token>>);

impl Tokens {
    /// Generates a token. A cluster token replaces an earlier one for the same service.
    ///
    /// # Errors
    /// [`ErrorCode::TokenResourceExceeded`] if the application has too many.
    pub(crate) fn generate(
        &self,
        subject: &Subject<'_>,
        random: &dyn Random,
        (now, time): (Instant, UnixMillis),
        lifetimes: Lifetimes,
    ) -> Result<[u8; TOKEN_LENGTH], ErrorCode> {
        let Subject { service, key, user } = *subject;
        if user.is_empty() {
            return Err(ErrorCode::UserNotLoggedIn);
        }
        let data = encode(subject, random, time)?;
        self.insert(Token {
            data,
            digest: sha256(&[&data]),
            service,
            key,
            since: now,
            seconds: lifetimes.generated,
            approvers: Vec::new(),
            required: 0,
        })?;
        Ok(data)
    }

    /// Records a random challenge, which a user signs instead of a [`Service::Registration`] token.
    ///
    /// # Errors
    /// The same as [`Tokens::generate`].
    pub(crate) fn challenge(
        &self,
        digest: [u8; 32],
        now: Instant,
        lifetimes: Lifetimes,
    ) -> Result<(), ErrorCode> {
        self.insert(Token {
            data: [0; TOKEN_LENGTH],
            digest,
            service: Service::Registration,
            key: 0,
            since: now,
            seconds: lifetimes.generated,
            approvers: Vec::new(),
            required: 0,
        })
    }

    fn insert(&self, token: Token) -> Result<(), ErrorCode> {
        let (service, key, now) = (token.service, token.key, token.since);
        let mut tokens = self.all();
        tokens.retain(|token| {
            token.seconds_left(now).is_some() && (key != 0 || !token.covers(service, key))
        });
        if tokens.len() >= TOKENS_MAX {
            return Err(ErrorCode::TokenResourceExceeded);
        }
        tokens.push(token);
        Ok(())
    }

    /// Adds the approvers that `verify` returns to the token with this `data`.
    ///
    /// # Errors
    /// [`ErrorCode::ApprovalInvalid`] if there is no such token, and the errors of `verify`.
    pub(crate) fn approve(
        &self,
        data: &[u8],
        now: Instant,
        lifetimes: Lifetimes,
        verify: impl FnOnce(&Token) -> Result<Vec<u32>, ErrorCode>,
    ) -> Result<(), ErrorCode> {
        let mut tokens = self.all();
        let token = tokens
            .iter_mut()
            .find(|token| token.data == data && token.seconds_left(now).is_some());
        let token = token.ok_or(ErrorCode::ApprovalInvalid)?;
        let approvers = verify(token)?;
        if token.approvers.is_empty() {
            (token.since, token.seconds) = (now, lifetimes.approved);
        }
        token.approvers.extend(approvers);
        token.approvers.sort_unstable();
        token.approvers.dedup();
        Ok(())
    }

    /// Removes and returns a token whose approvers have `needed` votes.
    ///
    /// # Errors
    /// [`ErrorCode::QuorumRequired`] without any approval, and [`ErrorCode::QuorumNotMet`] with too
    /// few. The token is kept.
    pub(crate) fn take(
        &self,
        (service, key): (Service, u64),
        needed: u8,
        now: Instant,
        count_votes: impl Fn(&[u32]) -> usize,
    ) -> Result<Token, ErrorCode> {
        let mut tokens = self.all();
        tokens.retain(|token| token.seconds_left(now).is_some());
        for token in tokens.iter_mut().filter(|token| token.covers(service, key)) {
            token.required = needed;
        }
        let approvals = |token: &Token| count_votes(&token.approvers);
        let matching = || tokens.iter().filter(|token| token.covers(service, key));
        let most = matching().map(approvals).max().unwrap_or(0);
        if most == 0 {
            return Err(ErrorCode::QuorumRequired);
        }
        let is_enough = |token: &Token| approvals(token) >= usize::from(needed);
        let found = tokens
            .iter()
            .position(|token| token.covers(service, key) && is_enough(token));
        let found = found.ok_or(ErrorCode::QuorumNotMet)?;
        Ok(tokens.swap_remove(found))
    }

    /// Removes and returns the token that a user signs to prove possession of a new MFA key.
    pub(crate) fn take_registration(&self, now: Instant) -> Option<Token> {
        let mut tokens = self.all();
        let found = tokens.iter().position(|token| {
            token.service == Service::Registration && token.seconds_left(now).is_some()
        });
        found.map(|found| tokens.swap_remove(found))
    }

    pub(crate) fn clear(&self) {
        self.all().clear();
    }

    pub(crate) fn all(&self) -> MutexGuard<'_, Vec<Token>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The tokens that a command has consumed. They are refunded if it fails or is retried.
#[derive(Clone, Default)]
pub(crate) struct ConsumedTokens(Arc<Mutex<Vec<Token>>>);

impl ConsumedTokens {
    /// Whether the command has already consumed a token for this service and key.
    pub(crate) fn has(&self, service: Service, key: u64) -> bool {
        self.all().iter().any(|token| token.covers(service, key))
    }

    /// Returns the digest of the consumed registration token.
    pub(crate) fn registration(&self) -> Option<[u8; 32]> {
        let consumed = self.all();
        let found = consumed
            .iter()
            .find(|token| token.service == Service::Registration);
        found.map(|token| token.digest)
    }

    /// Whether the command has consumed no token.
    pub(crate) fn is_empty(&self) -> bool {
        self.all().is_empty()
    }

    pub(crate) fn push(&self, token: Token) {
        self.all().push(token);
    }

    /// Drops the tokens, so that they are not refunded.
    pub(crate) fn forfeit(&self) {
        self.all().clear();
    }

    /// Returns the tokens to the application after a command that had no effect.
    pub(crate) fn refund(&self, tokens: &Tokens) {
        tokens.all().append(&mut self.all());
    }

    fn all(&self) -> MutexGuard<'_, Vec<Token>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn encode(
    subject: &Subject<'_>,
    random: &dyn Random,
    time: UnixMillis,
) -> Result<[u8; TOKEN_LENGTH], ErrorCode> {
    let mut random_bytes = [0; 20];
    random.fill(&mut random_bytes);
    let mut name = subject.user.as_bytes().to_vec();
    name.resize(NAME_LENGTH, 0);
    let format = match subject.key {
        0 => CLUSTER_FORMAT,
        _ => KEY_FORMAT,
    };
    let mut out = Vec::with_capacity(TOKEN_LENGTH);
    format.write(&mut out);
    u16::from(subject.service.number()).write(&mut out);
    // The number and nonce together make the token unique.
    let (number, nonce) = random_bytes.split_at(4);
    out.extend_from_slice(number);
    subject.key.write(&mut out);
    out.extend_from_slice(nonce);
    out.extend_from_slice(&name);
    u64::try_from(time.seconds()).unwrap_or(0).write(&mut out);
    0_u64.write(&mut out);
    out.try_into().map_err(|_| ErrorCode::GeneralError)
}

#[cfg(test)]
mod tests;
