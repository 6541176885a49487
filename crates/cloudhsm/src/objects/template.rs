//! From a template to the attributes of a new object, or of a changed one (PKCS#11 3.1 §4.1). It never looks at key material.

use strongroom_hsm_api::attribute::{self as cka, AttributeSet, Attributes, class, key_type};
use strongroom_hsm_api::error::ErrorCode;

use super::attributes::{Change, Given, TABLE, find, is_hidden, is_secret};
use super::{Object, is_key, locks};

/// How an object comes to be.
#[derive(Clone, Copy)]
pub(crate) enum Origin<'o> {
    /// Of what the application has.
    Created,
    /// By this mechanism.
    Generated(u32),
    /// Of a wrapped key.
    Unwrapped,
    /// Of another key.
    Derived(&'o Object),
}

/// What kind of object it shall be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Sort {
    pub(crate) class: u64,
    /// [`cka::UNAVAILABLE`] of what is no key.
    pub(crate) key_type: u64,
}

impl Sort {
    /// What a template says alone.
    ///
    /// # Errors
    /// [`ErrorCode::TemplateIncomplete`] when it does not, [`ErrorCode::AttributeValueInvalid`] for classes that there are not.
    pub(crate) fn of(template: Attributes<'_>) -> Result<Self, ErrorCode> {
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

    /// What a mechanism makes, unless the template says something else.
    ///
    /// # Errors
    /// [`ErrorCode::TemplateInconsistent`] when it does.
    pub(crate) fn made(
        template: Attributes<'_>,
        class: u64,
        key_type: u64,
    ) -> Result<Self, ErrorCode> {
        let says_other = |number, value| template.number(number).is_some_and(|said| said != value);
        if says_other(cka::CLASS, class) || says_other(cka::KEY_TYPE, key_type) {
            return Err(ErrorCode::TemplateInconsistent);
        }
        Ok(Self { class, key_type })
    }
}

/// The attributes of a new object of this sort, without key material and without what follows from that.
///
/// # Errors
/// [`ErrorCode`], as the standard has it for each fault of a template.
pub(crate) fn complete(
    template: Attributes<'_>,
    sort: Sort,
    origin: Origin<'_>,
) -> Result<AttributeSet, ErrorCode> {
    check(template, sort, origin)?;
    let is_token = template.flag(cka::TOKEN) == Some(true);
    let mut set = AttributeSet::default();
    for row in TABLE {
        if is_secret(row.number, sort.class) || !row.belongs_to(sort.class, sort.key_type) {
            continue;
        }
        let default = || row.default_of(sort.class, sort.key_type, is_token);
        let given = template
            .get(row.number)
            .filter(|value| !is_unset(row.number, value));
        if let Some(value) = given.map(<[u8]>::to_vec).or_else(default) {
            set.set(row.number, value);
        }
    }
    set.set_number(cka::CLASS, sort.class);
    if is_key(sort.class) {
        set.set_number(cka::KEY_TYPE, sort.key_type);
        remember_origin(&mut set, sort.class, origin);
    }
    if set.flag(cka::ALWAYS_AUTHENTICATE) && !set.flag(cka::PRIVATE) {
        return Err(ErrorCode::TemplateInconsistent);
    }
    if sort.key_type == key_type::RSA {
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

/// An empty list of mechanisms is how a key without that restriction reads.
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

fn check(template: Attributes<'_>, sort: Sort, origin: Origin<'_>) -> Result<(), ErrorCode> {
    for (number, value) in template.iter() {
        let row = find(number).ok_or(ErrorCode::AttributeTypeInvalid)?;
        if !row.belongs_to(sort.class, sort.key_type) {
            return Err(ErrorCode::TemplateInconsistent);
        }
        let is_created = matches!(origin, Origin::Created);
        match row.given {
            Given::Never => return Err(ErrorCode::AttributeReadOnly),
            Given::Created if !is_created => return Err(ErrorCode::TemplateInconsistent),
            Given::Always | Given::Created | Given::Made => {}
        }
        // §4.8: only a security officer trusts a key.
        if number == cka::TRUSTED && value == [1] {
            return Err(ErrorCode::AttributeReadOnly);
        }
    }
    Ok(())
}

fn remember_origin(set: &mut AttributeSet, class: u64, origin: Origin<'_>) {
    let mechanism = match origin {
        Origin::Generated(mechanism) => u64::from(mechanism),
        Origin::Created | Origin::Unwrapped | Origin::Derived(_) => cka::UNAVAILABLE,
    };
    set.set_number(cka::KEY_GEN_MECHANISM, mechanism);
    set.set_flag(cka::LOCAL, matches!(origin, Origin::Generated(_)));
    if !is_hidden(class) {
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

/// The attributes of `object` with those of `template`.
///
/// # Errors
/// [`ErrorCode::AttributeReadOnly`] where one may not change so, and others as the standard has them.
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

/// The attributes of a copy of `object` with those of `template` (§5.7.2).
///
/// # Errors
/// As of [`changed`].
pub(crate) fn copied(object: &Object, template: Attributes<'_>) -> Result<AttributeSet, ErrorCode> {
    if !object.flag(cka::COPYABLE) {
        return Err(ErrorCode::ActionProhibited);
    }
    let mut set = AttributeSet::from_attributes(object.attributes());
    locks::drop_trust(&mut set);
    with_changes(object, set, template, may_move)
}

fn with_changes(
    object: &Object,
    mut set: AttributeSet,
    template: Attributes<'_>,
    may_move: fn(u32, &[u8], &AttributeSet) -> bool,
) -> Result<AttributeSet, ErrorCode> {
    for (number, value) in template.iter() {
        let row = find(number).ok_or(ErrorCode::AttributeTypeInvalid)?;
        if !row.belongs_to(object.class(), object.key_type()) {
            return Err(ErrorCode::AttributeTypeInvalid);
        }
        if is_secret(number, object.class()) {
            return Err(ErrorCode::AttributeReadOnly);
        }
        let present = set.get(number);
        if present == Some(value) || present.is_none() && is_unset(number, value) {
            continue;
        }
        let may = match row.change {
            Change::Never => may_move(number, value, &set),
            Change::Freely if locks::USAGES.contains(&number) => {
                value == [0] || may_relax(object, number)
            }
            Change::Freely => true,
            Change::On => value == [1],
            Change::Off => value == [0],
            Change::Once => {
                present.is_none()
                    && (may_relax(object, number) || only_names_mechanisms(object, template))
            }
        };
        if !may {
            return Err(ErrorCode::AttributeReadOnly);
        }
        if matches!((number, value), (cka::WRAP | cka::UNWRAP, [0])) && is_hidden(object.class()) {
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
    !key.is_locked(number) && (key.flag(cka::MODIFIABLE) || !is_hidden(key.class()))
}

/// Whether a copy may be elsewhere: anywhere, but what is private stays so.
fn may_move(number: u32, value: &[u8], set: &AttributeSet) -> bool {
    match number {
        cka::TOKEN => true,
        cka::PRIVATE => value == [1] || !set.flag(cka::PRIVATE),
        _ => false,
    }
}
