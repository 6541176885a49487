//! Logs a new connection in, with a ticket if possible and otherwise with the password.

use std::fmt;
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_base::Secret;
use strongroom_core::storage::records::SecretText;
use strongroom_key_protocol::application::{self as api, Role};
use strongroom_key_protocol::error::ErrorCode;

use super::link::{Link, LinkError};
use crate::queries::ResourceName;

/// The server leaves a user's last attempt unused.
pub const ATTEMPTS_MAX: u8 = api::ATTEMPTS_MAX - 1;

/// A password check in progress counts as a failed attempt, so a login waits for those of other
/// nodes to end. The wait is shorter than the two seconds of a request to the XKS proxy.
const BUSY_RETRIES_MAX: u32 = 6;
const BUSY_RETRY_DELAY: Duration = Duration::from_millis(250);

/// A crypto user, and the rules for logging in as that user.
#[derive(Clone, Encode, Decode)]
pub struct Credentials {
    #[n(0)]
    pub cluster: ResourceName,
    #[n(1)]
    pub name: String,
    #[n(2)]
    pub password: SecretText,
    /// The password is not sent once the user has this many failed attempts.
    #[n(3)]
    pub attempts_max: u8,
    /// Whether nobody else knows the password. After a reset it is then certain to be wrong.
    #[n(4)]
    pub is_password_generated: bool,
    /// Other nodes forget that a password was rejected when this number changes.
    #[n(5)]
    pub epoch: u64,
    /// The source of its uses of keys in the audit log. A node of release 0.7.0 sends none.
    #[n(6)]
    pub source: Option<String>,
}

/// The reason that a command of a crypto user failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub enum UserError {
    #[n(0)]
    ClusterNotFound,
    /// No HSM replied. A command that changes state may have taken effect.
    #[n(1)]
    Unavailable,
    #[n(2)]
    UserNotFound,
    /// The password was rejected, or the user requires MFA.
    #[n(3)]
    WrongPassword,
    /// The user is locked out, or has only one attempt left.
    #[n(4)]
    LockedOut,
    /// The HSM refused the command itself.
    #[n(5)]
    Refused(#[cbor(n(0), with = "status")] ErrorCode),
}

impl fmt::Display for UserError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ClusterNotFound => out.write_str("the cluster does not exist"),
            Self::Unavailable => {
                out.write_str("no HSM of the cluster responded, or it enforces mutual TLS")
            }
            Self::UserNotFound => out.write_str("the crypto user does not exist"),
            Self::WrongPassword => out.write_str("the password of the crypto user was rejected"),
            Self::LockedOut => out.write_str("the crypto user has too many failed logins"),
            Self::Refused(code) => {
                write!(
                    out,
                    "the HSM refused with PKCS#11 error {:#x}",
                    code.number()
                )
            }
        }
    }
}

impl From<LinkError> for UserError {
    fn from(error: LinkError) -> Self {
        match error {
            LinkError::Lost => Self::Unavailable,
            LinkError::Refused(ErrorCode::PinLocked) => Self::LockedOut,
            LinkError::Refused(code) => Self::Refused(code),
        }
    }
}

/// Logs `link` in, and returns the ticket for the next connection.
pub(super) async fn log_in(
    link: &Link,
    credentials: &Credentials,
    ticket: &[u8],
) -> Result<Secret<Vec<u8>>, UserError> {
    let version = api::VERSION;
    let greeting = link.call(&api::Greet { version, ticket }).await?;
    let attempts_max = credentials.attempts_max;
    link.call(&api::GuardLogin { attempts_max }).await?;
    if !greeting.state.role.0.is_empty() {
        return Ok(greeting.state.ticket);
    }
    for _ in 0..BUSY_RETRIES_MAX {
        match send_password(link, credentials).await {
            Err(UserError::LockedOut) => tokio::time::sleep(BUSY_RETRY_DELAY).await,
            result => return result,
        }
    }
    Err(UserError::LockedOut)
}

async fn send_password(
    link: &Link,
    credentials: &Credentials,
) -> Result<Secret<Vec<u8>>, UserError> {
    let name = credentials.name.as_bytes();
    // The HSM enforces the limit too, but audits each login that it refuses.
    let query = api::GetTokenState {
        user: name,
        admin: &[],
    };
    match link.call(&query).await?.user_attempts {
        ATTEMPTS_MAX.. => return Err(UserError::LockedOut),
        attempts if attempts >= credentials.attempts_max => return Err(UserError::WrongPassword),
        _ => {}
    }
    if !user_exists(link, &credentials.name).await? {
        return Err(UserError::UserNotFound);
    }
    let login = api::Login {
        role: Role::CryptoUser,
        name,
        password: credentials.password.expose().as_bytes(),
    };
    match link.call(&login).await {
        Ok(status) if status.challenge.is_empty() => Ok(status.ticket),
        Ok(_)
        | Err(LinkError::Refused(
            ErrorCode::PinIncorrect | ErrorCode::PinInvalid | ErrorCode::PinLengthRange,
        )) => Err(UserError::WrongPassword),
        Err(LinkError::Refused(ErrorCode::PinLocked)) => Err(UserError::LockedOut),
        Err(_) => Err(UserError::Unavailable),
    }
}

async fn user_exists(link: &Link, name: &str) -> Result<bool, UserError> {
    let is_it =
        |user: &api::User| user.role == Role::CryptoUser && user.name.eq_ignore_ascii_case(name);
    let mut after = 0;
    loop {
        let page = link.call(&api::ListUsers { after }).await?;
        match page.users.0.last() {
            _ if page.users.0.iter().any(is_it) => return Ok(true),
            Some(last) if page.has_more => after = last.id,
            _ => return Ok(false),
        }
    }
}

/// The CBOR form of an error code: its number.
mod status {
    use minicbor::encode::{Error, Write};
    use minicbor::{Decoder, Encoder};
    use strongroom_key_protocol::error::ErrorCode;

    use crate::crypto_user::link::error_code;

    pub(super) fn encode<C, W: Write>(
        code: &ErrorCode,
        encoder: &mut Encoder<W>,
        _: &mut C,
    ) -> Result<(), Error<W::Error>> {
        encoder.u16(code.number())?.ok()
    }

    pub(super) fn decode<C>(
        decoder: &mut Decoder<'_>,
        _: &mut C,
    ) -> Result<ErrorCode, minicbor::decode::Error> {
        decoder.u16().map(error_code)
    }
}
