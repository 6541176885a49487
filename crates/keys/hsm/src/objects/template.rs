//! Computes the attributes of a new or modified object from a template (PKCS#11 3.1 §4.1). This
//! module never reads key material.

use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, class, key_type};
use strongroom_key_protocol::error::ErrorCode;

use super::attributes::{Modifiable, Settable, TABLE, find, has_key_material, is_secret};
use super::{Object, is_key, locks};

/// The source of a new object.
#[derive(Clone, Copy)]
pub(crate) enum Origin<'o> {
    /// Supplied by the application.
    Created,
    /// Generated with this mechanism.
    Generated(u32),
    /// Unwrapped, encapsulated or decapsulated.
    Unwrapped,
    /// Derived from this key.
    Derived(&'o Object),
}

/// The class and key type of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ObjectType {
    pub(crate) class: u64,
    /// [`cka::UNAVAILABLE`] if the object is not a key.
    pub(crate) key_type: u64,
}

impl ObjectType {
    /// Reads the class and key type from a template.
    ///
    /// # Errors
    /// [`ErrorCode::TemplateIncomplete`] if one is missing, and
    /// [`ErrorCode::AttributeValueInvalid`] for an unsupported class.
    pub(crate) fn from_template(template: Attributes<'_>) -> Result<Self, ErrorCode> {
        let class = template
            .number(cka::CLASS)
            .ok_or(ErrorCode::TemplateIncomplete)?;
        let key_type = match class {
            class::DATA | class::CERTIFICATE => cka::UNAVAILABLE,
            _ if is_key(class) => template
                .number(cka::KEY_TYPE)
                .ok_or(ErrorCode::TemplateIncomplete)?,
            _ => return Err(ErrorCode::AttributeValueInvalid),
        };
        Ok(Self { class, key_type })
    }

    /// Returns the class and key type that a mechanism produces.
    ///
    /// # Errors
    /// [`ErrorCode::TemplateInconsistent`] if the template specifies others.
    pub(crate) fn for_mechanism(
        template: Attributes<'_>,
        class: u64,
        key_type: u64,
    ) -> Result<Self, ErrorCode> {
        let differs = |number, value| template.number(number).is_some_and(|other| other != value);
        if differs(cka::CLASS, class) || differs(cka::KEY_TYPE, key_type) {
            return Err(ErrorCode::TemplateInconsistent);
        }
        Ok(Self { class, key_type })
    }
}

/// Returns the attributes of a new object, except key material and the attributes that follow from
/// it.
///
/// # Errors
/// [`ErrorCode::AttributeTypeInvalid`] for an unknown attribute, [`ErrorCode::AttributeReadOnly`]
/// for one that the caller may not set, and [`ErrorCode::TemplateInconsistent`] for one that does
/// not apply.
pub(crate) fn complete(
    template: Attributes<'_>,
    object_type: ObjectType,
    origin: Origin<'_>,
) -> Result<AttributeSet, ErrorCode> {
    check(template, object_type, origin)?;
    let is_token = template.flag(cka::TOKEN) == Some(true);
    let mut set = AttributeSet::default();
    for row in TABLE {
        if is_secret(row.number, object_type.class)
            || !row.belongs_to(object_type.class, object_type.key_type)
        {
            continue;
        }
        let default = || row.default_of(object_type.class, object_type.key_type, is_token);
        let given = template
            .get(row.number)
            .filter(|value| !is_unset(row.number, value));
        if let Some(value) = given.map(<[u8]>::to_vec).or_else(default) {
            set.set(row.number, value);
        }
    }
    set.set_number(cka::CLASS, object_type.class);
    if is_key(object_type.class) {
        set.set_number(cka::KEY_TYPE, object_type.key_type);
        record_origin(&mut set, object_type.class, origin);
    }
    if set.flag(cka::ALWAYS_AUTHENTICATE) && !set.flag(cka::PRIVATE) {
        return Err(ErrorCode::TemplateInconsistent);
    }
    if object_type.key_type == key_type::RSA {
        default_recovery(&mut set, template);
    }
    if locks::is_protective(template.template(cka::DERIVE_TEMPLATE)) {
        locks::lock(&mut set, cka::ALLOWED_MECHANISMS);
    }
    locks::lock_mechanisms_if_final(&mut set);
    Ok(set)
}

/// Encodes the union of two templates, which must not contradict each other.
pub(crate) fn merge(first: Attributes<'_>, second: Attributes<'_>) -> Result<Vec<u8>, ErrorCode> {
    let mut set = AttributeSet::from_attributes(first);
    for (number, value) in second.iter() {
        if set.get(number).is_some_and(|other| other != value) {
            return Err(ErrorCode::TemplateInconsistent);
        }
        set.set(number, value);
    }
    Ok(set.encode())
}

/// Whether `value` is an empty mechanism list, which is how an unrestricted key reads.
fn is_unset(number: u32, value: &[u8]) -> bool {
    number == cka::ALLOWED_MECHANISMS && value.is_empty()
}

/// Signatures with recovery default to the plain usage. Java verifies NONEwithRSA by recovery.
fn default_recovery(set: &mut AttributeSet, template: Attributes<'_>) {
    for (usage, recovery) in [
        (cka::SIGN, cka::SIGN_RECOVER),
        (cka::VERIFY, cka::VERIFY_RECOVER),
    ] {
        if set.flag(usage) && template.get(recovery).is_none() {
            set.set_flag(recovery, true);
        }
    }
}

fn check(
    template: Attributes<'_>,
    object_type: ObjectType,
    origin: Origin<'_>,
) -> Result<(), ErrorCode> {
    for (number, value) in template.iter() {
        let row = find(number).ok_or(ErrorCode::AttributeTypeInvalid)?;
        if !row.belongs_to(object_type.class, object_type.key_type) {
            return Err(ErrorCode::TemplateInconsistent);
        }
        let is_created = matches!(origin, Origin::Created);
        match row.settable {
            Settable::Never => return Err(ErrorCode::AttributeReadOnly),
            Settable::OnCreate if !is_created => return Err(ErrorCode::TemplateInconsistent),
            Settable::Always | Settable::OnCreate | Settable::OnGenerate => {}
        }
        // PKCS#11 3.1 §4.8: only the security officer may mark a key as trusted.
        if number == cka::TRUSTED && value == [1] {
            return Err(ErrorCode::AttributeReadOnly);
        }
    }
    Ok(())
}

fn record_origin(set: &mut AttributeSet, class: u64, origin: Origin<'_>) {
    let mechanism = match origin {
        Origin::Generated(mechanism) => u64::from(mechanism),
        Origin::Created | Origin::Unwrapped | Origin::Derived(_) => cka::UNAVAILABLE,
    };
    set.set_number(cka::KEY_GEN_MECHANISM, mechanism);
    set.set_flag(cka::LOCAL, matches!(origin, Origin::Generated(_)));
    if !has_key_material(class) {
        return;
    }
    let (always_sensitive, never_extractable) = match origin {
        Origin::Generated(_) => (true, true),
        Origin::Created | Origin::Unwrapped => (false, false),
        Origin::Derived(base) => (
            base.flag(cka::ALWAYS_SENSITIVE),
            base.flag(cka::NEVER_EXTRACTABLE),
        ),
    };
    let is_sensitive = set.flag(cka::SENSITIVE);
    let is_extractable = set.flag(cka::EXTRACTABLE);
    set.set_flag(cka::ALWAYS_SENSITIVE, always_sensitive && is_sensitive);
    set.set_flag(cka::NEVER_EXTRACTABLE, never_extractable && !is_extractable);
}

/// Returns the attributes of `object` after applying `template`.
///
/// # Errors
/// [`ErrorCode::AttributeReadOnly`] if a change is not allowed, and
/// [`ErrorCode::AttributeTypeInvalid`] if the object has no such attribute.
pub(crate) fn changed(
    object: &Object,
    template: Attributes<'_>,
) -> Result<AttributeSet, ErrorCode> {
    with_changes(
        object,
        AttributeSet::from_attributes(object.attributes()),
        template,
        |_, _, _| false,
    )
}

/// Whether `template` only names the mechanisms of a key that needs them named and has not locked
/// them. This one change is possible without `CKA_MODIFIABLE`, so that no wrapped key is lost.
pub(crate) fn only_names_mechanisms(key: &Object, template: Attributes<'_>) -> bool {
    template
        .iter()
        .map(|(number, _)| number)
        .eq([cka::ALLOWED_MECHANISMS])
        && (key.has_template(cka::UNWRAP_TEMPLATE) || key.has_template(cka::DERIVE_TEMPLATE))
        && !key.is_locked(cka::ALLOWED_MECHANISMS)
}

/// Returns the attributes of a copy of `object` after applying `template` (PKCS#11 3.1 §5.7.2).
///
/// # Errors
/// [`ErrorCode::ActionProhibited`] without `CKA_COPYABLE`, and the errors of [`changed`].
pub(crate) fn copied(object: &Object, template: Attributes<'_>) -> Result<AttributeSet, ErrorCode> {
    if !object.flag(cka::COPYABLE) {
        return Err(ErrorCode::ActionProhibited);
    }
    let mut set = AttributeSet::from_attributes(object.attributes());
    locks::drop_trust(&mut set);
    with_changes(object, set, template, may_change_in_copy)
}

fn with_changes(
    object: &Object,
    mut set: AttributeSet,
    template: Attributes<'_>,
    may_change_in_copy: fn(u32, &[u8], &AttributeSet) -> bool,
) -> Result<AttributeSet, ErrorCode> {
    for (number, value) in template.iter() {
        let row = find(number).ok_or(ErrorCode::AttributeTypeInvalid)?;
        if !row.belongs_to(object.class(), object.key_type()) {
            return Err(ErrorCode::AttributeTypeInvalid);
        }
        if is_secret(number, object.class()) {
            return Err(ErrorCode::AttributeReadOnly);
        }
        let current = set.get(number);
        if current == Some(value) || current.is_none() && is_unset(number, value) {
            continue;
        }
        let is_allowed = match row.modifiable {
            Modifiable::Never => may_change_in_copy(number, value, &set),
            Modifiable::Always if locks::USAGES.contains(&number) => {
                value == [0] || may_relax(object, number)
            }
            Modifiable::Always => true,
            Modifiable::ToTrue => value == [1],
            Modifiable::ToFalse => value == [0],
            Modifiable::Once => {
                current.is_none()
                    && (may_relax(object, number) || only_names_mechanisms(object, template))
            }
        };
        if !is_allowed {
            return Err(ErrorCode::AttributeReadOnly);
        }
        if matches!((number, value), (cka::WRAP | cka::UNWRAP, [0]))
            && has_key_material(object.class())
        {
            set.set_flag(cka::FORMER_WRAPPING_KEY, true);
        }
        set.set(number, value);
    }
    if object.flag(cka::MODIFIABLE) {
        locks::lock_mechanisms_if_final(&mut set);
    }
    Ok(set)
}

/// Whether the owner may widen the use of a key, in place or in a copy.
fn may_relax(key: &Object, number: u32) -> bool {
    !key.is_locked(number) && (key.flag(cka::MODIFIABLE) || !has_key_material(key.class()))
}

/// Whether a copy may change this attribute: `CKA_TOKEN` freely, and `CKA_PRIVATE` only to true.
fn may_change_in_copy(number: u32, value: &[u8], set: &AttributeSet) -> bool {
    match number {
        cka::TOKEN => true,
        cka::PRIVATE => value == [1] || !set.flag(cka::PRIVATE),
        _ => false,
    }
}
