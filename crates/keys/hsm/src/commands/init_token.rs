//! Token initialization (PKCS#11 3.1 §5.5.7), which test suites use to reset a token. Only a
//! development HSM supports it, and not while its cluster is protected.

use std::sync::Arc;

use strongroom_key_protocol::application::{self as api, Role};
use strongroom_key_protocol::attribute::{self as cka, Attributes};
use strongroom_key_protocol::error::ErrorCode;

use super::RequestContext;
use super::users::require_admin;
use crate::changes::Edit;
use crate::hsm::Hsm;
use crate::jobs::PendingReply;
use crate::records::{Record, user_record};

const INIT_TOKEN: &str = "CN_INIT_TOKEN";
/// The maximum length of a token label, in bytes.
const LABEL_LENGTH_MAX: usize = 32;
/// The maximum number of records that one command deletes.
const DELETIONS_MAX: usize = 2;

fn require_development(context: &RequestContext<'_>) -> Result<(), ErrorCode> {
    require_admin(context)?;
    match context.state.is_for_development && !context.state.records().is_protected() {
        true => Ok(()),
        false => Err(ErrorCode::FunctionNotSupported),
    }
}

impl Hsm {
    pub(super) fn clear_token(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        _: &api::ClearToken,
    ) -> Result<(), ErrorCode> {
        require_development(context)?;
        let records = context.state.records();
        // No approval covers all keys at once, so each must be destroyed first.
        if records.has_quorum_key() {
            return Err(ErrorCode::QuorumRequired);
        }
        let objects = records.matching(Attributes::empty(), 0);
        let objects = objects.filter(|object| object.flag(cka::DESTROYABLE));
        let users = records.users_after(0).into_iter();
        let users = users.filter(|user| {
            user.role == Role::CryptoUser && !records.is_needed_user(user_record(user.index))
        });
        let ids = objects.map(|object| object.handle);
        let ids = ids.chain(users.map(|user| user_record(user.index)));
        let edits: Vec<_> = ids
            .take(DELETIONS_MAX)
            .map(|id| Edit::delete(&records, id))
            .collect();
        drop(records);
        let reply = api::Cleared {
            has_more: !edits.is_empty(),
        };
        self.commit(
            context,
            pending,
            edits,
            context.audit_event(INIT_TOKEN, 0),
            reply,
        );
        Ok(())
    }

    pub(super) fn set_token_label(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::SetTokenLabel<'_>,
    ) -> Result<(), ErrorCode> {
        require_development(context)?;
        let label = std::str::from_utf8(command.label).map_err(|_| ErrorCode::ArgumentsBad)?;
        if label.len() > LABEL_LENGTH_MAX {
            return Err(ErrorCode::ArgumentsBad);
        }
        let records = context.state.records();
        // Applications find the token by its label.
        if records.has_quorum_key() {
            return Err(ErrorCode::QuorumRequired);
        }
        let edits = vec![Edit::put(&records, Record::Label(label.into()))];
        drop(records);
        self.commit(
            context,
            pending,
            edits,
            context.audit_event(INIT_TOKEN, 0),
            (),
        );
        Ok(())
    }
}
