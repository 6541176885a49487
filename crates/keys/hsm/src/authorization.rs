//! Authorization of actions on objects: one table of rules, and one function that evaluates it
//! using only its arguments. Opening a key requires an [`Authorized`], which only that function
//! creates.

use strongroom_key_protocol::application::{Role, Service};
use strongroom_key_protocol::attribute::{self as cka, class};
use strongroom_key_protocol::error::ErrorCode;

use crate::objects::{Object, is_key};

/// The identity behind a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Caller {
    /// An application that is not logged in.
    Anonymous,
    /// An application that is logged in.
    User { id: u32, role: Role },
}

/// A caller, with the approvals and context-specific logins that it can consume.
pub(crate) trait Requester {
    fn caller(&self) -> Caller;

    /// Consumes a token that `needed` users have approved.
    ///
    /// # Errors
    /// [`ErrorCode::QuorumRequired`] or [`ErrorCode::QuorumNotMet`] if there is none.
    fn use_approval(&self, service: Service, key: u64, needed: u8) -> Result<(), ErrorCode>;

    /// Consumes one context-specific login for `key`.
    ///
    /// # Errors
    /// [`ErrorCode::UserNotLoggedIn`] if there is none.
    fn use_reauthentication(&self, key: u64) -> Result<(), ErrorCode>;

    /// Learns of each request before it is decided, for the record of use.
    fn note_request(&self, _action: Action, _object: Option<&Object>) {}
}

/// An action on an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// Find the object and read its attributes.
    Read,
    /// Read its key material.
    Reveal,
    Encrypt,
    Decrypt,
    Sign,
    Verify,
    /// Use it as the wrapping key.
    Wrap,
    /// Export it under a wrapping key.
    BeWrapped,
    Unwrap,
    Derive,
    Encapsulate,
    Decapsulate,
    Copy,
    Modify,
    /// Change the users that it is shared with.
    Share,
    /// Export it to a cloned cluster.
    Replicate,
    Destroy,
}

/// The callers that may perform an action, in addition to the owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Grantee {
    /// Sharers, and any caller if the object is a public key.
    Anyone,
    /// The users that the key is shared with.
    Sharer,
    /// Only the owner.
    Owner,
}

/// The conditions for one action: the callers, the required attribute and the quorum service.
/// `not_found` is the error for a missing or invisible object, and `forbidden` for a missing
/// attribute.
struct Rule {
    action: Action,
    grantee: Grantee,
    attribute: Option<u32>,
    approval: Option<Service>,
    not_found: ErrorCode,
    forbidden: ErrorCode,
}

const fn rule(
    action: Action,
    grantee: Grantee,
    attribute: Option<u32>,
    approval: Option<Service>,
    not_found: ErrorCode,
    forbidden: ErrorCode,
) -> Rule {
    Rule {
        action,
        grantee,
        attribute,
        approval,
        not_found,
        forbidden,
    }
}

use ErrorCode::{
    ActionProhibited, AttributeSensitive, KeyFunctionNotPermitted, KeyHandleInvalid,
    KeyUnextractable, ObjectHandleInvalid, UnwrappingKeyHandleInvalid, WrappingKeyHandleInvalid,
};

const NOT_PERMITTED: ErrorCode = KeyFunctionNotPermitted;
/// One quorum covers all uses, because they overlap: RSA decryption can compute a signature.
const USE: Option<Service> = Some(Service::KeyUsage);
const MANAGEMENT: Option<Service> = Some(Service::KeyManagement);

const RULES: &[Rule] = &[
    rule(
        Action::Read,
        Grantee::Anyone,
        None,
        None,
        ObjectHandleInvalid,
        ActionProhibited,
    ),
    rule(
        Action::Reveal,
        Grantee::Owner,
        Some(cka::EXTRACTABLE),
        MANAGEMENT,
        ObjectHandleInvalid,
        AttributeSensitive,
    ),
    rule(
        Action::Encrypt,
        Grantee::Sharer,
        Some(cka::ENCRYPT),
        USE,
        KeyHandleInvalid,
        NOT_PERMITTED,
    ),
    rule(
        Action::Decrypt,
        Grantee::Sharer,
        Some(cka::DECRYPT),
        USE,
        KeyHandleInvalid,
        NOT_PERMITTED,
    ),
    rule(
        Action::Sign,
        Grantee::Sharer,
        Some(cka::SIGN),
        USE,
        KeyHandleInvalid,
        NOT_PERMITTED,
    ),
    rule(
        Action::Verify,
        Grantee::Sharer,
        Some(cka::VERIFY),
        None,
        KeyHandleInvalid,
        NOT_PERMITTED,
    ),
    rule(
        Action::Wrap,
        Grantee::Anyone,
        Some(cka::WRAP),
        MANAGEMENT,
        WrappingKeyHandleInvalid,
        NOT_PERMITTED,
    ),
    rule(
        Action::BeWrapped,
        Grantee::Owner,
        Some(cka::EXTRACTABLE),
        MANAGEMENT,
        KeyHandleInvalid,
        KeyUnextractable,
    ),
    rule(
        Action::Unwrap,
        Grantee::Sharer,
        Some(cka::UNWRAP),
        MANAGEMENT,
        UnwrappingKeyHandleInvalid,
        NOT_PERMITTED,
    ),
    rule(
        Action::Derive,
        Grantee::Sharer,
        Some(cka::DERIVE),
        USE,
        KeyHandleInvalid,
        NOT_PERMITTED,
    ),
    rule(
        Action::Encapsulate,
        Grantee::Anyone,
        Some(cka::ENCAPSULATE),
        None,
        KeyHandleInvalid,
        NOT_PERMITTED,
    ),
    rule(
        Action::Decapsulate,
        Grantee::Sharer,
        Some(cka::DECAPSULATE),
        USE,
        KeyHandleInvalid,
        NOT_PERMITTED,
    ),
    rule(
        Action::Copy,
        Grantee::Owner,
        Some(cka::COPYABLE),
        MANAGEMENT,
        ObjectHandleInvalid,
        ActionProhibited,
    ),
    rule(
        Action::Modify,
        Grantee::Owner,
        Some(cka::MODIFIABLE),
        MANAGEMENT,
        ObjectHandleInvalid,
        ActionProhibited,
    ),
    rule(
        Action::Share,
        Grantee::Owner,
        None,
        MANAGEMENT,
        KeyHandleInvalid,
        ActionProhibited,
    ),
    rule(
        Action::Replicate,
        Grantee::Owner,
        None,
        MANAGEMENT,
        KeyHandleInvalid,
        ActionProhibited,
    ),
    rule(
        Action::Destroy,
        Grantee::Owner,
        Some(cka::DESTROYABLE),
        MANAGEMENT,
        ObjectHandleInvalid,
        ActionProhibited,
    ),
];

/// Proof that one action on one object was authorized.
pub(crate) struct Authorized<'o> {
    object: &'o Object,
    action: Action,
}

impl<'o> Authorized<'o> {
    pub(crate) fn object(&self) -> &'o Object {
        self.object
    }

    /// Whether the action needs the key material. Reading, modifying, sharing, replicating and
    /// destroying an object do not.
    pub(crate) fn needs_key_material(&self) -> bool {
        match self.action {
            Action::Share | Action::Replicate => false,
            Action::Copy => true,
            action => is_key_action(action),
        }
    }
}

/// Authorizes `action` on `object`, which is `None` if the handle is unknown. Callers look up
/// session objects only in their own application.
///
/// # Errors
/// The error for the client. An object that it may not see is reported as missing.
pub(crate) fn authorize<'o>(
    requester: &impl Requester,
    action: Action,
    object: Option<&'o Object>,
) -> Result<Authorized<'o>, ErrorCode> {
    requester.note_request(action, object);
    let caller = requester.caller();
    let rule = RULES
        .iter()
        .find(|rule| rule.action == action)
        .ok_or(ErrorCode::GeneralError)?;
    let object = object
        .filter(|object| is_visible(caller, object))
        .ok_or(rule.not_found)?;
    let relation = Relation::between(caller, object);
    // Closing a session destroys its objects, even after a logout, and needs no approval.
    let ends_session_object = action == Action::Destroy && object.is_session_object();
    if action != Action::Read && relation != Relation::Owner {
        let is_public = object.class() == class::PUBLIC_KEY;
        match (rule.grantee, relation) {
            (Grantee::Anyone, _) if is_public => {}
            (Grantee::Anyone | Grantee::Sharer, Relation::Sharer) => {}
            _ if ends_session_object => {}
            (Grantee::Owner, Relation::Sharer) => return Err(rule.forbidden),
            _ if caller == Caller::Anonymous => return Err(ErrorCode::UserNotLoggedIn),
            _ => return Err(rule.not_found),
        }
    }
    if is_key(object.class()) || !is_key_action(action) {
        if rule.attribute.is_some_and(|needed| !object.flag(needed)) {
            return Err(rule.forbidden);
        }
    } else {
        return Err(rule.not_found);
    }
    if action == Action::Reveal && object.flag(cka::SENSITIVE) {
        return Err(rule.forbidden);
    }
    if let Some(service) = rule.approval.filter(|_| !ends_session_object) {
        // Wrapping other keys is the ordinary use of a wrapping key, and reveals nothing of it.
        let is_free_use =
            matches!(action, Action::Wrap | Action::Unwrap) && object.has_management_quorum_only();
        let needed = if is_free_use {
            0
        } else {
            object.quorum(service)
        };
        if needed > 0 {
            requester.use_approval(service, object.handle, needed)?;
        }
    }
    let uses_private_key = matches!(
        action,
        Action::Sign | Action::Decrypt | Action::Unwrap | Action::Derive | Action::Decapsulate
    );
    if uses_private_key && object.flag(cka::ALWAYS_AUTHENTICATE) {
        requester.use_reauthentication(object.handle)?;
    }
    Ok(Authorized { object, action })
}

/// Whether `caller` may learn that the object exists.
pub(crate) fn is_visible(caller: Caller, object: &Object) -> bool {
    !object.flag(cka::PRIVATE) || Relation::between(caller, object) != Relation::Unrelated
}

/// The relationship of a caller to an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Relation {
    Owner,
    Sharer,
    Unrelated,
}

impl Relation {
    fn between(caller: Caller, object: &Object) -> Self {
        let is_unowned = object.is_session_object() && object.owner == 0;
        match caller {
            // An object created without a login is public, and belongs to its application.
            Caller::Anonymous if is_unowned => Self::Owner,
            Caller::User {
                id,
                role: Role::CryptoUser,
            } => {
                if object.owner == id || is_unowned {
                    Self::Owner
                } else if object.is_shared_with(id) {
                    Self::Sharer
                } else {
                    Self::Unrelated
                }
            }
            Caller::Anonymous | Caller::User { .. } => Self::Unrelated,
        }
    }
}

/// Whether the action applies only to keys.
fn is_key_action(action: Action) -> bool {
    match action {
        Action::Read | Action::Copy | Action::Modify | Action::Destroy => false,
        Action::Share
        | Action::Replicate
        | Action::Reveal
        | Action::Encrypt
        | Action::Decrypt
        | Action::Sign
        | Action::Verify
        | Action::Wrap
        | Action::BeWrapped
        | Action::Unwrap
        | Action::Derive
        | Action::Encapsulate
        | Action::Decapsulate => true,
    }
}

/// Checks `CKA_WRAP_WITH_TRUSTED` of `key` and `CKA_WRAP_TEMPLATE` of `wrapping` (PKCS#11 3.1
/// §5.18.3).
///
/// # Errors
/// [`ErrorCode::KeyNotWrappable`] if either forbids the wrapping, or if it would void a quorum.
pub(crate) fn check_wrapping(wrapping: &Object, key: &Object) -> Result<(), ErrorCode> {
    // Each of its users could decrypt or unwrap the result without approval.
    if wrapping.handle == key.handle && key.has_management_quorum_only() {
        return Err(ErrorCode::KeyNotWrappable);
    }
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

/// Checks a mechanism against the key's `CKA_ALLOWED_MECHANISMS`.
///
/// # Errors
/// [`ErrorCode::MechanismInvalid`] if the key has a list that omits it.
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
