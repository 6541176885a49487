//! Key sharing, per-key quorums and trusted keys.

use std::sync::Arc;

use strongroom_key_protocol::application::{self as api, QUORUM_MAX, Role, Service};
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, class};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::{LIST_MAX, List};

use super::RequestContext;
use super::users::require_admin;
use crate::authorization::{Action, authorize};
use crate::changes::AuditEvent;
use crate::disclosure;
use crate::hsm::Hsm;
use crate::jobs::PendingReply;
use crate::objects::{decode_sharers, is_key};
use crate::records::Records;
use crate::users::name;

/// The maximum number of users that a key is shared with.
const SHARERS_MAX: usize = 64;
const SHARE: &str = "CN_SHARE_OBJECT";

impl Hsm {
    pub(super) fn share_key(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::ShareKey<'_>,
    ) -> Result<(), ErrorCode> {
        self.change_sharers(
            context,
            pending,
            (command.key, command.name),
            |sharers, user| {
                if !sharers.contains(&user) {
                    sharers.push(user);
                }
            },
        )
    }

    pub(super) fn unshare_key(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::UnshareKey<'_>,
    ) -> Result<(), ErrorCode> {
        self.change_sharers(
            context,
            pending,
            (command.key, command.name),
            |sharers, user| {
                sharers.retain(|sharer| *sharer != user);
            },
        )
    }

    fn change_sharers(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        (key, user_name): (u64, &[u8]),
        change: impl FnOnce(&mut Vec<u32>, u32),
    ) -> Result<(), ErrorCode> {
        let object = context.object(key).ok_or(ErrorCode::KeyHandleInvalid)?;
        authorize(context, Action::Share, Some(&object))?;
        if object.is_session_object() || object.class() == class::PUBLIC_KEY {
            return Err(ErrorCode::ActionProhibited);
        }
        let user_name = name(user_name)?;
        let user = crypto_user(&context.state.records(), &user_name, object.owner)?;
        let mut sharers = context.state.records().existing_sharers(object.sharers());
        let before = sharers.len();
        change(&mut sharers, user);
        let mut set = AttributeSet::from_attributes(object.attributes());
        set_sharers(&mut set, &sharers);
        match check_quorum(&set) {
            // A key with too few users for its quorum may regain them one at a time.
            Err(ErrorCode::TooFewApprovers) if sharers.len() > before => {}
            checked => checked?,
        }
        if sharers.len() < before && context.state.records().needs_vote_of(&object, user) {
            return Err(ErrorCode::TooFewApprovers);
        }
        let event = AuditEvent {
            subject: user_name,
            ..context.audit_event(SHARE, object.handle)
        };
        self.commit_modified(context, pending, event, &object, object.with(&set)?, ())
    }

    pub(super) fn set_trusted(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::SetTrusted,
    ) -> Result<(), ErrorCode> {
        require_admin(context)?;
        let object = context.state.records().object(command.key).cloned();
        let object = object.filter(|object| is_key(object.class()));
        let object = object.ok_or(ErrorCode::KeyHandleInvalid)?;
        let mut set = AttributeSet::from_attributes(object.attributes());
        if set.get(cka::TRUSTED).is_none() {
            return Err(ErrorCode::AttributeTypeInvalid);
        }
        context.require_override(&object)?;
        set.set_flag(cka::TRUSTED, command.is_trusted);
        let event = context.audit_event("CN_MODIFY_OBJECT", object.handle);
        self.commit_modified(context, pending, event, &object, object.with(&set)?, ())
    }

    pub(super) fn exposes_wrapped_keys(
        &self,
        context: &RequestContext<'_>,
        command: &api::ExposesWrappedKeys,
    ) -> Result<bool, ErrorCode> {
        require_admin(context)?;
        let key = context
            .object(command.key)
            .ok_or(ErrorCode::KeyHandleInvalid)?;
        Ok(disclosure::exposes_wrapped_keys(&key))
    }

    pub(super) fn get_access(
        &self,
        context: &RequestContext<'_>,
        command: &api::GetAccess,
    ) -> Result<api::Access, ErrorCode> {
        let object = context.object(command.key);
        let authorized = authorize(context, Action::Read, object.as_deref())?;
        let object = authorized.object();
        let records = context.state.records();
        // Deleted users are omitted.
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
        context: &RequestContext<'_>,
        command: &api::ListKeys,
    ) -> Result<api::Keys, ErrorCode> {
        require_admin(context)?;
        let records = context.state.records();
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

/// Resolves the user names in `SHARE_WITH` to ids, and checks that the key's quorum is reachable.
///
/// # Errors
/// [`ErrorCode::AttributeValueInvalid`] for an unknown name or an invalid quorum,
/// and [`ErrorCode::TemplateInconsistent`] for a shared session object. For a key with a quorum for
/// management alone, [`ErrorCode::TooFewApprovers`] if too few of its users have a signing key.
/// For a key with any quorum, [`ErrorCode::TooFewAdmins`] if too few admins have one.
pub(super) fn resolve_sharers(
    set: &mut AttributeSet,
    owner: u32,
    records: &Records,
) -> Result<(), ErrorCode> {
    if let Some(names) = set.take(cka::SHARE_WITH) {
        let mut sharers = Vec::new();
        let names = names.split(|byte| *byte == b',');
        for user_name in names.filter(|name| !name.is_empty()) {
            let user = name(user_name).and_then(|name| crypto_user(records, &name, owner));
            sharers.push(user.map_err(|_| ErrorCode::AttributeValueInvalid)?);
        }
        if !set.flag(cka::TOKEN) {
            return Err(ErrorCode::TemplateInconsistent);
        }
        set_sharers(set, &records.existing_sharers(sharers.into_iter()));
    }
    check_quorum(set).map_err(|_| ErrorCode::AttributeValueInvalid)?;
    // Applications have no signing key, so the number of users says too little.
    if let (Some(needed @ 1..), None | Some(0)) =
        (set.number(cka::MANAGE_QUORUM), set.number(cka::USE_QUORUM))
    {
        let users = decode_sharers(set.get(cka::SHARED_WITH).unwrap_or_default()).chain([owner]);
        if u64::try_from(records.count_votes(users)).is_ok_and(|votes| votes < needed) {
            return Err(ErrorCode::TooFewApprovers);
        }
    }
    // A sole admin could create a second one, approve as both, and override the key's quorum.
    if matches!(set.number(cka::MANAGE_QUORUM), Some(1..)) && !records.can_admins_approve() {
        return Err(ErrorCode::TooFewAdmins);
    }
    Ok(())
}

/// Returns the id of the crypto user `name`, who must not be the owner.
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

/// Checks that a quorum for use comes with one for management, and that the key has enough users.
fn check_quorum(set: &AttributeSet) -> Result<(), ErrorCode> {
    let sharers = set.get(cka::SHARED_WITH).unwrap_or_default();
    let sharers = sharers.len() / size_of::<u64>();
    if sharers > SHARERS_MAX {
        return Err(ErrorCode::DeviceMemory);
    }
    let number = |attribute| set.number(attribute).unwrap_or(0);
    let (manage, use_) = (number(cka::MANAGE_QUORUM), number(cka::USE_QUORUM));
    let users = u64::try_from(sharers).unwrap_or(u64::MAX).saturating_add(1);
    let reachable = 2..=users.min(QUORUM_MAX.into());
    let is_use_valid = use_ == 0 || reachable.contains(&use_);
    if (manage, use_) == (0, 0) || reachable.contains(&manage) && is_use_valid {
        Ok(())
    } else {
        Err(ErrorCode::TooFewApprovers)
    }
}
