//! The lifetime of an endpoint's certificates, which is kept in one of its tags.

use strongroom_aws::error::Refusal;
use strongroom_core::storage::records::TagRecord;

use super::invalid;
use crate::acm_pca::issuance::SHORT_LIVED_SECONDS_MAX;
use crate::acm_pca::records::AuthorityRecord;

/// The key of the tag.
pub(super) const TAG: &str = "strongroom:lifetime";

const HOUR_SECONDS: i64 = 60 * 60;
const DAY_SECONDS: i64 = 24 * HOUR_SECONDS;
/// Some clients renew after 60 days without reading the certificate.
const DAYS_DEFAULT: i64 = 90;
/// Apple's systems reject a TLS certificate that is valid for more than 825 days, backdating included.
const DAYS_MAX: i64 = 824;

/// Returns the seconds for which an endpoint with these tags issues from `authority`. Errors:
/// ValidationException.
pub(super) fn seconds(tags: &[TagRecord], authority: &AuthorityRecord) -> Result<i64, Refusal> {
    let Some(tag) = tags.iter().find(|tag| tag.key == TAG) else {
        return Ok(match authority.is_short_lived {
            true => SHORT_LIVED_SECONDS_MAX,
            false => DAYS_DEFAULT * DAY_SECONDS,
        });
    };
    match parse(&tag.value) {
        None => Err(invalid(format!(
            "The tag {TAG} must be a number of hours or days from 1h to {DAYS_MAX}d, such as 90d."
        ))),
        Some(seconds) if authority.is_short_lived && seconds > SHORT_LIVED_SECONDS_MAX => {
            Err(invalid(format!(
                "The CA issues only short-lived certificates. Set the tag {TAG} to at most 7d."
            )))
        }
        Some(seconds) => Ok(seconds),
    }
}

/// Checks that a move between these CAs does not shorten the lifetime by default, because clients
/// with a fixed schedule would then renew too late. Errors: ValidationException.
pub(super) fn check_move(
    tags: &[TagRecord],
    from: &AuthorityRecord,
    to: &AuthorityRecord,
) -> Result<(), Refusal> {
    if to.is_short_lived && !from.is_short_lived && tags.iter().all(|tag| tag.key != TAG) {
        return Err(invalid(format!(
            "The new CA issues for at most 7 days instead of {DAYS_DEFAULT}. If all clients renew \
             that often, use TagResource to set the tag {TAG} to 7d together with the CA."
        )));
    }
    Ok(())
}

fn parse(text: &str) -> Option<i64> {
    let (count, unit) = match text.strip_suffix('h') {
        Some(hours) => (hours, HOUR_SECONDS),
        None => (text.strip_suffix('d')?, DAY_SECONDS),
    };
    let seconds = i64::from(count.parse::<u32>().ok()?) * unit;
    (HOUR_SECONDS..=DAYS_MAX * DAY_SECONDS)
        .contains(&seconds)
        .then_some(seconds)
}
