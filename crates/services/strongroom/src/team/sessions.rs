//! Ends the role sessions of a user who is being removed.
//!
//! A session's token names that user, unless version 0.5.0 or earlier issued it. Only the audit log
//! ties those sessions to the user.

use std::collections::BTreeSet;

use strongroom_aws::error::KmsException;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, log_failure, refuse_with};
use strongroom_core::identity::ended_sessions;
use strongroom_service_cloudtrail::search::{Gap, Sessions, sessions_of};
use strongroom_store::StoreVersion;

const REMEDY: &str = "revoke the sessions of each role that the user could assume";

/// Refuses the removal while a program that ignores ended sessions can use the store.
pub(super) fn require_endable(call: &Call<'_>) -> Result<(), Failure> {
    let refuse: fn(String) -> Failure = |cause| {
        let message = format!(
            "{cause} Nothing was changed. To end the access now, attach the policy AWSDenyAll to \
             the user, and {REMEDY}."
        );
        refuse_with(KmsException::UnsupportedOperation, message)
    };
    let records = &call.kms.records;
    records.require_version(StoreVersion::V3, "Ending a user's role sessions", refuse)
}

/// Returns a note if some may stay valid. The caller must be allowed to delete the user.
pub(super) async fn end(call: &Call<'_>, user_id: &str) -> Result<Option<String>, Failure> {
    // An unreadable log must not keep a person from being removed.
    let Sessions {
        access_key_ids: mut origins,
        gaps,
    } = sessions_of(call, user_id).await.unwrap_or_else(|failure| {
        log_failure(&failure, call.request_id, call.op.name);
        Sessions {
            access_key_ids: BTreeSet::new(),
            gaps: [Gap::MissingRecords].into(),
        }
    });
    origins.insert(user_id.to_owned());
    ended_sessions::end(&call.kms.records, &origins).await?;
    Ok((!gaps.is_empty()).then(|| {
        format!(
            "The user's role sessions have ended, except any that version 0.5.0 or earlier issued: \
             the audit log does not show them all. To end those, {REMEDY}."
        )
    }))
}

/// Ends the sessions that `person` has started through an identity provider, and those that they started.
pub(super) async fn end_sign_ins(
    call: &Call<'_>,
    person: &str,
    is_dry_run: bool,
) -> Result<(), Failure> {
    let records = &call.kms.records;
    let refuse = |message| refuse_with(KmsException::UnsupportedOperation, message);
    records.require_version(StoreVersion::V4, "Ending a person's sessions", refuse)?;
    let origin = ended_sessions::origin_of_person(records, call.caller.account, person)?;
    if call.caller.origin() == Some(&origin) {
        let message = "You cannot remove yourself. Ask another administrator.";
        return Err(refuse_with(KmsException::Conflict, message));
    }
    match is_dry_run {
        true => Ok(()),
        false => ended_sessions::end(records, &[origin].into()).await,
    }
}
