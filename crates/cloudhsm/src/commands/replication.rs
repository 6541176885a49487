//! Keys and users go from one cluster to another that comes from the same backup. Both have one root key: what the one seals, the
//! other opens, and nobody between them does.

use std::sync::Arc;

use strongroom_base::UnixMillis;
use strongroom_crypto::Unauthentic;
use strongroom_hsm_api::application::{self as api, Role, Service, TOKEN_SECONDS};
use strongroom_hsm_api::attribute::AttributeSet;
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::wire::{Malformed, Reader};

use super::Visit;
use super::sharing::set_sharers;
use super::users::{about_user, require_admin, show};
use crate::authorization::{Act, decide};
use crate::changes::Edit;
use crate::hsm::Hsm;
use crate::jobs::Ask;
use crate::objects::{Object, is_key, locks};
use crate::records::{Record, Records, USERS_MAX};
use crate::users::{User, name};

const KEY: &[u8] = b"replica of a key";
const USER: &[u8] = b"replica of a user";
/// As AWS CloudHSM's log names them.
const GIVE: &str = "CN_EXTRACT_MASKED_OBJECT_USER";
const TAKE: &str = "CN_INSERT_MASKED_OBJECT_USER";

impl Hsm {
    pub(super) fn give_key(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::ExportKeyReplica,
    ) -> Result<(), ErrorCode> {
        let object = visit.object(command.key);
        let object = object.filter(|object| is_key(object.class()));
        let object = object.ok_or(ErrorCode::KeyHandleInvalid)?;
        if !visit.is_admin() {
            decide(visit, Act::Replicate, Some(&object))?;
        } else if object.quorum(Service::KeyManagement) == 0 {
            // Who may give its owner another password could use the key, too.
            visit.require_approval(Service::User)?;
        } else {
            return Err(ErrorCode::ActionProhibited);
        }
        if object.is_of_session() {
            return Err(ErrorCode::ActionProhibited);
        }
        let sharers = visit.open.records().existing_sharers(object.sharers());
        let mut set = AttributeSet::from_attributes(object.attributes());
        set_sharers(&mut set, &sharers);
        let object = object.with(&set)?;
        let handle = object.handle;
        let content = [handle.to_be_bytes().as_slice(), &object.encode()].concat();
        let replica = self.seal_replica(visit, KEY, &content);
        self.store(
            visit,
            ask,
            Vec::new(),
            visit.happened(GIVE, handle),
            replica,
        );
        Ok(())
    }

    pub(super) fn take_key(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::ImportKeyReplica<'_>,
    ) -> Result<(), ErrorCode> {
        let caller = visit.user_id()?;
        let content = self.open_replica(visit, KEY, command.sealed)?;
        let (handle, object) = content.split_first_chunk().ok_or(ErrorCode::DataInvalid)?;
        let object = Object::decode(u64::from_be_bytes(*handle), object);
        let object = object.map_err(|Malformed| ErrorCode::DataInvalid)?;
        if !visit.is_admin() && object.owner != caller {
            return Err(ErrorCode::KeyHandleInvalid);
        }
        check_users(&object, &visit.open.records())?;
        let mut set = AttributeSet::from_attributes(object.attributes());
        if !visit.is_admin() {
            locks::drop_trust(&mut set);
        }
        let object = object.with(&set)?;
        let snapshot = object.snapshot();
        self.keep(visit, ask, TAKE, vec![object], snapshot)
    }

    pub(super) fn give_user(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::ExportUserReplica<'_>,
    ) -> Result<(), ErrorCode> {
        require_admin(visit)?;
        let name = name(command.name)?;
        let records = visit.open.records();
        let user = records.user_named(command.role, &name);
        let content = user.ok_or(ErrorCode::ArgumentsBad)?.encode();
        drop(records);
        let replica = self.seal_replica(visit, USER, &content);
        self.store(
            visit,
            ask,
            Vec::new(),
            about_user(visit, GIVE, &name),
            replica,
        );
        Ok(())
    }

    pub(super) fn take_user(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::ImportUserReplica<'_>,
    ) -> Result<(), ErrorCode> {
        require_admin(visit)?;
        let content = self.open_replica(visit, USER, command.sealed)?;
        let user = User::decode(&content).map_err(|Malformed| ErrorCode::DataInvalid)?;
        visit.require_approval_of_credentials(user.role)?;
        let records = visit.open.records();
        let is_known = records.user_named(user.role, &user.name).is_some();
        if is_known || records.user(user.id).is_some() {
            return Err(ErrorCode::ActionProhibited);
        }
        if records.user_count() >= USERS_MAX {
            return Err(ErrorCode::DeviceMemory);
        }
        let (_, place) = records.next_user(&*self.random);
        drop(records);
        // Its number stays: by that it owns keys that follow.
        let user = user.at(place);
        let (event, reply) = (about_user(visit, TAKE, &user.name), show(&user));
        let edits = vec![Edit::create(Record::User(Arc::new(user)))];
        self.store(visit, ask, edits, event, reply);
        Ok(())
    }

    fn seal_replica(&self, visit: &Visit<'_>, kind: &[u8], content: &[u8]) -> api::Replica {
        let made = self.clock.now().0.to_be_bytes();
        let content = [made.as_slice(), content].concat();
        let key = &visit.open.cluster.replicas;
        api::Replica {
            sealed: key.seal(&*self.random, kind, &content),
        }
    }

    /// What another cluster sealed a short time ago: older keys may have had other attributes, and older users other passwords.
    fn open_replica(
        &self,
        visit: &Visit<'_>,
        kind: &[u8],
        sealed: &[u8],
    ) -> Result<Vec<u8>, ErrorCode> {
        let opened = visit.open.cluster.replicas.open(kind, sealed);
        let opened = opened.map_err(|Unauthentic| ErrorCode::DataInvalid)?;
        let mut reader = Reader::new(opened.expose());
        let made = reader.field().map_err(|Malformed| ErrorCode::DataInvalid)?;
        let age = self.clock.now().since(UnixMillis(made));
        if age.as_secs() > TOKEN_SECONDS.into() {
            return Err(ErrorCode::DataInvalid);
        }
        let content = opened.expose().get(size_of::<i64>()..);
        Ok(content.unwrap_or_default().to_vec())
    }
}

/// Whoever uses the key elsewhere must be here, and be the same user: a name alone could be anybody's.
fn check_users(object: &Object, records: &Records) -> Result<(), ErrorCode> {
    let is_here = |user: u32| {
        let user = records.user(user);
        user.is_some_and(|user| user.role == Role::CryptoUser)
    };
    if records.object(object.handle).is_some() {
        return Err(ErrorCode::ActionProhibited);
    }
    match is_here(object.owner) && object.sharers().all(is_here) {
        true => Ok(()),
        false => Err(ErrorCode::ArgumentsBad),
    }
}
