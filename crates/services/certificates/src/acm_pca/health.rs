//! The health conditions of a certificate authority and its CRL.

use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_core::failure::Failure;
use strongroom_core::unsealed::Core;
use strongroom_health::{Condition, EXPIRY_NOTICE, Finding};

use super::crls::Crl;
use super::keys;
use super::records::AuthorityRecord;

const RENEW: &str = "import a new certificate for the CA, or retire the CA by deleting it";

/// Reports the expiry of a CA that is neither disabled nor deleted.
pub(super) fn of_authority(core: &Core, authority: &AuthorityRecord) -> Option<Finding> {
    let is_in_use = !authority.is_disabled && authority.restorable_until.is_none();
    let end = UnixMillis::from(authority.expires.filter(|_| is_in_use)?);
    let (condition, verb) = match core.later_time() {
        now if end < now => (Condition::CaExpired, "expired"),
        now if end <= now.plus(EXPIRY_NOTICE) => (Condition::CaExpiring, "expires"),
        _ => return None,
    };
    let (arn, end) = (authority.arn(), iso8601(end));
    let cause = format!("the certificate or chain of {arn} {verb} at {end}");
    let finding = condition.found(cause, RENEW);
    Some(finding.in_account(authority.name.account))
}

/// Reports the outcome of a refresh that began at `started`. CRLs live for days, so one is reported
/// when it cannot be renewed, rather than when it is about to expire.
pub(super) fn of_crl(
    core: &Core,
    authority: &AuthorityRecord,
    refreshed: &Result<Option<Crl>, Failure>,
    started: UnixMillis,
) -> Option<Finding> {
    let arn = authority.arn();
    let is_key_usable = || keys::usable(core, authority).is_ok();
    let (condition, cause) = match refreshed {
        Ok(None) => return None,
        Ok(Some(crl)) if started.seconds() < crl.renewal_time() && is_key_usable() => return None,
        Ok(Some(crl)) => {
            let end = iso8601(UnixMillis(crl.period.not_after.saturating_mul(1000)));
            let cause = format!("the CRL of {arn} cannot be signed again, and expires at {end}");
            (Condition::CrlExpiring, cause)
        }
        Err(failure) => {
            let cause = format!("the CRL of {arn} cannot be signed: {failure}");
            (Condition::CrlUnavailable, cause)
        }
    };
    let next_step = match refreshed {
        Err(failure) if failure.is_damage() => {
            "have an operator repair the damaged record; see `strongroom status`".to_owned()
        }
        _ => format!(
            "make the CA's key {} usable: enable it, import its material or connect its key store",
            authority.key
        ),
    };
    let finding = condition.found(cause, next_step);
    Some(finding.in_account(authority.name.account))
}
