//! What others must approve: M of N people sign a token, and the application that asked for it may do one thing once. Tokens live
//! in the memory of one HSM, and end with the login that they belong to.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use strongroom_base::{Instant, Random, UnixMillis};
use strongroom_crypto::digest::sha256;
use strongroom_hsm_api::application::{Service, TOKEN_LENGTH};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::wire::Field;

use crate::policies::Seconds;

/// The most tokens that an application has: a ceremony may be about many keys.
const TOKENS_MAX: usize = 64;
/// The bytes of a user's name in a token.
const NAME_LENGTH: usize = 32;
/// The format of tokens about keys, and of those about the cluster.
const ABOUT_KEY: u16 = 2;
const ABOUT_CLUSTER: u16 = 1;

/// Something that others approve.
pub(crate) struct Token {
    data: [u8; TOKEN_LENGTH],
    /// What is signed: the SHA-256 of the data, or random bytes.
    pub(crate) digest: [u8; 32],
    pub(crate) service: Service,
    /// 0 if it is about none.
    pub(crate) key: u64,
    /// When it was made, or approved for the first time.
    since: Instant,
    /// For how many seconds it is good from then on.
    seconds: u16,
    /// The numbers of those who did.
    pub(crate) approvers: Vec<u32>,
    /// The approvals that the latest command asked of it, which can exceed its service's value.
    pub(crate) demanded: u8,
}

impl Token {
    /// For how many seconds it is good; nothing once it is not.
    pub(crate) fn seconds_left(&self, now: Instant) -> Option<u16> {
        let age = u16::try_from(now.since(self.since).as_secs()).unwrap_or(u16::MAX);
        self.seconds.checked_sub(age).filter(|left| *left > 0)
    }

    fn is_about(&self, service: Service, key: u64) -> bool {
        (self.service, self.key) == (service, key)
    }
}

/// What is to be signed, and by whose name.
pub(crate) struct Subject<'n> {
    pub(crate) service: Service,
    pub(crate) key: u64,
    pub(crate) user: &'n str,
}

/// The tokens of an application.
#[derive(Default)]
pub(crate) struct Tokens(Mutex<Vec<Token>>);

impl Tokens {
    /// Makes a token. One about users, numbers or trust anchors takes the place of an older one.
    ///
    /// # Errors
    /// [`ErrorCode::TokenResourceExceeded`] when there are too many.
    pub(crate) fn make(
        &self,
        subject: &Subject<'_>,
        random: &dyn Random,
        (now, time): (Instant, UnixMillis),
        seconds: Seconds,
    ) -> Result<[u8; TOKEN_LENGTH], ErrorCode> {
        let Subject { service, key, user } = *subject;
        if user.is_empty() {
            return Err(ErrorCode::UserNotLoggedIn);
        }
        let data = encode(subject, random, time)?;
        self.keep(Token {
            data,
            digest: sha256(&[&data]),
            service,
            key,
            since: now,
            seconds: seconds.generated,
            approvers: Vec::new(),
            demanded: 0,
        })?;
        Ok(data)
    }

    /// Remembers random bytes, for a user to sign in place of a token of [`Service::Registration`].
    ///
    /// # Errors
    /// As of [`Tokens::make`].
    pub(crate) fn challenge(
        &self,
        digest: [u8; 32],
        now: Instant,
        seconds: Seconds,
    ) -> Result<(), ErrorCode> {
        self.keep(Token {
            data: [0; TOKEN_LENGTH],
            digest,
            service: Service::Registration,
            key: 0,
            since: now,
            seconds: seconds.generated,
            approvers: Vec::new(),
            demanded: 0,
        })
    }

    fn keep(&self, token: Token) -> Result<(), ErrorCode> {
        let (service, key, now) = (token.service, token.key, token.since);
        let mut tokens = self.all();
        tokens.retain(|token| {
            token.seconds_left(now).is_some() && (key != 0 || !token.is_about(service, key))
        });
        if tokens.len() >= TOKENS_MAX {
            return Err(ErrorCode::TokenResourceExceeded);
        }
        tokens.push(token);
        Ok(())
    }

    /// Notes who approved a token, after `verify` has said so for its digest, service and key.
    ///
    /// # Errors
    /// [`ErrorCode::ApprovalInvalid`] without such a token, and those of `verify`.
    pub(crate) fn approve(
        &self,
        data: &[u8],
        now: Instant,
        seconds: Seconds,
        verify: impl FnOnce(&Token) -> Result<Vec<u32>, ErrorCode>,
    ) -> Result<(), ErrorCode> {
        let mut tokens = self.all();
        let token = tokens
            .iter_mut()
            .find(|token| token.data == data && token.seconds_left(now).is_some());
        let token = token.ok_or(ErrorCode::ApprovalInvalid)?;
        let approvers = verify(token)?;
        if token.approvers.is_empty() {
            (token.since, token.seconds) = (now, seconds.approved);
        }
        token.approvers.extend(approvers);
        token.approvers.sort_unstable();
        token.approvers.dedup();
        Ok(())
    }

    /// Takes a token that enough people approved.
    ///
    /// # Errors
    /// [`ErrorCode::QuorumRequired`] without any approval, [`ErrorCode::QuorumNotMet`] with too few. The token stays.
    pub(crate) fn take(
        &self,
        (service, key): (Service, u64),
        needed: u8,
        now: Instant,
        still_approves: impl Fn(u32) -> bool,
    ) -> Result<Token, ErrorCode> {
        let mut tokens = self.all();
        tokens.retain(|token| token.seconds_left(now).is_some());
        for token in tokens
            .iter_mut()
            .filter(|token| token.is_about(service, key))
        {
            token.demanded = needed;
        }
        let approvals = |token: &Token| {
            let approvers = token.approvers.iter();
            approvers.filter(|user| still_approves(**user)).count()
        };
        let about = || tokens.iter().filter(|token| token.is_about(service, key));
        let most = about().map(approvals).max().unwrap_or(0);
        if most == 0 {
            return Err(ErrorCode::QuorumRequired);
        }
        let is_enough = |token: &Token| approvals(token) >= usize::from(needed);
        let found = tokens
            .iter()
            .position(|token| token.is_about(service, key) && is_enough(token));
        let found = found.ok_or(ErrorCode::QuorumNotMet)?;
        Ok(tokens.swap_remove(found))
    }

    /// Takes what the user was asked to sign to show that a key is its own.
    pub(crate) fn take_registration(&self, now: Instant) -> Option<Token> {
        let mut tokens = self.all();
        let found = tokens.iter().position(|token| {
            token.service == Service::Registration && token.seconds_left(now).is_some()
        });
        found.map(|found| tokens.swap_remove(found))
    }

    /// Forgets all.
    pub(crate) fn clear(&self) {
        self.all().clear();
    }

    /// All of them.
    pub(crate) fn all(&self) -> MutexGuard<'_, Vec<Token>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The tokens that a command has used up: it returns them when it is refused or runs again.
#[derive(Clone, Default)]
pub(crate) struct Spent(Arc<Mutex<Vec<Token>>>);

impl Spent {
    /// Whether the command has an approval already.
    pub(crate) fn has(&self, service: Service, key: u64) -> bool {
        self.all().iter().any(|token| token.is_about(service, key))
    }

    /// What was signed to register a key.
    pub(crate) fn registration(&self) -> Option<[u8; 32]> {
        let spent = self.all();
        let found = spent
            .iter()
            .find(|token| token.service == Service::Registration);
        found.map(|token| token.digest)
    }

    /// Whether the command has used no token.
    pub(crate) fn is_empty(&self) -> bool {
        self.all().is_empty()
    }

    pub(crate) fn push(&self, token: Token) {
        self.all().push(token);
    }

    /// Nothing happened: the tokens are good again.
    pub(crate) fn give_back(&self, tokens: &Tokens) {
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
    let mut drawn = [0; 20];
    random.fill(&mut drawn);
    let mut name = subject.user.as_bytes().to_vec();
    name.resize(NAME_LENGTH, 0);
    let format = match subject.key {
        0 => ABOUT_CLUSTER,
        _ => ABOUT_KEY,
    };
    let mut out = Vec::with_capacity(TOKEN_LENGTH);
    format.write(&mut out);
    u16::from(subject.service.number()).write(&mut out);
    // Number and nonce: together they are never the same.
    let (number, nonce) = drawn.split_at(4);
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
