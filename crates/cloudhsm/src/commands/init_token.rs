//! A token is initialized anew (PKCS#11 3.1 §5.5.7), as programs do before their tests. Only an HSM for development lets them.

use std::sync::Arc;

use strongroom_hsm_api::application::{self as api, Role};
use strongroom_hsm_api::attribute::{self as cka, Attributes};
use strongroom_hsm_api::error::ErrorCode;

use super::Visit;
use super::users::require_admin;
use crate::changes::Edit;
use crate::hsm::Hsm;
use crate::jobs::Ask;
use crate::records::{Record, user_record};

const INIT_TOKEN: &str = "CN_INIT_TOKEN";
/// The longest name of a token, in bytes.
const LABEL_LENGTH_MAX: usize = 32;
/// What one change ends at most.
const ENDED_MAX: usize = 2;

fn require_development(visit: &Visit<'_>) -> Result<(), ErrorCode> {
    require_admin(visit)?;
    match visit.open.is_for_development {
        true => Ok(()),
        false => Err(ErrorCode::FunctionNotSupported),
    }
}

impl Hsm {
    pub(super) fn clear_token(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        _: &api::ClearToken,
    ) -> Result<(), ErrorCode> {
        require_development(visit)?;
        let records = visit.open.records();
        let objects = records.matching(Attributes::empty(), 0);
        let objects = objects.filter(|object| object.flag(cka::DESTROYABLE));
        let users = records.users_after(0).into_iter();
        let users = users.filter(|user| {
            user.role == Role::CryptoUser && !records.is_needed_user(user_record(user.place))
        });
        let ids = objects.map(|object| object.handle);
        let ids = ids.chain(users.map(|user| user_record(user.place)));
        let edits: Vec<_> = ids
            .take(ENDED_MAX)
            .map(|id| Edit::end(&records, id))
            .collect();
        drop(records);
        let reply = api::Cleared {
            has_more: !edits.is_empty(),
        };
        self.store(visit, ask, edits, visit.happened(INIT_TOKEN, 0), reply);
        Ok(())
    }

    pub(super) fn name_token(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::SetTokenLabel<'_>,
    ) -> Result<(), ErrorCode> {
        require_development(visit)?;
        let label = std::str::from_utf8(command.label).map_err(|_| ErrorCode::ArgumentsBad)?;
        if label.len() > LABEL_LENGTH_MAX {
            return Err(ErrorCode::ArgumentsBad);
        }
        let records = visit.open.records();
        let edits = vec![Edit::put(&records, Record::Label(label.into()))];
        drop(records);
        self.store(visit, ask, edits, visit.happened(INIT_TOKEN, 0), ());
        Ok(())
    }
}
