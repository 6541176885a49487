//! Restrictions that a key's owner cannot lift, because an admin or another key's template imposed
//! them. Copies inherit them.

use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes};

/// The attributes that permit a use of secret key material.
pub(super) const USAGES: [u32; 9] = [
    cka::ENCRYPT,
    cka::DECRYPT,
    cka::WRAP,
    cka::UNWRAP,
    cka::SIGN,
    cka::SIGN_RECOVER,
    cka::VERIFY,
    cka::DERIVE,
    cka::DECAPSULATE,
];

/// The attributes with which the owner of a trusted key could read the keys wrapped under it.
pub(super) const LOCKED_BY_TRUST: [u32; 3] = [cka::DECRYPT, cka::UNWRAP, cka::ALLOWED_MECHANISMS];

/// Whether a template keeps the value of a new key from its owner.
pub(crate) fn is_protective(template: Attributes<'_>) -> bool {
    let sets = |number| template.flag(number) == Some(true);
    template.flag(cka::EXTRACTABLE) == Some(false)
        || sets(cka::SENSITIVE) && sets(cka::WRAP_WITH_TRUSTED)
}

/// Clears `CKA_TRUSTED` of a duplicate. It has the original's value, so it keeps the locks.
pub(crate) fn drop_trust(set: &mut AttributeSet) {
    if !set.flag(cka::TRUSTED) {
        return;
    }
    set.set_flag(cka::TRUSTED, false);
    if set.number(cka::CLASS) == Some(cka::class::SECRET_KEY) {
        set.set_flag(cka::FORMER_WRAPPING_KEY, true);
        for number in LOCKED_BY_TRUST {
            lock(set, number);
        }
    }
}

/// Locks the usages that an unwrap or derive template denies to a new key.
pub(crate) fn lock_denied_usages(set: &mut AttributeSet, imposed: Attributes<'_>) {
    for usage in USAGES {
        if imposed.flag(usage) == Some(false) {
            lock(set, usage);
            lock(set, cka::ALLOWED_MECHANISMS);
        }
    }
}

/// Locks the mechanisms of an unmodifiable key that has a template. Keys stored without this lock
/// may have been used with mechanisms that they must now name, so their owner can still name them.
pub(super) fn lock_mechanisms_if_final(set: &mut AttributeSet) {
    let has_template = set
        .get(cka::UNWRAP_TEMPLATE)
        .or(set.get(cka::DERIVE_TEMPLATE))
        .is_some();
    if has_template && !set.flag(cka::MODIFIABLE) {
        lock(set, cka::ALLOWED_MECHANISMS);
    }
}

pub(super) fn lock(set: &mut AttributeSet, number: u32) {
    let mut locked = set.take(cka::LOCKED_ATTRIBUTES).unwrap_or_default();
    let number = u64::from(number).to_be_bytes();
    if !locked.as_chunks().0.contains(&number) {
        locked.extend(number);
    }
    set.set(cka::LOCKED_ATTRIBUTES, locked);
}

#[cfg(test)]
mod tests;
