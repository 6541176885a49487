//! Describes the commands that use or manage keys.

use std::cell::Cell;
use std::sync::Arc;

use strongroom_base::hex;
use strongroom_base::id::key_reference;
use strongroom_crypto::digest::sha256;
use strongroom_key_protocol::application::{self as api, Command, Role, Service};
use strongroom_key_protocol::attribute::{self as cka, Attributes};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::Parameter;

use super::{Description, read, words};
use crate::authorization::{Action, Caller, Requester, authorize, check_wrapping};
use crate::commands::RequestContext;
use crate::commands::users::require_admin;
use crate::disclosure;
use crate::objects::{Object, is_key};

/// The names of the lines with a key's label and its reference.
type KeyLines = (&'static str, &'static str);

const KEY: KeyLines = ("Key label", "Key reference");
const WRAPPING_KEY: KeyLines = ("Wrapping key label", "Wrapping key reference");
const SALT_KEY: KeyLines = ("Salt key label", "Salt key reference");

/// A caller that grants every approval, to learn which one an action needs.
struct Probe {
    caller: Caller,
    demanded: Cell<Option<(Service, u8)>>,
}

impl Requester for Probe {
    fn caller(&self) -> Caller {
        self.caller
    }

    fn use_approval(&self, service: Service, _: u64, needed: u8) -> Result<(), ErrorCode> {
        self.demanded.set(Some((service, needed)));
        Ok(())
    }

    fn use_reauthentication(&self, _: u64) -> Result<(), ErrorCode> {
        Ok(())
    }
}

/// A command that uses a key.
struct KeyUse<'b> {
    operation: &'static str,
    action: Action,
    key: u64,
    mechanism: u32,
    parameter: Parameter<'b>,
    data: Option<&'b [u8]>,
    /// The attributes of the key that the command creates, if it creates one.
    template: Attributes<'b>,
}

impl<'b> KeyUse<'b> {
    /// A multi-part operation is missing, because its data is unknown when it begins.
    fn read(number: u8, body: &'b [u8]) -> Result<Self, ErrorCode> {
        match number {
            api::Encrypt::NUMBER => read(body).map(|command: api::Encrypt<'b>| Self {
                operation: "encrypt data",
                action: Action::Encrypt,
                key: command.key,
                mechanism: command.mechanism,
                parameter: command.parameter,
                data: Some(command.data),
                template: Attributes::empty(),
            }),
            api::Decrypt::NUMBER => read(body).map(|command: api::Decrypt<'b>| Self {
                operation: "decrypt data",
                action: Action::Decrypt,
                key: command.key,
                mechanism: command.mechanism,
                parameter: command.parameter,
                data: Some(command.data),
                template: Attributes::empty(),
            }),
            api::Sign::NUMBER => read(body).map(|command: api::Sign<'b>| Self {
                operation: "sign data",
                action: Action::Sign,
                key: command.key,
                mechanism: command.mechanism,
                parameter: command.parameter,
                data: Some(command.data),
                template: Attributes::empty(),
            }),
            api::UnwrapKey::NUMBER => read(body).map(|command: api::UnwrapKey<'b>| Self {
                operation: "unwrap a new key",
                action: Action::Unwrap,
                key: command.unwrapping,
                mechanism: command.mechanism,
                parameter: command.parameter,
                data: Some(command.wrapped),
                template: command.template,
            }),
            api::DeriveKey::NUMBER => read(body).map(|command: api::DeriveKey<'b>| Self {
                operation: "derive a new key",
                action: Action::Derive,
                key: command.base,
                mechanism: command.mechanism,
                parameter: command.parameter,
                data: None,
                template: command.template,
            }),
            api::DecapsulateKey::NUMBER => {
                read(body).map(|command: api::DecapsulateKey<'b>| Self {
                    operation: "decapsulate a new key",
                    action: Action::Decapsulate,
                    key: command.private,
                    mechanism: command.mechanism,
                    parameter: Parameter::None,
                    data: Some(command.ciphertext),
                    template: command.template,
                })
            }
            _ => Err(ErrorCode::FunctionNotSupported),
        }
    }
}

impl Description {
    fn name_key(&mut self, (label, reference): KeyLines, key: &Object) {
        self.add(label, words::label(key));
        self.add(reference, key_reference(key.handle));
    }

    fn mechanism(&mut self, mechanism: u32, parameter: &Parameter<'_>) {
        self.add("Mechanism", words::mechanism(mechanism, parameter));
    }

    fn data(&mut self, data: &[u8]) {
        self.add("Data", format!("{} bytes, not shown", data.len()));
    }

    fn attributes(&mut self, name: &'static str, template: Attributes<'_>) {
        for attribute in words::attributes(template) {
            self.add(name, attribute);
        }
    }
}

impl RequestContext<'_> {
    pub(super) fn describe_key_command(
        &self,
        out: &mut Description,
        body: &[u8],
    ) -> Result<(), ErrorCode> {
        match out.command {
            api::DestroyObject::NUMBER => {
                let api::DestroyObject { object } = read(body)?;
                out.operation("delete a key for good");
                match self.is_admin() {
                    true => self.name_overridden_key(out, object)?,
                    false => drop(self.name_key(out, KEY, Action::Destroy, object)?),
                }
            }
            api::SetTrusted::NUMBER => {
                let api::SetTrusted { key, is_trusted } = read(body)?;
                out.operation("change attributes of a key");
                self.name_overridden_key(out, key)?;
                out.add("New attribute", format!("trusted = {is_trusted}"));
            }
            api::SetAttributes::NUMBER => {
                let api::SetAttributes { object, template } = read(body)?;
                out.operation("change attributes of a key");
                // Sharing needs the same approvals, and some changes need no CKA_MODIFIABLE.
                self.name_key(out, KEY, Action::Share, object)?;
                out.attributes("New attribute", template);
            }
            api::CopyObject::NUMBER => {
                let api::CopyObject { object, template } = read(body)?;
                out.operation("copy a key, with its quorum");
                self.name_key(out, KEY, Action::Copy, object)?;
                out.attributes("Attribute of the copy", template);
            }
            api::ShareKey::NUMBER => {
                let api::ShareKey { key, name } = read(body)?;
                out.operation("share a key with a user");
                self.name_key(out, KEY, Action::Share, key)?;
                let user = self.name_user(out, Role::CryptoUser, name)?;
                let signing_key = self
                    .state
                    .records()
                    .user(user)
                    .map(|user| words::signing_key(user));
                out.add("Signing key", signing_key.unwrap_or_default());
            }
            api::UnshareKey::NUMBER => {
                let api::UnshareKey { key, name } = read(body)?;
                out.operation("stop sharing a key with a user");
                self.name_key(out, KEY, Action::Share, key)?;
                self.name_user(out, Role::CryptoUser, name)?;
            }
            api::RevealKey::NUMBER => {
                let api::RevealKey { key } = read(body)?;
                out.operation("show the secret value of a key to the requester");
                self.name_key(out, KEY, Action::Reveal, key)?;
            }
            api::ExportKeyReplica::NUMBER => {
                let api::ExportKeyReplica { key } = read(body)?;
                out.operation("export a key to the clones of this cluster");
                self.describe_replication(out, key)?;
            }
            api::ExportKeyReplicaTo::NUMBER => {
                let api::ExportKeyReplicaTo { key, destination } = read(body)?;
                out.operation("export a key to one clone of this cluster");
                out.add("Destination cluster", words::text(destination));
                self.describe_replication(out, key)?;
            }
            api::WrapKey::NUMBER => self.describe_wrapping(out, &read(body)?)?,
            number => self.describe_use(out, &KeyUse::read(number, body)?)?,
        }
        Ok(())
    }

    fn describe_replication(&self, out: &mut Description, key: u64) -> Result<(), ErrorCode> {
        if !self.is_admin() {
            return self.name_key(out, KEY, Action::Replicate, key).map(drop);
        }
        let key = self.object(key).ok_or(ErrorCode::KeyHandleInvalid)?;
        if key.is_quorum_key() {
            return Err(ErrorCode::ActionProhibited);
        }
        let needed = self.state.records().policies().needed(Service::User);
        self.name_key_for_admin(out, &key)?;
        out.need(Service::User, 0, needed);
        Ok(())
    }

    fn describe_wrapping(
        &self,
        out: &mut Description,
        command: &api::WrapKey<'_>,
    ) -> Result<(), ErrorCode> {
        out.operation(
            "export a key, so that whoever can unwrap the result gets the key without any quorum",
        );
        let key = self.name_key(out, KEY, Action::BeWrapped, command.key)?;
        let wrapping = self.name_key(out, WRAPPING_KEY, Action::Wrap, command.wrapping)?;
        check_wrapping(&wrapping, &key)?;
        // Anybody can give a key any label, so the approvers need more to recognize it.
        let owner = self
            .state
            .records()
            .user(wrapping.owner)
            .map(|user| user.name.clone());
        out.add("Wrapping key owner", owner.unwrap_or_default());
        if let Some(public) = wrapping.attributes().get(cka::PUBLIC_KEY_INFO) {
            let digest = hex::encode(&sha256(&[public]));
            out.add("Wrapping key fingerprint", format!("SHA-256 {digest}"));
        }
        if let Some(check @ [_, ..]) = wrapping.attributes().get(cka::CHECK_VALUE) {
            out.add(
                "Wrapping key check value",
                format!("0x{}", hex::encode(check)),
            );
        }
        out.add(
            "Wrapping key origin",
            match wrapping.flag(cka::LOCAL) {
                true => "generated in an HSM",
                false => "imported or derived, so it may be known outside the HSM",
            },
        );
        out.add(
            "Wrapping key may expose the exported key",
            words::yes_or_no(disclosure::may_expose_wrapped_keys(&wrapping)),
        );
        out.mechanism(command.mechanism, &command.parameter);
        Ok(())
    }

    fn describe_use(&self, out: &mut Description, key_use: &KeyUse<'_>) -> Result<(), ErrorCode> {
        out.operation(key_use.operation);
        self.name_key(out, KEY, key_use.action, key_use.key)?;
        if let (
            Action::Derive,
            &Parameter::Hkdf {
                salt_key: salt @ 1..,
                ..
            },
        ) = (key_use.action, &key_use.parameter)
        {
            self.name_key(out, SALT_KEY, key_use.action, salt)?;
        }
        out.mechanism(key_use.mechanism, &key_use.parameter);
        if let Some(data) = key_use.data {
            out.data(data);
        }
        out.attributes("Attribute of the new key", key_use.template);
        Ok(())
    }

    /// Adds the lines of a key on which the caller may perform `action`, and the quorum for that.
    fn name_key(
        &self,
        out: &mut Description,
        lines: KeyLines,
        action: Action,
        handle: u64,
    ) -> Result<Arc<Object>, ErrorCode> {
        let key = self.object(handle);
        let probe = Probe {
            caller: self.caller,
            demanded: Cell::new(None),
        };
        authorize(&probe, action, key.as_deref())?;
        let key = key.ok_or(ErrorCode::KeyHandleInvalid)?;
        if let Some((service, needed)) = probe.demanded.get() {
            // A change of a session key is not committed, so nothing would record the request's use.
            if key.is_session_object() {
                return Err(ErrorCode::ActionProhibited);
            }
            out.need(service, handle, needed);
        }
        out.name_key(lines, &key);
        Ok(key)
    }

    /// Adds the lines of a key that an admin manages in place of its users, and the admins' quorum.
    fn name_overridden_key(&self, out: &mut Description, handle: u64) -> Result<(), ErrorCode> {
        require_admin(self)?;
        let key = self.object(handle).ok_or(ErrorCode::ObjectHandleInvalid)?;
        if key.is_quorum_key() {
            let needed = self.state.records().policies().needed_to_override();
            out.need(Service::KeyManagement, handle, needed);
        } else if out.command == api::DestroyObject::NUMBER {
            return Err(ErrorCode::ObjectHandleInvalid);
        }
        self.name_key_for_admin(out, &key)
    }

    /// Admins see no attributes otherwise, and never those of a private object that is no key.
    fn name_key_for_admin(&self, out: &mut Description, key: &Object) -> Result<(), ErrorCode> {
        if !is_key(key.class()) {
            return Err(ErrorCode::KeyHandleInvalid);
        }
        out.name_key(KEY, key);
        let owner = self
            .state
            .records()
            .user(key.owner)
            .map(|user| user.name.clone());
        out.add("Key owner", owner.unwrap_or_default());
        Ok(())
    }
}
