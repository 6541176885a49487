//! Describes the commands that use or manage keys.

use std::cell::Cell;
use std::sync::Arc;

use strongroom_base::hex;
use strongroom_crypto::digest::sha256;
use strongroom_key_protocol::application::{self as api, Command, Role, Service};
use strongroom_key_protocol::attribute::{self as cka, Attributes};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::Parameter;

use super::{Description, read, words};
use crate::authorization::{Action, Caller, Requester, authorize, check_wrapping};
use crate::commands::RequestContext;
use crate::commands::users::require_admin;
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

impl Description {
    fn name_key(&mut self, (label, reference): KeyLines, key: &Object) {
        self.add(label, words::label(key));
        self.add(reference, words::reference(key.handle));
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
                self.describe_replication(out, key)?;
            }
            api::WrapKey::NUMBER => self.describe_wrapping(out, &read(body)?)?,
            _ => self.describe_use(out, body)?,
        }
        Ok(())
    }

    fn describe_replication(&self, out: &mut Description, key: u64) -> Result<(), ErrorCode> {
        out.operation("export a key to the clones of this cluster");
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
            "export a key; whoever can unwrap the result gets the key without any quorum",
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
        out.mechanism(command.mechanism, &command.parameter);
        Ok(())
    }

    /// A multi-part operation is missing, because its data is unknown when it begins.
    fn describe_use(&self, out: &mut Description, body: &[u8]) -> Result<(), ErrorCode> {
        let (operation, action, key, mechanism, parameter, data, template) = match out.command {
            api::Encrypt::NUMBER => {
                let api::Encrypt {
                    mechanism,
                    parameter,
                    key,
                    data,
                } = read(body)?;
                (
                    "encrypt data",
                    Action::Encrypt,
                    key,
                    mechanism,
                    parameter,
                    Some(data),
                    None,
                )
            }
            api::Decrypt::NUMBER => {
                let api::Decrypt {
                    mechanism,
                    parameter,
                    key,
                    data,
                } = read(body)?;
                (
                    "decrypt data",
                    Action::Decrypt,
                    key,
                    mechanism,
                    parameter,
                    Some(data),
                    None,
                )
            }
            api::Sign::NUMBER => {
                let api::Sign {
                    mechanism,
                    parameter,
                    key,
                    data,
                } = read(body)?;
                (
                    "sign data",
                    Action::Sign,
                    key,
                    mechanism,
                    parameter,
                    Some(data),
                    None,
                )
            }
            api::UnwrapKey::NUMBER => {
                let api::UnwrapKey {
                    mechanism,
                    parameter,
                    unwrapping: key,
                    wrapped,
                    template,
                } = read(body)?;
                (
                    "unwrap a new key",
                    Action::Unwrap,
                    key,
                    mechanism,
                    parameter,
                    Some(wrapped),
                    Some(template),
                )
            }
            api::DeriveKey::NUMBER => {
                let api::DeriveKey {
                    mechanism,
                    parameter,
                    base,
                    template,
                } = read(body)?;
                (
                    "derive a new key",
                    Action::Derive,
                    base,
                    mechanism,
                    parameter,
                    None,
                    Some(template),
                )
            }
            api::DecapsulateKey::NUMBER => {
                let api::DecapsulateKey {
                    mechanism,
                    private,
                    ciphertext,
                    template,
                } = read(body)?;
                (
                    "decapsulate a new key",
                    Action::Decapsulate,
                    private,
                    mechanism,
                    Parameter::None,
                    Some(ciphertext),
                    Some(template),
                )
            }
            _ => return Err(ErrorCode::FunctionNotSupported),
        };
        out.operation(operation);
        self.name_key(out, KEY, action, key)?;
        if let (
            Action::Derive,
            &Parameter::Hkdf {
                salt_key: salt @ 1..,
                ..
            },
        ) = (action, &parameter)
        {
            self.name_key(out, SALT_KEY, action, salt)?;
        }
        out.mechanism(mechanism, &parameter);
        if let Some(data) = data {
            out.data(data);
        }
        out.attributes(
            "Attribute of the new key",
            template.unwrap_or(Attributes::empty()),
        );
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
