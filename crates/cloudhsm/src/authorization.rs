//! Who may do what with objects: one table, and one function that decides by it. It reads nothing but its arguments. Only it makes
//! an [`Allowed`], without which no key opens.

use strongroom_hsm_api::application::{Role, Service};
use strongroom_hsm_api::attribute::{self as cka, class};
use strongroom_hsm_api::error::ErrorCode;

use crate::objects::{Object, is_key};

/// Who asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Caller {
    /// An application that is not logged in.
    Nobody,
    /// One that is.
    User {
        /// The number of the user.
        id: u32,
        /// Its role.
        role: Role,
    },
}

/// Whoever asks, with what others approved.
pub(crate) trait Asker {
    /// Who it is.
    fn caller(&self) -> Caller;

    /// Uses up the approval of `needed` people.
    ///
    /// # Errors
    /// [`ErrorCode::QuorumRequired`] and [`ErrorCode::QuorumNotMet`] when there is none.
    fn use_approval(&self, service: Service, key: u64, needed: u8) -> Result<(), ErrorCode>;

    /// Consumes one context-specific login for `key`.
    ///
    /// # Errors
    /// [`ErrorCode::UserNotLoggedIn`] if there is none.
    fn use_reauthentication(&self, key: u64) -> Result<(), ErrorCode>;
}

/// What somebody wants of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Act {
    /// To know that it is there, and its attributes.
    See,
    /// To know its key material.
    Reveal,
    Encrypt,
    Decrypt,
    Sign,
    Verify,
    /// To wrap other keys with it.
    Wrap,
    /// To have it wrapped.
    BeWrapped,
    Unwrap,
    Derive,
    Encapsulate,
    Decapsulate,
    Copy,
    Change,
    /// To say who else uses it.
    Share,
    /// To have it in another cluster, too.
    Replicate,
    Destroy,
}

/// Who may, besides the owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Who {
    /// Those whom it is shared with; and everybody if it is a public key, which is no secret.
    Anyone,
    /// Those whom it is shared with.
    Sharer,
    /// Nobody.
    Owner,
}

/// A row: who may do something, the attribute that the object needs, what others approve if the key asks for it, and what is said
/// when there is no such object and when the attribute is missing.
struct Rule {
    act: Act,
    who: Who,
    needs: Option<u32>,
    approval: Option<Service>,
    unknown: ErrorCode,
    forbidden: ErrorCode,
}

const fn rule(
    act: Act,
    who: Who,
    needs: Option<u32>,
    approval: Option<Service>,
    unknown: ErrorCode,
    forbidden: ErrorCode,
) -> Rule {
    Rule {
        act,
        who,
        needs,
        approval,
        unknown,
        forbidden,
    }
}

use ErrorCode::{
    ActionProhibited, AttributeSensitive, KeyFunctionNotPermitted, KeyHandleInvalid,
    KeyUnextractable, ObjectHandleInvalid, UnwrappingKeyHandleInvalid, WrappingKeyHandleInvalid,
};

const NOT_PERMITTED: ErrorCode = KeyFunctionNotPermitted;
/// Each use of a key gives what other uses give: who decrypts with an RSA key can sign with it.
const USE: Option<Service> = Some(Service::KeyUsage);
const MANAGEMENT: Option<Service> = Some(Service::KeyManagement);

const RULES: &[Rule] = &[
    rule(
        Act::See,
        Who::Anyone,
        None,
        None,
        ObjectHandleInvalid,
        ActionProhibited,
    ),
    rule(
        Act::Reveal,
        Who::Owner,
        Some(cka::EXTRACTABLE),
        MANAGEMENT,
        ObjectHandleInvalid,
        AttributeSensitive,
    ),
    rule(
        Act::Encrypt,
        Who::Sharer,
        Some(cka::ENCRYPT),
        USE,
        KeyHandleInvalid,
        NOT_PERMITTED,
    ),
    rule(
        Act::Decrypt,
        Who::Sharer,
        Some(cka::DECRYPT),
        USE,
        KeyHandleInvalid,
        NOT_PERMITTED,
    ),
    rule(
        Act::Sign,
        Who::Sharer,
        Some(cka::SIGN),
        USE,
        KeyHandleInvalid,
        NOT_PERMITTED,
    ),
    rule(
        Act::Verify,
        Who::Sharer,
        Some(cka::VERIFY),
        None,
        KeyHandleInvalid,
        NOT_PERMITTED,
    ),
    rule(
        Act::Wrap,
        Who::Anyone,
        Some(cka::WRAP),
        MANAGEMENT,
        WrappingKeyHandleInvalid,
        NOT_PERMITTED,
    ),
    rule(
        Act::BeWrapped,
        Who::Owner,
        Some(cka::EXTRACTABLE),
        MANAGEMENT,
        KeyHandleInvalid,
        KeyUnextractable,
    ),
    rule(
        Act::Unwrap,
        Who::Sharer,
        Some(cka::UNWRAP),
        MANAGEMENT,
        UnwrappingKeyHandleInvalid,
        NOT_PERMITTED,
    ),
    rule(
        Act::Derive,
        Who::Sharer,
        Some(cka::DERIVE),
        USE,
        KeyHandleInvalid,
        NOT_PERMITTED,
    ),
    rule(
        Act::Encapsulate,
        Who::Anyone,
        Some(cka::ENCAPSULATE),
        None,
        KeyHandleInvalid,
        NOT_PERMITTED,
    ),
    rule(
        Act::Decapsulate,
        Who::Sharer,
        Some(cka::DECAPSULATE),
        USE,
        KeyHandleInvalid,
        NOT_PERMITTED,
    ),
    rule(
        Act::Copy,
        Who::Owner,
        Some(cka::COPYABLE),
        MANAGEMENT,
        ObjectHandleInvalid,
        ActionProhibited,
    ),
    rule(
        Act::Change,
        Who::Owner,
        Some(cka::MODIFIABLE),
        MANAGEMENT,
        ObjectHandleInvalid,
        ActionProhibited,
    ),
    rule(
        Act::Share,
        Who::Owner,
        None,
        MANAGEMENT,
        KeyHandleInvalid,
        ActionProhibited,
    ),
    rule(
        Act::Replicate,
        Who::Owner,
        None,
        MANAGEMENT,
        KeyHandleInvalid,
        ActionProhibited,
    ),
    rule(
        Act::Destroy,
        Who::Owner,
        Some(cka::DESTROYABLE),
        None,
        ObjectHandleInvalid,
        ActionProhibited,
    ),
];

/// The right to do one thing with one object.
pub(crate) struct Allowed<'o> {
    object: &'o Object,
    act: Act,
}

impl<'o> Allowed<'o> {
    /// With what.
    pub(crate) fn object(&self) -> &'o Object {
        self.object
    }

    /// Whether it takes the key itself. Who may only see, change, share or end an object does not get it opened.
    pub(crate) fn takes_key(&self) -> bool {
        match self.act {
            Act::Share | Act::Replicate => false,
            Act::Copy => true,
            act => is_about_keys(act),
        }
    }
}

/// Whether `asker` may do this with `object`, which is `None` if there is none of that handle. Session objects are only
/// found by their own application.
///
/// # Errors
/// The answer to the caller. Who may not see an object is told that there is none.
pub(crate) fn decide<'o>(
    asker: &impl Asker,
    act: Act,
    object: Option<&'o Object>,
) -> Result<Allowed<'o>, ErrorCode> {
    let caller = asker.caller();
    let rule = RULES
        .iter()
        .find(|rule| rule.act == act)
        .ok_or(ErrorCode::GeneralError)?;
    let object = object
        .filter(|object| sees(caller, object))
        .ok_or(rule.unknown)?;
    let relation = Relation::between(caller, object);
    if act != Act::See && relation != Relation::Owner {
        let is_public = object.class() == class::PUBLIC_KEY;
        match (rule.who, relation) {
            (Who::Anyone, _) if is_public => {}
            (Who::Anyone | Who::Sharer, Relation::Sharer) => {}
            // An application ends those of its sessions with them, also when it has logged out before.
            _ if act == Act::Destroy && object.is_of_session() => {}
            (Who::Owner, Relation::Sharer) => return Err(rule.forbidden),
            _ if caller == Caller::Nobody => return Err(ErrorCode::UserNotLoggedIn),
            _ => return Err(rule.unknown),
        }
    }
    if is_key(object.class()) || !is_about_keys(act) {
        if rule.needs.is_some_and(|needed| !object.flag(needed)) {
            return Err(rule.forbidden);
        }
    } else {
        return Err(rule.unknown);
    }
    if act == Act::Reveal && object.flag(cka::SENSITIVE) {
        return Err(rule.forbidden);
    }
    if let Some(service) = rule.approval {
        let needed = object.quorum(service);
        if needed > 0 {
            asker.use_approval(service, object.handle, needed)?;
        }
    }
    let computes = matches!(
        act,
        Act::Sign | Act::Decrypt | Act::Unwrap | Act::Derive | Act::Decapsulate
    );
    if computes && object.flag(cka::ALWAYS_AUTHENTICATE) {
        asker.use_reauthentication(object.handle)?;
    }
    Ok(Allowed { object, act })
}

/// Whether `caller` learns that the object exists.
pub(crate) fn sees(caller: Caller, object: &Object) -> bool {
    !object.flag(cka::PRIVATE) || Relation::between(caller, object) != Relation::Stranger
}

/// What an object is to somebody.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Relation {
    Owner,
    Sharer,
    Stranger,
}

impl Relation {
    fn between(caller: Caller, object: &Object) -> Self {
        let is_nobodys = object.is_of_session() && object.owner == 0;
        match caller {
            // What an application made before it logged in is public, and its own.
            Caller::Nobody if is_nobodys => Self::Owner,
            Caller::User {
                id,
                role: Role::CryptoUser,
            } => {
                if object.owner == id || is_nobodys {
                    Self::Owner
                } else if object.is_shared_with(id) {
                    Self::Sharer
                } else {
                    Self::Stranger
                }
            }
            Caller::Nobody | Caller::User { .. } => Self::Stranger,
        }
    }
}

/// Whether only keys can be used so.
fn is_about_keys(act: Act) -> bool {
    match act {
        Act::See | Act::Copy | Act::Change | Act::Destroy => false,
        Act::Share
        | Act::Replicate
        | Act::Reveal
        | Act::Encrypt
        | Act::Decrypt
        | Act::Sign
        | Act::Verify
        | Act::Wrap
        | Act::BeWrapped
        | Act::Unwrap
        | Act::Derive
        | Act::Encapsulate
        | Act::Decapsulate => true,
    }
}

/// Whether a key may be wrapped by this one besides (§5.18.3): a trusted key where it wants one, and with the attributes
/// that the wrapping key asks for.
///
/// # Errors
/// [`ErrorCode::KeyNotWrappable`] when not.
pub(crate) fn check_wrapping(wrapping: &Object, key: &Object) -> Result<(), ErrorCode> {
    if key.flag(cka::WRAP_WITH_TRUSTED) && !wrapping.flag(cka::TRUSTED) {
        return Err(ErrorCode::KeyNotWrappable);
    }
    let template = wrapping.attributes().get(cka::WRAP_TEMPLATE);
    let template = cka::Attributes::from_encoded(template.unwrap_or_default());
    if key.matches(template) {
        Ok(())
    } else {
        Err(ErrorCode::KeyNotWrappable)
    }
}

/// Whether a mechanism may be used with this key (`CKA_ALLOWED_MECHANISMS`).
///
/// # Errors
/// [`ErrorCode::MechanismInvalid`] when not.
pub(crate) fn check_mechanism(object: &Object, mechanism: u32) -> Result<(), ErrorCode> {
    match object
        .attributes()
        .list_contains(cka::ALLOWED_MECHANISMS, mechanism)
    {
        None | Some(true) => Ok(()),
        Some(false) => Err(ErrorCode::MechanismInvalid),
    }
}

#[cfg(test)]
mod tests;
