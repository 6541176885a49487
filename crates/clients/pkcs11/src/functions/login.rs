//! Login and PIN management (§5.5, §5.6.8). A PIN has the form `name:password`. A PIN without a
//! colon is the password of `user`, or of `admin` for the security officer.

use cryptoki_sys::{
    CK_USER_TYPE, CKR_ARGUMENTS_BAD, CKR_FUNCTION_NOT_SUPPORTED, CKR_PIN_INCORRECT,
    CKR_PIN_INVALID, CKR_PIN_LEN_RANGE, CKR_PIN_LOCKED, CKR_SESSION_EXISTS,
    CKR_SESSION_READ_ONLY_EXISTS, CKR_USER_ALREADY_LOGGED_IN, CKR_USER_ANOTHER_ALREADY_LOGGED_IN,
    CKR_USER_NOT_LOGGED_IN, CKR_USER_TYPE_INVALID, CKU_CONTEXT_SPECIFIC, CKU_SO, CKU_USER,
};
use strongroom_key_protocol::application::{self as api, Role, USER_NAME_LENGTH_MAX};
use strongroom_key_protocol::error::ErrorCode;

use crate::error::{Result, Rv};
use crate::functions::context_login;
use crate::library::Library;
use crate::session::Session;
use crate::slot::Slot;
use crate::slot::login_state::default_name;
use crate::sync::lock;

/// The parts of a PIN.
struct Credentials<'p> {
    role: Role,
    name: &'p str,
    password: &'p [u8],
}

impl<'p> Credentials<'p> {
    fn with_default_name(role: Role, pin: &'p [u8]) -> Result<Self> {
        Self::parse(role, pin, default_name(role))
    }

    /// Splits `pin` at its first colon. Without one, it is the password of `name`.
    fn parse(role: Role, pin: &'p [u8], name: &'p str) -> Result<Self> {
        let colon = pin.iter().position(|byte| *byte == b':');
        let parts = colon.and_then(|colon| pin.split_at_checked(colon));
        let Some((name, [_, password @ ..])) = parts else {
            return Ok(Self {
                role,
                name,
                password: pin,
            });
        };
        Ok(Self {
            role,
            name: std::str::from_utf8(name).map_err(|_| Rv::from(ErrorCode::PinIncorrect))?,
            password,
        })
    }
}

/// Implements C_Login, and C_LoginUser if `name` is given.
///
/// # Errors
/// `CKR_USER_TYPE_INVALID`, `CKR_USER_ALREADY_LOGGED_IN`, `CKR_USER_ANOTHER_ALREADY_LOGGED_IN`,
/// `CKR_PIN_INCORRECT`, `CKR_PIN_LOCKED`, or `CKR_SESSION_READ_ONLY_EXISTS` for the security
/// officer while a read-only session is open.
pub(crate) fn log_in(
    library: &Library,
    session: &Session,
    user_type: CK_USER_TYPE,
    pin: &[u8],
    name: Option<&[u8]>,
) -> Result<()> {
    let role = match user_type {
        CKU_SO => Role::Admin,
        CKU_USER => Role::CryptoUser,
        CKU_CONTEXT_SPECIFIC => return log_in_context_specific(session, pin, name),
        _ => return Err(Rv(CKR_USER_TYPE_INVALID)),
    };
    let slot = &session.slot;
    // Clears a login that the HSM has ended.
    slot.current_role();
    let mut login = lock(&slot.login);
    match login.role {
        Some(active) if active == role => return Err(Rv(CKR_USER_ALREADY_LOGGED_IN)),
        Some(_) => return Err(Rv(CKR_USER_ANOTHER_ALREADY_LOGGED_IN)),
        None => {}
    }
    if slot.kms().is_some() {
        // The caller's credentials decide. Programs that insist on a PIN may send any.
        login.role = Some(role).filter(|role| *role == Role::CryptoUser);
        return login.role.map(drop).ok_or(Rv(CKR_USER_TYPE_INVALID));
    }
    let (sessions, read_write) = library.session_counts(slot);
    if role == Role::Admin && sessions != read_write {
        return Err(Rv(CKR_SESSION_READ_ONLY_EXISTS));
    }
    let credentials = match name {
        None => Credentials::with_default_name(role, pin)?,
        Some(name) => Credentials {
            role,
            name: std::str::from_utf8(name).map_err(|_| Rv(CKR_ARGUMENTS_BAD))?,
            password: pin,
        },
    };
    if credentials.name.len() > USER_NAME_LENGTH_MAX {
        return Err(Rv(CKR_PIN_INCORRECT));
    }
    login.set_name(role, credentials.name);
    let logged_in = slot
        .hsm()?
        .log_in(credentials.role, credentials.name, credentials.password);
    logged_in.map_err(|error| login_error(error.into()))?;
    login.role = Some(role);
    slot.cache.clear();
    Ok(())
}

/// Performs a context-specific login, which must name the logged-in user.
fn log_in_context_specific(session: &Session, pin: &[u8], name: Option<&[u8]>) -> Result<()> {
    let login = lock(&session.slot.login).clone();
    let logged_in = login.name(Role::CryptoUser);
    let parsed = Credentials::parse(Role::CryptoUser, pin, logged_in)?;
    let (name, password) = name.map_or((parsed.name.as_bytes(), parsed.password), |name| {
        (name, pin)
    });
    if !name.eq_ignore_ascii_case(logged_in.as_bytes()) {
        return Err(Rv(CKR_PIN_INCORRECT));
    }
    let result = context_login::log_in(session, password).map_err(login_error);
    // The standard logs a user out who becomes locked by a context-specific login.
    if result == Err(Rv(CKR_PIN_LOCKED)) {
        let _logged_out = session.slot.log_out();
    }
    result
}

/// Reports a malformed PIN as incorrect: the standard reserves the other values for new PINs.
fn login_error(error: Rv) -> Rv {
    match error {
        Rv(CKR_PIN_INVALID | CKR_PIN_LEN_RANGE) => Rv(CKR_PIN_INCORRECT),
        other => other,
    }
}

/// Implements C_InitToken: deletes all objects and crypto users, and sets the token's label.
///
/// # Errors
/// `CKR_SESSION_EXISTS`, `CKR_PIN_INCORRECT`, `CKR_PIN_LOCKED`, or `CKR_FUNCTION_NOT_SUPPORTED`
/// unless the HSM belongs to a development server.
pub(crate) fn init_token(library: &Library, slot: &Slot, pin: &[u8], label: &[u8]) -> Result<()> {
    if library.session_counts(slot).0 > 0 {
        return Err(Rv(CKR_SESSION_EXISTS));
    }
    if !slot.greeting()?.is_for_development {
        return Err(Rv(CKR_FUNCTION_NOT_SUPPORTED));
    }
    let officer = Credentials::with_default_name(Role::Admin, pin)?;
    let hsm = slot.hsm()?;
    hsm.log_in(officer.role, officer.name, officer.password)?;
    let initialize = || {
        while slot.call(&api::ClearToken {})?.has_more {}
        let label = label.trim_ascii_end();
        slot.call(&api::SetTokenLabel { label })
    };
    let initialized = initialize();
    let _logged_out = hsm.log_out();
    slot.cache.clear();
    slot.invalidate_greeting();
    initialized
}

/// Implements C_InitPIN: sets a crypto user's PIN, and creates the user if necessary.
///
/// # Errors
/// `CKR_SESSION_READ_ONLY`, `CKR_PIN_INVALID`, `CKR_PIN_LEN_RANGE`, or `CKR_USER_NOT_LOGGED_IN`
/// unless the security officer is logged in.
pub(crate) fn init_pin(session: &Session, pin: &[u8]) -> Result<()> {
    session.check_write_access(true)?;
    if session.slot.current_role() != Some(Role::Admin) {
        return Err(Rv(CKR_USER_NOT_LOGGED_IN));
    }
    let new = Credentials::with_default_name(Role::CryptoUser, pin)?;
    let changed = session.slot.call(&api::ChangePassword {
        role: new.role,
        name: new.name.as_bytes(),
        current: &[],
        password: new.password,
    });
    // The HSM reports an unknown user as `ArgumentsBad`.
    if changed != Err(ErrorCode::ArgumentsBad.into()) {
        return changed;
    }
    session.slot.call(&api::CreateUser {
        role: new.role,
        name: new.name.as_bytes(),
        password: new.password,
    })
}

/// Implements C_SetPIN for the logged-in user or, without a login, for the crypto user that `old`
/// names.
///
/// # Errors
/// `CKR_SESSION_READ_ONLY`, `CKR_PIN_INCORRECT`, `CKR_PIN_LOCKED`, `CKR_PIN_INVALID` or
/// `CKR_PIN_LEN_RANGE`.
pub(crate) fn set_pin(
    library: &Library,
    session: &Session,
    old_pin: &[u8],
    new: &[u8],
) -> Result<()> {
    session.check_write_access(true)?;
    let login = session.slot.current_role();
    let role = login.unwrap_or(Role::CryptoUser);
    let logged_in = login.map(|role| lock(&session.slot.login).name(role).to_owned());
    let old = Credentials::parse(
        role,
        old_pin,
        logged_in.as_deref().unwrap_or(default_name(role)),
    )?;
    // The new PIN may repeat the user name or omit it. Any other text before a colon would be lost.
    let new = Credentials::parse(role, new, old.name).ok();
    let new = new.filter(|new| new.name.eq_ignore_ascii_case(old.name));
    let new = new.ok_or(Rv(CKR_PIN_INVALID))?;
    if login.is_none() {
        log_in(library, session, CKU_USER, old_pin, None)?;
    }
    let changed = session.slot.call(&api::ChangePassword {
        role,
        name: old.name.as_bytes(),
        current: old.password,
        password: new.password,
    });
    if login.is_none() {
        // End the temporary login. After a successful change, the HSM has already done so.
        let _logged_out = session.slot.log_out();
    } else if changed.is_ok() {
        // The change ended the login in the HSM, so log in again with the new password.
        let _logged_out = session.slot.log_out();
        let name = Some(old.name.as_bytes());
        let user_type = match role {
            Role::Admin => CKU_SO,
            Role::CryptoUser => CKU_USER,
        };
        log_in(library, session, user_type, new.password, name)?;
    }
    changed
}
