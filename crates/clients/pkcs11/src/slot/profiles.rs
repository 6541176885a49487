//! Profile objects, which name the PKCS#11 profiles that the library conforms to. They exist only
//! in the library, and only a search for `CKO_PROFILE` finds them: programs that list all objects
//! expect keys and certificates.

use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, class};

/// `CKP_BASELINE_PROVIDER` and `CKP_EXTENDED_PROVIDER`.
const PROFILES: [u64; 2] = [1, 2];
/// Larger than any handle that an HSM assigns.
const FIRST_HANDLE: u64 = 1 << 62;

/// Returns the encoded attributes if `handle` is a profile object.
pub(crate) fn attributes(handle: u64) -> Option<Vec<u8>> {
    let profile = handle.checked_sub(FIRST_HANDLE)?;
    let profile = PROFILES.into_iter().find(|known| *known == profile)?;
    let mut set = AttributeSet::default();
    set.set_number(cka::CLASS, class::PROFILE);
    set.set_number(cka::PROFILE_ID, profile);
    set.set_flag(cka::TOKEN, true);
    for attribute in [
        cka::PRIVATE,
        cka::MODIFIABLE,
        cka::COPYABLE,
        cka::DESTROYABLE,
    ] {
        set.set_flag(attribute, false);
    }
    Some(set.encode())
}

/// Returns the profile objects that match `template`, or `None` if it does not select
/// `CKO_PROFILE`.
pub(crate) fn find(template: Attributes<'_>) -> Option<Vec<u64>> {
    if template.number(cka::CLASS) != Some(class::PROFILE) {
        return None;
    }
    let handles = PROFILES.into_iter().map(|profile| FIRST_HANDLE + profile);
    let matches = |handle: &u64| {
        let object = attributes(*handle).unwrap_or_default();
        let object = Attributes::from_encoded(&object);
        template
            .iter()
            .all(|(number, value)| object.get(number) == Some(value))
    };
    Some(handles.filter(matches).collect())
}
