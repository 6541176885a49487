//! Describes a command for its approvers, and finds the approvals that it needs, without executing
//! it. The quorums come from the functions that the commands themselves ask.

mod keys;
pub(super) mod words;

use strongroom_approval::{Field, PublicKey};
use strongroom_base::{Secret, hex};
use strongroom_crypto::digest::sha256;
use strongroom_key_protocol::application::{self as api, Command, LockoutPolicy, Role, Service};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::{self, Malformed};

use super::quorum::quorum_value;
use super::users::require_admin;
use super::{RequestContext, replication};
use crate::policies::Policies;
use crate::users::{Password, User, name};

/// A quorum that a command must meet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Need {
    pub(super) service: Service,
    /// The handle of the key, or 0 for a quorum of the cluster.
    pub(super) key: u64,
    pub(super) approvals: u8,
}

/// A command as its approvers see it.
pub(super) struct Description {
    pub(super) command: u8,
    /// The arguments that a request binds: all except those that differ each time the command is sent.
    pub(super) arguments: Secret<Vec<u8>>,
    /// The operation and its arguments in words. The audit log gets them, so none is secret.
    pub(super) fields: Vec<Field>,
    pub(super) needs: Vec<Need>,
}

impl Description {
    fn add(&mut self, name: &'static str, value: impl Into<String>) {
        self.fields.push((name, value.into()));
    }

    fn operation(&mut self, operation: impl Into<String>) {
        self.add("Operation", operation);
    }

    fn need(&mut self, service: Service, key: u64, approvals: u8) {
        let need = Need {
            service,
            key,
            approvals,
        };
        if approvals > 0 && !self.needs.contains(&need) {
            self.needs.push(need);
        }
    }
}

impl RequestContext<'_> {
    /// Describes the command with this number and body.
    ///
    /// # Errors
    /// [`ErrorCode::FunctionNotSupported`] if no request can approve it, and the errors that the
    /// command would have for its caller or for a missing key or user.
    pub(super) fn describe(&self, command: u8, body: &[u8]) -> Result<Description, ErrorCode> {
        self.user_id()?;
        let mut description = Description {
            command,
            arguments: Secret::new(body.to_vec()),
            fields: Vec::new(),
            needs: Vec::new(),
        };
        match command {
            api::SetMfaKey::NUMBER => self.describe_signing_key(&mut description, &read(body)?),
            api::CreateUser::NUMBER
            | api::DeleteUser::NUMBER
            | api::ChangePassword::NUMBER
            | api::UnlockUser::NUMBER
            | api::ImportUserReplica::NUMBER => self.describe_user_command(&mut description, body),
            api::SetQuorumValue::NUMBER
            | api::SetLockoutPolicy::NUMBER
            | api::SetTokenSeconds::NUMBER => self.describe_policy_command(&mut description, body),
            api::AddTrustAnchor::NUMBER
            | api::RemoveTrustAnchor::NUMBER
            | api::SetMtlsEnforcement::NUMBER
            | api::Zeroize::NUMBER => self.describe_cluster_command(&mut description, body),
            _ => self.describe_key_command(&mut description, body),
        }?;
        Ok(description)
    }

    /// Adds the line that names an existing user, and returns its id.
    fn name_user(&self, out: &mut Description, role: Role, user: &[u8]) -> Result<u32, ErrorCode> {
        let user = name(user)?;
        out.add("User", words::user(role, &user));
        self.id_of(role, &user).ok_or(ErrorCode::ArgumentsBad)
    }

    fn describe_user_command(&self, out: &mut Description, body: &[u8]) -> Result<(), ErrorCode> {
        let mut new_password = None;
        let needed = match out.command {
            api::CreateUser::NUMBER => {
                let command: api::CreateUser<'_> = read(body)?;
                out.operation("create a user");
                out.add("User", words::user(command.role, &name(command.name)?));
                new_password = Some(command.password);
                self.state
                    .records()
                    .needed_for_credentials(command.role, None)
            }
            api::DeleteUser::NUMBER => {
                let api::DeleteUser { role, name } = read(body)?;
                out.operation("delete a user");
                let user = self.name_user(out, role, name)?;
                self.state.records().needed_for_removal(role, Some(user))
            }
            api::ChangePassword::NUMBER => {
                let command: api::ChangePassword<'_> = read(body)?;
                out.operation("set the password of a user");
                let user = self.name_user(out, command.role, command.name)?;
                if self.user_id() == Ok(user) {
                    return Ok(());
                }
                new_password = Some(command.password);
                self.state
                    .records()
                    .needed_for_credentials(command.role, Some(user))
            }
            api::UnlockUser::NUMBER => {
                let api::UnlockUser { role, name } = read(body)?;
                out.operation("unlock a user after failed logins");
                let user = self.name_user(out, role, name)?;
                self.state
                    .records()
                    .needed_for_credentials(role, Some(user))
            }
            _ => {
                require_admin(self)?;
                let api::ImportUserReplica { sealed } = read(body)?;
                let content = self.hsm.open_replica(self, replication::USER, sealed)?;
                let user = User::decode(&content).map_err(|Malformed| ErrorCode::DataInvalid)?;
                // Each export has another seal, and the user may have failed a login since.
                out.arguments = Secret::new(user.with_attempts(0).encode());
                out.operation("copy a user from a cloned cluster, with its password");
                out.add("User", words::user(user.role, &user.name));
                out.add("Signing key", words::signing_key(&user));
                self.state
                    .records()
                    .needed_for_credentials(user.role, Some(user.id))
            }
        };
        require_admin(self)?;
        if let Some(password) = new_password {
            Password::for_storage(password, self.state.is_for_development)?;
            out.add("Password", "chosen by the requester, and not shown");
        }
        out.need(Service::User, 0, needed);
        Ok(())
    }

    fn describe_signing_key(
        &self,
        out: &mut Description,
        command: &api::SetMfaKey<'_>,
    ) -> Result<(), ErrorCode> {
        out.need(Service::User, 0, self.needed_for_signing_key(command)?);
        // The proof of possession signs a new challenge each time.
        let signature = &[];
        out.arguments = Secret::new(wire::encode(&api::SetMfaKey {
            signature,
            ..*command
        }));
        if command.public.is_empty() {
            out.operation("remove the signing key of a user, and with it any MFA");
            return self.name_user(out, command.role, command.name).map(drop);
        }
        let key = PublicKey::from_spki(command.public).map_err(|_| ErrorCode::PublicKeyInvalid)?;
        out.operation("register a signing key, whose holder then approves as this user");
        let user = self.name_user(out, command.role, command.name)?;
        let records = self.state.records();
        records.check_own_vote(
            records.user(user).ok_or(ErrorCode::ArgumentsBad)?,
            key.spki(),
        )?;
        out.add("Signing key", key.fingerprint().to_string());
        out.add(
            "Logins need this key",
            words::yes_or_no(command.is_for_login),
        );
        Ok(())
    }

    fn describe_policy_command(&self, out: &mut Description, body: &[u8]) -> Result<(), ErrorCode> {
        require_admin(self)?;
        let records = self.state.records();
        let current = records.policies();
        let new: Policies = match out.command {
            api::SetQuorumValue::NUMBER => {
                let api::SetQuorumValue { service, value } = read(body)?;
                let value = quorum_value(value)?;
                out.operation("set the number of admins who must approve");
                out.add("Service", format!("{service:?}").to_ascii_lowercase());
                out.add("Current value", current.needed(service).max(1).to_string());
                out.add("New value", value.max(1).to_string());
                current
                    .with(service, value)
                    .ok_or(ErrorCode::ArgumentsBad)?
            }
            api::SetLockoutPolicy::NUMBER => {
                let api::SetLockoutPolicy { policy } = read(body)?;
                out.operation(match policy {
                    LockoutPolicy::Lock => "only lock an admin after too many wrong passwords",
                    LockoutPolicy::Zeroize => {
                        "zeroize an HSM after too many wrong passwords of an admin"
                    }
                });
                current.with_lockout(policy)
            }
            _ => {
                let api::SetTokenSeconds {
                    generated,
                    approved,
                } = read(body)?;
                let new = current.with_lifetimes(generated, approved)?;
                out.operation("set the timeouts of quorum tokens");
                out.add(
                    "Seconds from generation",
                    new.lifetimes.generated.to_string(),
                );
                out.add(
                    "Seconds from first approval",
                    new.lifetimes.approved.to_string(),
                );
                new
            }
        };
        out.need(Service::Quorum, 0, records.needed_to_adopt(&new));
        Ok(())
    }

    fn describe_cluster_command(
        &self,
        out: &mut Description,
        body: &[u8],
    ) -> Result<(), ErrorCode> {
        const CERTIFICATE: &str = "Certificate fingerprint";
        let fingerprint = |der: &[u8]| format!("SHA-256 {}", hex::encode(&sha256(&[der])));
        require_admin(self)?;
        let records = self.state.records();
        let mut needed = records.needed_for_mtls();
        match out.command {
            api::AddTrustAnchor::NUMBER => {
                let api::AddTrustAnchor { certificate } = read(body)?;
                out.operation("register a trust anchor for client certificates");
                out.add(CERTIFICATE, fingerprint(certificate));
            }
            api::RemoveTrustAnchor::NUMBER => {
                let api::RemoveTrustAnchor { number } = read(body)?;
                let mut anchors = records.anchors().to_api().anchors.0.into_iter();
                let anchor = anchors.find(|anchor| anchor.number == number);
                let anchor = anchor.ok_or(ErrorCode::ArgumentsBad)?;
                out.operation(format!("deregister the trust anchor {number:#04x}"));
                out.add(CERTIFICATE, fingerprint(&anchor.certificate));
            }
            api::SetMtlsEnforcement::NUMBER => {
                let api::SetMtlsEnforcement { is_required } = read(body)?;
                out.operation(match is_required {
                    true => "require a certificate from every client",
                    false => "accept clients without a certificate",
                });
            }
            _ => {
                let api::Zeroize {} = read(body)?;
                out.operation(
                    "zeroize one HSM, and after the last only a backup has the cluster's keys",
                );
                needed = records.needed_for_zeroization();
            }
        }
        out.need(Service::Cluster, 0, needed);
        Ok(())
    }
}

fn read<'b, C: Command<'b>>(body: &'b [u8]) -> Result<C, ErrorCode> {
    wire::decode(body).map_err(|Malformed| ErrorCode::ArgumentsBad)
}
