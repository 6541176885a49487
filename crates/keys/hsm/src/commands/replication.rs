//! Replication of keys and users between clusters that were cloned from one backup. Such clusters
//! share a root key, so replicas stay sealed in transit.

use std::sync::Arc;

use strongroom_base::UnixMillis;
use strongroom_crypto::Unauthentic;
use strongroom_key_protocol::application::{self as api, Role, Service, TOKEN_SECONDS};
use strongroom_key_protocol::attribute::AttributeSet;
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::{Malformed, Reader};

use super::RequestContext;
use super::sharing::set_sharers;
use super::users::{describe_user, require_admin, user_event};
use crate::authorization::{Action, authorize};
use crate::changes::Edit;
use crate::hsm::Hsm;
use crate::jobs::PendingReply;
use crate::objects::{Object, is_key, locks};
use crate::records::{Record, Records, USERS_MAX};
use crate::users::{User, name};

const KEY: &[u8] = b"replica of a key";
/// Followed by the ID of the only cluster that can open the replica.
const KEY_FOR: &[u8] = b"replica of a key for ";
pub(super) const USER: &[u8] = b"replica of a user";
/// The opcodes in the audit log of AWS CloudHSM.
const EXPORT: &str = "CN_EXTRACT_MASKED_OBJECT_USER";
const IMPORT: &str = "CN_INSERT_MASKED_OBJECT_USER";

impl Hsm {
    pub(super) fn export_key_replica(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        key: u64,
        destination: Option<&[u8]>,
    ) -> Result<(), ErrorCode> {
        let object = context.object(key);
        // An admin's export does not pass through `authorize`.
        context.note_use(Action::Replicate, object.as_deref());
        let object = object.filter(|object| is_key(object.class()));
        let object = object.ok_or(ErrorCode::KeyHandleInvalid)?;
        if !context.is_admin() {
            authorize(context, Action::Replicate, Some(&object))?;
        } else if object.quorum(Service::KeyManagement) == 0 {
            // The quorum that can reset the owner's password can already use the key.
            context.require_approval(Service::User)?;
        } else {
            return Err(ErrorCode::ActionProhibited);
        }
        if object.is_session_object() || object.is_quorum_key() && destination.is_none() {
            return Err(ErrorCode::ActionProhibited);
        }
        let sharers = context.state.records().existing_sharers(object.sharers());
        let mut set = AttributeSet::from_attributes(object.attributes());
        set_sharers(&mut set, &sharers);
        let object = object.with(&set)?;
        let handle = object.handle;
        let content = [handle.to_be_bytes().as_slice(), &object.encode()].concat();
        let replica = match destination {
            Some(destination) => {
                let approvers = context.state.records().approvers_digest(&object);
                let content = [approvers.as_slice(), &content].concat();
                self.seal_replica(context, &[KEY_FOR, destination].concat(), &content)
            }
            None => self.seal_replica(context, KEY, &content),
        };
        self.commit(
            context,
            pending,
            Vec::new(),
            context.audit_event(EXPORT, handle),
            replica,
        );
        Ok(())
    }

    pub(super) fn import_key_replica(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::ImportKeyReplica<'_>,
    ) -> Result<(), ErrorCode> {
        let caller = context.user_id()?;
        let for_this_cluster = [KEY_FOR, context.state.label.as_bytes()].concat();
        let (approvers, content) =
            match self.open_replica(context, &for_this_cluster, command.sealed) {
                Ok(content) => {
                    let (approvers, rest) = content
                        .split_first_chunk::<32>()
                        .ok_or(ErrorCode::DataInvalid)?;
                    (Some(*approvers), rest.to_vec())
                }
                Err(_) => (None, self.open_replica(context, KEY, command.sealed)?),
            };
        let (handle, object) = content.split_first_chunk().ok_or(ErrorCode::DataInvalid)?;
        let object = Object::decode(u64::from_be_bytes(*handle), object);
        let object = object.map_err(|Malformed| ErrorCode::DataInvalid)?;
        if !context.is_admin() && object.owner != caller {
            return Err(ErrorCode::KeyHandleInvalid);
        }
        check_users(&object, &context.state.records())?;
        // The usual code of a reservation would say that this cluster already has the key.
        context
            .check_reservation(&pending, Some(object.owner))
            .map_err(|_| ErrorCode::KeyFunctionNotPermitted)?;
        check_approvers(&object, approvers, &context.state.records())?;
        let mut set = AttributeSet::from_attributes(object.attributes());
        if !context.is_admin() {
            locks::drop_trust(&mut set);
        }
        let object = object.with(&set)?;
        let snapshot = object.snapshot();
        self.commit_new(context, pending, IMPORT, vec![object], snapshot)
    }

    pub(super) fn export_user_replica(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::ExportUserReplica<'_>,
    ) -> Result<(), ErrorCode> {
        require_admin(context)?;
        let name = name(command.name)?;
        let records = context.state.records();
        let user = records.user_named(command.role, &name);
        // The other cluster may be on a server with an older stored version.
        let content = user
            .ok_or(ErrorCode::ArgumentsBad)?
            .without_history()
            .encode();
        drop(records);
        let replica = self.seal_replica(context, USER, &content);
        self.commit(
            context,
            pending,
            Vec::new(),
            user_event(context, EXPORT, &name),
            replica,
        );
        Ok(())
    }

    pub(super) fn import_user_replica(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::ImportUserReplica<'_>,
    ) -> Result<(), ErrorCode> {
        require_admin(context)?;
        let content = self.open_replica(context, USER, command.sealed)?;
        let user = User::decode(&content).map_err(|Malformed| ErrorCode::DataInvalid)?;
        // Keys still name a deleted user, who becomes their approver again.
        context.require_approval_of_credentials(user.role, Some(user.id))?;
        let records = context.state.records();
        let is_known = records.user_named(user.role, &user.name).is_some();
        if is_known || records.user(user.id).is_some() {
            return Err(ErrorCode::ActionProhibited);
        }
        if records.user_count() >= USERS_MAX {
            return Err(ErrorCode::DeviceMemory);
        }
        let (_, index) = records.next_user(&*self.random);
        drop(records);
        // The user keeps its id, which replicated keys name as their owner.
        let user = user.with_index(index);
        let (event, reply) = (
            user_event(context, IMPORT, &user.name),
            describe_user(&user),
        );
        let edits = vec![Edit::create(Record::User(Arc::new(user)))];
        self.commit(context, pending, edits, event, reply);
        Ok(())
    }

    fn seal_replica(
        &self,
        context: &RequestContext<'_>,
        kind: &[u8],
        content: &[u8],
    ) -> api::Replica {
        let created = self.clock.now().0.to_be_bytes();
        let content = [created.as_slice(), content].concat();
        let key = &context.state.keys.replicas;
        api::Replica {
            sealed: key.seal(&*self.random, kind, &content),
        }
    }

    /// Opens a replica. It must be recent, because an old one could restore a key's former
    /// attributes or a user's former password.
    pub(super) fn open_replica(
        &self,
        context: &RequestContext<'_>,
        kind: &[u8],
        sealed: &[u8],
    ) -> Result<Vec<u8>, ErrorCode> {
        let opened = context.state.keys.replicas.open(kind, sealed);
        let opened = opened.map_err(|Unauthentic| ErrorCode::DataInvalid)?;
        let mut reader = Reader::new(opened.expose());
        let created = reader.field().map_err(|Malformed| ErrorCode::DataInvalid)?;
        let age = self.clock.now().since(UnixMillis(created));
        if age.as_secs() > TOKEN_SECONDS.into() {
            return Err(ErrorCode::DataInvalid);
        }
        let content = opened.expose().get(size_of::<i64>()..);
        Ok(content.unwrap_or_default().to_vec())
    }
}

/// Checks that the key is new here, and that its owner and sharers exist. They are matched by id,
/// because the same name could belong to a different user.
fn check_users(object: &Object, records: &Records) -> Result<(), ErrorCode> {
    let exists = |user: u32| {
        let user = records.user(user);
        user.is_some_and(|user| user.role == Role::CryptoUser)
    };
    if records.object(object.handle).is_some() {
        return Err(ErrorCode::ActionProhibited);
    }
    match exists(object.owner) && object.sharers().all(exists) {
        true => Ok(()),
        false => Err(ErrorCode::ArgumentsBad),
    }
}

/// Checks that a key with a quorum has the same approvers here as in its source, whose digest is
/// `approvers`. Before the first such key arrives, one admin can replace every signing key.
fn check_approvers(
    key: &Object,
    approvers: Option<[u8; 32]>,
    records: &Records,
) -> Result<(), ErrorCode> {
    if !key.is_quorum_key() {
        Ok(())
    } else if !records.can_admins_approve() {
        Err(ErrorCode::TooFewAdmins)
    } else if approvers != Some(records.approvers_digest(key)) {
        Err(ErrorCode::ApproversDiffer)
    } else {
        Ok(())
    }
}
