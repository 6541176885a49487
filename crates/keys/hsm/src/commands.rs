//! Routes application commands to their implementations. A command that changes stored state
//! replies only after its commit.

mod approvals;
mod commit;
mod crypto;
mod description;
mod guard;
mod init_token;
mod key_store;
mod keys;
mod login;
mod multipart;
mod objects;
mod quorum;
mod replication;
mod requests;
mod sharing;
mod trust_anchors;
mod users;
mod uses;

use std::cell::RefCell;
use std::sync::Arc;

use strongroom_base::{Instant, Secret};
use strongroom_key_process::keys::rsa_pool::RsaPairs;
use strongroom_key_protocol::application::{self as api, Command, Role};
use strongroom_key_protocol::attribute as cka;
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::frame::RequestFrame;
use strongroom_key_protocol::mode::Mode;
use strongroom_key_protocol::wire::{self, Malformed};

use self::approvals::Approvals;
use crate::applications::{Application, Epoch, Login, LoginState};
use crate::authorization::Caller;
use crate::changes::AuditEvent;
use crate::connection::Connection;
use crate::hsm::{ClusterState, Hsm};
use crate::jobs::PendingReply;
use crate::objects::Object;
use crate::quorum::ConsumedTokens;
use crate::ticket::Ticket;

/// The caller of a command, and the state that the command has read.
pub(crate) struct RequestContext<'v> {
    pub(crate) state: &'v ClusterState,
    pub(crate) application: &'v Arc<Application>,
    pub(crate) caller: Caller,
    pub(crate) epoch: Epoch,
    /// The name of the user, for the audit log.
    pub(crate) user: String,
    pub(crate) now: Instant,
    /// The quorum tokens that the command has consumed.
    pub(crate) consumed: ConsumedTokens,
    /// The approvals that the command has used, of tokens or of a request.
    approvals: RefCell<Approvals>,
    hsm: &'v Hsm,
    /// The command that is being executed.
    frame: &'v RequestFrame<'v>,
    login: Option<Login>,
    /// The access revision of the records before the command read anything.
    access_revision: u64,
    /// The token objects that the command has looked up.
    objects_read: RefCell<Vec<Arc<Object>>>,
    requested_uses: uses::RequestedUses,
}

impl ClusterState {
    fn context<'v>(
        &'v self,
        hsm: &'v Hsm,
        application: &'v Arc<Application>,
        frame: &'v RequestFrame<'v>,
    ) -> RequestContext<'v> {
        let now = hsm.clock.monotonic();
        self.ticket_logins.retry(&self.changes, now);
        let access_revision = self.records().access_revision();
        let LoginState { login, epoch } = self.revalidate(application);
        let (caller, user) = match &login {
            None => (Caller::Anonymous, String::new()),
            Some(login) => {
                let (id, role) = (login.id, login.role);
                (Caller::User { id, role }, login.name.to_string())
            }
        };
        RequestContext {
            state: self,
            application,
            caller,
            epoch,
            user,
            now,
            consumed: ConsumedTokens::default(),
            approvals: RefCell::default(),
            hsm,
            frame,
            login,
            access_revision,
            objects_read: RefCell::default(),
            requested_uses: Default::default(),
        }
    }
}

impl RequestContext<'_> {
    /// Returns the id of the logged-in user.
    ///
    /// # Errors
    /// [`ErrorCode::UserNotLoggedIn`] without a login.
    fn user_id(&self) -> Result<u32, ErrorCode> {
        match self.caller {
            Caller::User { id, .. } => Ok(id),
            Caller::Anonymous => Err(ErrorCode::UserNotLoggedIn),
        }
    }

    fn mode(&self) -> Mode {
        self.state.keys.mode
    }

    fn is_admin(&self) -> bool {
        matches!(
            self.caller,
            Caller::User {
                role: Role::Admin,
                ..
            }
        )
    }

    fn audit_event(&self, operation: &'static str, object: u64) -> AuditEvent {
        AuditEvent {
            operation,
            outcome: 0,
            user: self.user.clone(),
            subject: String::new(),
            object,
            details: Default::default(),
        }
    }
}

impl Hsm {
    /// Executes the command in a complete frame.
    pub(crate) fn execute(self: &Arc<Self>, connection: &Arc<Connection>, frame: Secret<Vec<u8>>) {
        let Ok(request) = wire::decode::<RequestFrame<'_>>(frame.expose()) else {
            return;
        };
        let id = request.id;
        if let Err(error) = self.check_guard(connection, request.command) {
            return connection.reply_error(id, error);
        }
        if api::is_retryable(request.command) {
            if let Err(error) = self.execute_retryable(connection, &request, 0) {
                connection.reply_error(id, error);
            }
            return;
        }
        self.execute_mutating(PendingReply::new(connection, frame, id));
    }

    /// Executes a command that the client may safely send again. It commits only if it has used an
    /// approval, and `retries` counts the conflicts of those commits.
    fn execute_retryable(
        self: &Arc<Self>,
        connection: &Arc<Connection>,
        request: &RequestFrame<'_>,
        retries: u16,
    ) -> Result<(), ErrorCode> {
        let state = self.state.get().ok_or(ErrorCode::GeneralError)?;
        if request.command == api::Greet::NUMBER {
            let greeting = self.greet(state, connection, &read(request)?);
            connection.reply(request.id, greeting);
            return Ok(());
        }
        let application = connection.application()?;
        let context = state.context(self, application, request);
        macro_rules! reply {
            ($method:ident) => {{
                let result = self.$method(&context, &read(request)?);
                if retries == 0 {
                    self.count_uses(&context, connection, result.as_ref().err());
                }
                if result.is_err() {
                    application.refund(context.epoch, &context.consumed);
                }
                match result {
                    Ok(reply) if context.is_approved() => {
                        let frame = Secret::new(wire::encode(request));
                        let pending = PendingReply::new(connection, frame, request.id);
                        self.commit_use(&context, PendingReply { retries, ..pending }, reply);
                    }
                    result => connection.reply(request.id, result),
                }
                Ok(())
            }};
        }
        match request.command {
            api::ListTokens::NUMBER => reply!(list_tokens),
            api::GetPolicies::NUMBER => reply!(get_policies),
            api::GetMode::NUMBER => {
                let api::GetMode {} = read(request)?;
                connection.reply(request.id, Ok(context.mode()));
                Ok(())
            }
            api::GetInheritedLabel::NUMBER => reply!(get_inherited_label),
            api::GetAccess::NUMBER => reply!(get_access),
            api::ListKeys::NUMBER => reply!(list_keys),
            api::ExposesWrappedKeys::NUMBER => reply!(exposes_wrapped_keys),
            api::ListTrustAnchors::NUMBER => reply!(list_trust_anchors),
            api::GetTokenState::NUMBER => reply!(get_token_state),
            api::GuardLogin::NUMBER => reply!(guard_login),
            api::CountLogins::NUMBER => reply!(count_logins),
            api::ListUsers::NUMBER => reply!(list_users),
            api::FindObjects::NUMBER => reply!(find_objects),
            api::FindOwned::NUMBER => reply!(find_owned),
            api::GetObject::NUMBER => reply!(get_object),
            api::RevealKey::NUMBER => reply!(reveal_key),
            api::GenerateRandom::NUMBER => reply!(generate_random),
            api::Encrypt::NUMBER => reply!(encrypt),
            api::Decrypt::NUMBER => reply!(decrypt),
            api::Sign::NUMBER => reply!(sign),
            api::Verify::NUMBER => reply!(verify),
            _ => Err(ErrorCode::FunctionNotSupported),
        }
    }

    /// Executes a command that changes stored or in-memory state. It runs again after a conflict.
    pub(crate) fn execute_mutating(self: &Arc<Self>, pending: PendingReply) {
        let (connection, id) = (Arc::clone(&pending.connection), pending.id);
        if let Err(error) = self.start_mutating(&connection, pending) {
            connection.reply_error(id, error);
        }
    }

    fn start_mutating(
        self: &Arc<Self>,
        connection: &Arc<Connection>,
        pending: PendingReply,
    ) -> Result<(), ErrorCode> {
        let state = self.state.get().ok_or(ErrorCode::GeneralError)?;
        let frame = Arc::clone(&pending.frame);
        let request: RequestFrame<'_> =
            wire::decode(frame.expose()).map_err(|Malformed| ErrorCode::ArgumentsBad)?;
        if api::is_retryable(request.command) {
            return self.execute_retryable(connection, &request, pending.retries);
        }
        let context = state.context(self, connection.application()?, &request);
        let is_retry = pending.retries > 0;
        let result = self.dispatch_mutating(&context, connection, pending, &request);
        if !is_retry {
            self.count_uses(&context, connection, result.as_ref().err());
        }
        result.inspect_err(|_| context.application.refund(context.epoch, &context.consumed))
    }

    fn dispatch_mutating(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        connection: &Arc<Connection>,
        pending: PendingReply,
        request: &RequestFrame<'_>,
    ) -> Result<(), ErrorCode> {
        let state = context.state;
        macro_rules! reply {
            ($method:ident) => {{
                connection.reply(pending.id, Ok(self.$method(context, &read(request)?)?));
                Ok(())
            }};
        }
        match request.command {
            api::Activate::NUMBER => self.activate(context, pending, &read(request)?),
            api::Login::NUMBER => self.log_in(state, connection, pending.id, &read(request)?),
            api::Reauthenticate::NUMBER => self.reauthenticate(context, &pending, &read(request)?),
            api::Logout::NUMBER => reply!(log_out),
            api::VerifyMfa::NUMBER => {
                self.verify_mfa(state, connection, pending.id, &read(request)?)
            }
            api::SetMfaKey::NUMBER => self.set_mfa_key(context, pending, &read(request)?),
            api::SetQuorumValue::NUMBER => self.set_quorum_value(context, pending, &read(request)?),
            api::SetLockoutPolicy::NUMBER => {
                self.set_lockout_policy(context, pending, &read(request)?)
            }
            api::SetTokenSeconds::NUMBER => {
                self.set_token_seconds(context, pending, &read(request)?)
            }
            api::AddTrustAnchor::NUMBER => self.add_trust_anchor(context, pending, &read(request)?),
            api::RemoveTrustAnchor::NUMBER => {
                self.remove_trust_anchor(context, pending, &read(request)?)
            }
            api::SetMtlsEnforcement::NUMBER => {
                self.set_mtls_enforcement(context, pending, &read(request)?)
            }
            api::Zeroize::NUMBER => {
                let api::Zeroize {} = read(request)?;
                self.zeroize(context, pending)
            }
            api::ShareKey::NUMBER => self.share_key(context, pending, &read(request)?),
            api::UnshareKey::NUMBER => self.unshare_key(context, pending, &read(request)?),
            api::SetTrusted::NUMBER => self.set_trusted(context, pending, &read(request)?),
            api::WrapKey::NUMBER => self.wrap_key(context, pending, &read(request)?),
            api::ExportKeyReplica::NUMBER => {
                let api::ExportKeyReplica { key } = read(request)?;
                self.export_key_replica(context, pending, key, None)
            }
            api::ExportKeyReplicaTo::NUMBER => {
                let api::ExportKeyReplicaTo { key, destination } = read(request)?;
                self.export_key_replica(context, pending, key, Some(destination))
            }
            api::ImportKeyReplica::NUMBER => {
                self.import_key_replica(context, pending, &read(request)?)
            }
            api::ExportUserReplica::NUMBER => {
                self.export_user_replica(context, pending, &read(request)?)
            }
            api::ClearToken::NUMBER => self.clear_token(context, pending, &read(request)?),
            api::SetTokenLabel::NUMBER => self.set_token_label(context, pending, &read(request)?),
            api::ImportUserReplica::NUMBER => {
                self.import_user_replica(context, pending, &read(request)?)
            }
            api::NewChallenge::NUMBER => reply!(new_challenge),
            api::NewToken::NUMBER => reply!(new_token),
            api::ApproveToken::NUMBER => reply!(approve_token),
            api::NewRequest::NUMBER => reply!(new_request),
            api::SubmitRequest::NUMBER => reply!(submit_request),
            api::DeleteTokens::NUMBER => reply!(delete_tokens),
            api::CreateUser::NUMBER => self.create_user(context, pending, &read(request)?),
            api::DeleteUser::NUMBER => self.delete_user(context, pending, &read(request)?),
            api::ChangePassword::NUMBER => self.change_password(context, pending, &read(request)?),
            api::UnlockUser::NUMBER => self.unlock_user(context, pending, &read(request)?),
            api::CreateObject::NUMBER => self.create_object(context, pending, &read(request)?),
            api::CopyObject::NUMBER => self.copy_object(context, pending, &read(request)?),
            api::DestroyObject::NUMBER => self.destroy_object(context, pending, &read(request)?),
            api::SetAttributes::NUMBER => self.set_attributes(context, pending, &read(request)?),
            api::GenerateKey::NUMBER => self.generate_key(context, pending, &read(request)?),
            api::GenerateKeyPair::NUMBER => {
                self.generate_key_pair(context, pending, &read(request)?)
            }
            api::UnwrapKey::NUMBER => self.unwrap_key(context, pending, &read(request)?),
            api::DeriveKey::NUMBER => self.derive_key(context, pending, &read(request)?),
            api::EncapsulateKey::NUMBER => self.encapsulate_key(context, pending, &read(request)?),
            api::DecapsulateKey::NUMBER => self.decapsulate_key(context, pending, &read(request)?),
            api::InitOperation::NUMBER => {
                let started = self.init_operation(context, &read(request)?)?;
                self.commit_visible_use(context, pending, started);
                Ok(())
            }
            api::UpdateOperation::NUMBER => reply!(update_operation),
            api::FinishOperation::NUMBER => reply!(finish_operation),
            api::CancelOperation::NUMBER => reply!(cancel_operation),
            _ => Err(ErrorCode::FunctionNotSupported),
        }
    }

    fn greet(
        &self,
        state: &ClusterState,
        connection: &Connection,
        command: &api::Greet<'_>,
    ) -> Result<api::Greeting, ErrorCode> {
        if command.version > api::VERSION {
            return Err(ErrorCode::FunctionNotSupported);
        }
        let now = self.clock.now();
        let ticket = Ticket::open(&state.keys.tickets, command.ticket);
        let mut login = None;
        let find = |ticket: &Ticket| {
            let user = state.records().user(ticket.user).cloned();
            let name = user
                .as_ref()
                .map(|user| user.name.clone())
                .unwrap_or_default();
            let user = user.filter(|user| ticket.restores(user, &state.label, now));
            let error = user.is_none().then_some(ErrorCode::UserNotLoggedIn);
            login = (ticket.user != 0).then_some((ticket.application, (name, error)));
            user
        };
        let (joined, is_first) = state.applications.join(ticket, find, &*self.random);
        let (logins, instant) = (&state.ticket_logins, self.clock.monotonic());
        if let Some((application, login)) = login.filter(|_| is_first)
            && logins.is_new(application, &login, instant)
        {
            logins.audit(&state.changes, login, instant);
        }
        if let Err(joined) = connection.attach(joined) {
            // A repeated Greet leaves the connection with its first application.
            state.applications.leave(&joined);
        }
        let application = connection.application()?;
        state.revalidate(application);
        let records = state.records();
        let is_activated = records.has_admin();
        let label = records.label().unwrap_or(&state.label).to_owned();
        drop(records);
        Ok(api::Greeting {
            label,
            serial: state.keys.serial(),
            is_for_development: state.is_for_development,
            is_activated,
            certificate: state.certificate.clone(),
            state: application.describe(&state.label, &state.keys.tickets, &*self.random, now),
        })
    }

    /// Returns the pool of pregenerated RSA keys, and asks it to keep keys of this size ready.
    fn rsa_pairs(&self, template: cka::Attributes<'_>) -> RsaPairs<'_> {
        let size = crate::mechanisms::generation::rsa_size(template);
        size.and_then(|size| RsaPairs::reserve(&self.rsa, size))
            .unwrap_or_else(|| RsaPairs::of(&self.rsa))
    }
}

fn read<'r, C: Command<'r>>(request: &RequestFrame<'r>) -> Result<C, ErrorCode> {
    wire::decode(request.body).map_err(|Malformed| ErrorCode::ArgumentsBad)
}
