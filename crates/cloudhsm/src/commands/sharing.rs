//! Who uses a key besides its owner, who must approve that, and which keys admins trust.

use std::sync::Arc;

use strongroom_hsm_api::application::{self as api, QUORUM_MAX, Role, Service};
use strongroom_hsm_api::attribute::{self as cka, AttributeSet, class};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::wire::{LIST_MAX, List};

use super::Visit;
use super::users::require_admin;
use crate::authorization::{Act, decide};
use crate::changes::Happened;
use crate::disclosure;
use crate::hsm::Hsm;
use crate::jobs::Ask;
use crate::objects::is_key;
use crate::records::Records;
use crate::users::name;

/// The most users that a key is shared with.
const SHARERS_MAX: usize = 64;
const SHARE: &str = "CN_SHARE_OBJECT";

impl Hsm {
    pub(super) fn share_key(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::ShareKey<'_>,
    ) -> Result<(), ErrorCode> {
        self.change_sharers(visit, ask, (command.key, command.name), |sharers, user| {
            if !sharers.contains(&user) {
                sharers.push(user);
            }
        })
    }

    pub(super) fn unshare_key(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::UnshareKey<'_>,
    ) -> Result<(), ErrorCode> {
        self.change_sharers(visit, ask, (command.key, command.name), |sharers, user| {
            sharers.retain(|sharer| *sharer != user);
        })
    }

    fn change_sharers(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        (key, with): (u64, &[u8]),
        change: impl FnOnce(&mut Vec<u32>, u32),
    ) -> Result<(), ErrorCode> {
        let object = visit.object(key).ok_or(ErrorCode::KeyHandleInvalid)?;
        decide(visit, Act::Share, Some(&object))?;
        if object.is_of_session() || object.class() == class::PUBLIC_KEY {
            return Err(ErrorCode::ActionProhibited);
        }
        let with = name(with)?;
        let user = crypto_user(&visit.open.records(), &with, object.owner)?;
        let mut sharers = visit.open.records().existing_sharers(object.sharers());
        let before = sharers.len();
        change(&mut sharers, user);
        let mut set = AttributeSet::from_attributes(object.attributes());
        set_sharers(&mut set, &sharers);
        match check_quorum(&set) {
            // A key that is short of users regains them one at a time.
            Err(ErrorCode::TooFewApprovers) if sharers.len() > before => {}
            checked => checked?,
        }
        let event = Happened {
            subject: with,
            ..visit.happened(SHARE, object.handle)
        };
        self.keep_changed(visit, ask, event, &object, object.with(&set)?, ())
    }

    pub(super) fn set_trusted(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::SetTrusted,
    ) -> Result<(), ErrorCode> {
        require_admin(visit)?;
        let object = visit.open.records().object(command.key).cloned();
        let object = object.filter(|object| is_key(object.class()));
        let object = object.ok_or(ErrorCode::KeyHandleInvalid)?;
        let mut set = AttributeSet::from_attributes(object.attributes());
        if set.get(cka::TRUSTED).is_none() {
            return Err(ErrorCode::AttributeTypeInvalid);
        }
        set.set_flag(cka::TRUSTED, command.is_trusted);
        let event = visit.happened("CN_MODIFY_OBJECT", object.handle);
        self.keep_changed(visit, ask, event, &object, object.with(&set)?, ())
    }

    pub(super) fn exposes_wrapped_keys(
        &self,
        visit: &Visit<'_>,
        command: &api::ExposesWrappedKeys,
    ) -> Result<bool, ErrorCode> {
        require_admin(visit)?;
        let key = visit
            .object(command.key)
            .ok_or(ErrorCode::KeyHandleInvalid)?;
        Ok(disclosure::exposes_wrapped_keys(&key))
    }

    pub(super) fn get_access(
        &self,
        visit: &Visit<'_>,
        command: &api::GetAccess,
    ) -> Result<api::Access, ErrorCode> {
        let object = visit.object(command.key);
        let allowed = decide(visit, Act::See, object.as_deref())?;
        let object = allowed.object();
        let records = visit.open.records();
        // A user who was deleted is nobody.
        let name_of = |user| records.user(user).map(|user| user.name.clone());
        Ok(api::Access {
            owner: name_of(object.owner).unwrap_or_default(),
            shared_with: List(object.sharers().filter_map(name_of).collect()),
            manage_quorum: object.quorum(Service::KeyManagement),
            use_quorum: object.quorum(Service::KeyUsage),
        })
    }

    pub(super) fn list_keys(
        &self,
        visit: &Visit<'_>,
        command: &api::ListKeys,
    ) -> Result<api::Keys, ErrorCode> {
        require_admin(visit)?;
        let records = visit.open.records();
        let mut keys = records
            .matching(cka::Attributes::empty(), command.after)
            .filter(|object| is_key(object.class()))
            .map(|object| api::Key {
                handle: object.handle,
                is_trusted: object.flag(cka::TRUSTED),
            })
            .peekable();
        let page = keys.by_ref().take(LIST_MAX).collect();
        Ok(api::Keys {
            keys: List(page),
            has_more: keys.peek().is_some(),
        })
    }
}

/// Makes of the names in a template the numbers of users, and refuses a quorum that could never be had.
///
/// # Errors
/// [`ErrorCode::AttributeValueInvalid`] for unknown names and impossible numbers.
pub(super) fn settle(
    set: &mut AttributeSet,
    owner: u32,
    records: &Records,
) -> Result<(), ErrorCode> {
    if let Some(names) = set.take(cka::SHARE_WITH) {
        let mut sharers = Vec::new();
        let names = names.split(|byte| *byte == b',');
        for with in names.filter(|name| !name.is_empty()) {
            let user = name(with).and_then(|name| crypto_user(records, &name, owner));
            sharers.push(user.map_err(|_| ErrorCode::AttributeValueInvalid)?);
        }
        if !set.flag(cka::TOKEN) {
            return Err(ErrorCode::TemplateInconsistent);
        }
        set_sharers(set, &records.existing_sharers(sharers.into_iter()));
    }
    check_quorum(set).map_err(|_| ErrorCode::AttributeValueInvalid)
}

/// Another crypto user than the owner.
fn crypto_user(records: &Records, name: &str, owner: u32) -> Result<u32, ErrorCode> {
    let user = records.user_named(Role::CryptoUser, name);
    let user = user.map(|user| user.id).filter(|user| *user != owner);
    user.ok_or(ErrorCode::ArgumentsBad)
}

pub(super) fn set_sharers(set: &mut AttributeSet, sharers: &[u32]) {
    let numbers = sharers
        .iter()
        .flat_map(|user| u64::from(*user).to_be_bytes());
    match sharers {
        [] => drop(set.take(cka::SHARED_WITH)),
        _ => set.set(cka::SHARED_WITH, numbers.collect::<Vec<u8>>()),
    }
}

/// Both numbers are there or none, and the owner and those whom it is shared with are enough for them.
fn check_quorum(set: &AttributeSet) -> Result<(), ErrorCode> {
    let sharers = set.get(cka::SHARED_WITH).unwrap_or_default();
    let sharers = sharers.len() / size_of::<u64>();
    if sharers > SHARERS_MAX {
        return Err(ErrorCode::DeviceMemory);
    }
    let number = |attribute| set.number(attribute).unwrap_or(0);
    let (manage, use_) = (number(cka::MANAGE_QUORUM), number(cka::USE_QUORUM));
    let people = u64::try_from(sharers).unwrap_or(u64::MAX).saturating_add(1);
    let can_be_had = 2..=people.min(QUORUM_MAX.into());
    if (manage, use_) == (0, 0) || can_be_had.contains(&manage) && can_be_had.contains(&use_) {
        Ok(())
    } else {
        Err(ErrorCode::TooFewApprovers)
    }
}
