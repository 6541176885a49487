//! Profile objects (PKCS#11 3.1 §4.7): which profiles of the standard the library follows. No HSM has them, and only who looks for
//! this class finds them: programs that list everything look for keys and certificates.

use strongroom_hsm_api::attribute::{self as cka, AttributeSet, Attributes, class};

/// `CKP_BASELINE_PROVIDER` and `CKP_EXTENDED_PROVIDER`.
const PROFILES: [u64; 2] = [1, 2];
/// No handle of an HSM is as great.
const FIRST_HANDLE: u64 = 1 << 62;

/// What the object of this handle looks like, if it is a profile.
pub(crate) fn attributes(handle: u64) -> Option<Vec<u8>> {
    let profile = handle.checked_sub(FIRST_HANDLE)?;
    let profile = PROFILES.into_iter().find(|known| *known == profile)?;
    let mut set = AttributeSet::default();
    set.set_number(cka::CLASS, class::PROFILE);
    set.set_number(cka::PROFILE_ID, profile);
    set.set_flag(cka::TOKEN, true);
    for never in [
        cka::PRIVATE,
        cka::MODIFIABLE,
        cka::COPYABLE,
        cka::DESTROYABLE,
    ] {
        set.set_flag(never, false);
    }
    Some(set.encode())
}

/// The handles of those that have all of `template`; nothing if it is not about profiles.
pub(crate) fn find(template: Attributes<'_>) -> Option<Vec<u64>> {
    if template.number(cka::CLASS) != Some(class::PROFILE) {
        return None;
    }
    let handles = PROFILES.into_iter().map(|profile| FIRST_HANDLE + profile);
    let matches = |handle: &u64| {
        let own = attributes(*handle).unwrap_or_default();
        let own = Attributes::from_encoded(&own);
        template
            .iter()
            .all(|(number, value)| own.get(number) == Some(value))
    };
    Some(handles.filter(matches).collect())
}
