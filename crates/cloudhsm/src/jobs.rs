//! Work that is queued for worker threads, and the choice of thread for a command.

use std::sync::Arc;

use strongroom_base::Secret;
use strongroom_hsm::serve::queue::Bytes;
use strongroom_hsm_api::application::{self as api, Command};
use strongroom_hsm_api::attribute::{self as cka, key_type};
use strongroom_hsm_api::frame::RequestFrame;
use strongroom_hsm_api::mechanism::{self as ckm, Family};
use strongroom_hsm_api::wire::{self, Reader};

use crate::attempts::Attempt;
use crate::connection::Guest;
use crate::users::{User, Verifier};

/// What waits for a thread that has the time.
pub(crate) enum Job {
    /// A command of an application.
    Command {
        /// Who asked.
        guest: Arc<Guest>,
        /// The whole frame.
        frame: Secret<Vec<u8>>,
    },
    /// A command that runs again after a conflict.
    Retry(Ask),
    /// A password to compare, and the user as stored when the attempt was counted.
    Attempt(Attempt, Arc<User>),
}

impl Bytes for Job {
    fn bytes(&self) -> usize {
        match self {
            Self::Command { frame, .. } => frame.expose().len(),
            Self::Retry(ask) => ask.bytes(),
            Self::Attempt(..) => 0,
        }
    }
}

/// Which thread has the time for a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pace {
    /// Any.
    Now,
    /// One of the pool: for operations with RSA private keys, and signatures of ML-DSA.
    Milliseconds,
    /// The slow worker: for Argon2, and for making and testing RSA keys.
    Long,
}

impl Pace {
    /// Decided by the command alone. One that is malformed is refused at once.
    pub(crate) fn of(request: &RequestFrame<'_>) -> Self {
        let mut reader = Reader::new(request.body);
        match request.command {
            api::Activate::NUMBER | api::CreateUser::NUMBER | api::ChangePassword::NUMBER => {
                Self::Long
            }
            api::GenerateKeyPair::NUMBER => match family(&mut reader) {
                Some(Family::RsaKeyPair) => Self::Long,
                _ => Self::Now,
            },
            api::CreateObject::NUMBER => {
                let command = wire::decode::<api::CreateObject<'_>>(request.body);
                command.map_or(Self::Now, |command| Self::of_import(command.template))
            }
            api::UnwrapKey::NUMBER => {
                let command = wire::decode::<api::UnwrapKey<'_>>(request.body);
                command.map_or(Self::Now, |command| {
                    match (
                        Self::of_import(command.template),
                        ckm::find(command.mechanism),
                    ) {
                        (Self::Now, Some(mechanism)) => Self::of_private_key(mechanism.family),
                        (pace, _) => pace,
                    }
                })
            }
            api::Sign::NUMBER | api::Decrypt::NUMBER => {
                family(&mut reader).map_or(Self::Now, Self::of_private_key)
            }
            _ => Self::Now,
        }
    }

    /// The factors of a foreign RSA key are tested for primality.
    fn of_import(template: cka::Attributes<'_>) -> Self {
        let is_private = template.number(cka::CLASS) == Some(cka::class::PRIVATE_KEY);
        match template.number(cka::KEY_TYPE) {
            Some(key_type::RSA) if is_private => Self::Long,
            _ => Self::Now,
        }
    }

    fn of_private_key(family: Family) -> Self {
        match family {
            Family::RsaPkcs
            | Family::RsaRaw
            | Family::RsaPss
            | Family::RsaOaep
            | Family::RsaAesWrap
            | Family::MlDsa
            | Family::HashMlDsa => Self::Milliseconds,
            _ => Self::Now,
        }
    }
}

/// The family of the mechanism with which a body begins.
fn family(body: &mut Reader<'_>) -> Option<Family> {
    let number = body.field().ok()?;
    ckm::find(number).map(|mechanism| mechanism.family)
}

/// A command whose answer waits until something is stored.
pub(crate) struct Ask {
    pub(crate) guest: Arc<Guest>,
    pub(crate) frame: Arc<Secret<Vec<u8>>>,
    pub(crate) id: u64,
    pub(crate) tries: u16,
    /// The hash of the command's new password, kept for retries.
    pub(crate) verifier: Option<Verifier>,
    /// Session objects that are removed again unless the commit succeeds.
    pub(crate) provisional: Vec<u64>,
}

impl Ask {
    /// The length of the command's frame.
    pub(crate) fn bytes(&self) -> usize {
        self.frame.expose().len()
    }
}
