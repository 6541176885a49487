//! The commands of applications, by their numbers. Those that change what is stored answer when it is stored.

mod commit;
mod crypto;
mod init_token;
mod keys;
mod login;
mod multipart;
mod objects;
mod quorum;
mod replication;
mod sharing;
mod trust_anchors;
mod users;

use std::cell::RefCell;
use std::sync::Arc;

use strongroom_base::{Instant, Secret};
use strongroom_hsm::keys::rsa_pool::RsaPairs;
use strongroom_hsm_api::application::{self as api, Command, Role};
use strongroom_hsm_api::attribute as cka;
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::frame::RequestFrame;
use strongroom_hsm_api::wire::{self, Malformed};

use crate::applications::{Application, Epoch, Login, LoginState};
use crate::authorization::Caller;
use crate::changes::Happened;
use crate::connection::Guest;
use crate::hsm::{Hsm, Open};
use crate::jobs::Ask;
use crate::objects::Object;
use crate::quorum::Spent;
use crate::ticket::Ticket;

/// What every command needs to know.
pub(crate) struct Visit<'v> {
    pub(crate) open: &'v Open,
    pub(crate) application: &'v Arc<Application>,
    pub(crate) caller: Caller,
    pub(crate) epoch: Epoch,
    /// The name of the user, for the audit log.
    pub(crate) user: String,
    pub(crate) now: Instant,
    /// The approvals that the command has used.
    pub(crate) spent: Spent,
    login: Option<Login>,
    /// [`Records::access_revision`] before the command read anything.
    access_revision: u64,
    /// The token objects that the command has looked up.
    objects_read: RefCell<Vec<Arc<Object>>>,
}

impl Open {
    fn visit<'v>(&'v self, application: &'v Arc<Application>, now: Instant) -> Visit<'v> {
        let access_revision = self.records().access_revision();
        let LoginState { login, epoch } = self.revalidate(application);
        let (caller, user) = match &login {
            None => (Caller::Nobody, String::new()),
            Some(login) => {
                let (id, role) = (login.id, login.role);
                (Caller::User { id, role }, login.name.to_string())
            }
        };
        Visit {
            open: self,
            application,
            caller,
            epoch,
            user,
            now,
            spent: Spent::default(),
            login,
            access_revision,
            objects_read: RefCell::default(),
        }
    }
}

impl Visit<'_> {
    /// The number of the user.
    ///
    /// # Errors
    /// [`ErrorCode::UserNotLoggedIn`] when nobody is.
    fn user_id(&self) -> Result<u32, ErrorCode> {
        match self.caller {
            Caller::User { id, .. } => Ok(id),
            Caller::Nobody => Err(ErrorCode::UserNotLoggedIn),
        }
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

    fn happened(&self, operation: &'static str, object: u64) -> Happened {
        Happened {
            operation,
            outcome: 0,
            user: self.user.clone(),
            subject: String::new(),
            object,
        }
    }
}

impl Hsm {
    /// Carries out a command of an application, whose frame is whole.
    pub(crate) fn carry_out(self: &Arc<Self>, guest: &Arc<Guest>, frame: Secret<Vec<u8>>) {
        let Ok(request) = wire::decode::<RequestFrame<'_>>(frame.expose()) else {
            return;
        };
        let id = request.id;
        if api::is_retryable(request.command) {
            if let Err(refusal) = self.use_keys(guest, &request) {
                guest.refuse(id, refusal);
            }
            return;
        }
        self.change_something(Ask {
            guest: Arc::clone(guest),
            frame: Arc::new(frame),
            id,
            tries: 0,
            verifier: None,
            provisional: Vec::new(),
        });
    }

    /// A command that leaves nothing behind.
    fn use_keys(&self, guest: &Guest, request: &RequestFrame<'_>) -> Result<(), ErrorCode> {
        let open = self.open.get().ok_or(ErrorCode::GeneralError)?;
        if request.command == api::Greet::NUMBER {
            let greeting = self.greet(open, guest, &read(request)?);
            guest.answer(request.id, greeting);
            return Ok(());
        }
        let application = guest.application()?;
        let visit = open.visit(application, self.clock.monotonic());
        macro_rules! answer {
            ($method:ident) => {{
                let answer = self.$method(&visit, &read(request)?);
                if answer.is_err() {
                    application.refund(visit.epoch, &visit.spent);
                }
                guest.answer(request.id, answer);
                Ok(())
            }};
        }
        match request.command {
            api::ListTokens::NUMBER => answer!(list_tokens),
            api::GetPolicies::NUMBER => answer!(get_policies),
            api::GetAccess::NUMBER => answer!(get_access),
            api::ListKeys::NUMBER => answer!(list_keys),
            api::ExposesWrappedKeys::NUMBER => answer!(exposes_wrapped_keys),
            api::ListTrustAnchors::NUMBER => answer!(list_anchors),
            api::GetTokenState::NUMBER => answer!(get_token_state),
            api::ListUsers::NUMBER => answer!(list_users),
            api::FindObjects::NUMBER => answer!(find_objects),
            api::GetObject::NUMBER => answer!(get_object),
            api::RevealKey::NUMBER => answer!(reveal_key),
            api::GenerateRandom::NUMBER => answer!(generate_random),
            api::Encrypt::NUMBER => answer!(encrypt),
            api::Decrypt::NUMBER => answer!(decrypt),
            api::Sign::NUMBER => answer!(sign),
            api::Verify::NUMBER => answer!(verify),
            _ => Err(ErrorCode::FunctionNotSupported),
        }
    }

    /// A command that changes something, here or on the disk. To be called again when others overtake it.
    pub(crate) fn change_something(self: &Arc<Self>, ask: Ask) {
        let (guest, id) = (Arc::clone(&ask.guest), ask.id);
        if let Err(refusal) = self.begin_change(&guest, ask) {
            guest.refuse(id, refusal);
        }
    }

    fn begin_change(self: &Arc<Self>, guest: &Arc<Guest>, ask: Ask) -> Result<(), ErrorCode> {
        let open = self.open.get().ok_or(ErrorCode::GeneralError)?;
        let frame = Arc::clone(&ask.frame);
        let request: RequestFrame<'_> =
            wire::decode(frame.expose()).map_err(|Malformed| ErrorCode::ArgumentsBad)?;
        let visit = open.visit(guest.application()?, self.clock.monotonic());
        self.dispatch_change(&visit, guest, ask, &request)
            .inspect_err(|_| visit.application.refund(visit.epoch, &visit.spent))
    }

    fn dispatch_change(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        guest: &Arc<Guest>,
        ask: Ask,
        request: &RequestFrame<'_>,
    ) -> Result<(), ErrorCode> {
        let open = visit.open;
        macro_rules! answer {
            ($method:ident) => {{
                guest.answer(ask.id, Ok(self.$method(visit, &read(request)?)?));
                Ok(())
            }};
        }
        match request.command {
            api::Activate::NUMBER => self.activate(visit, ask, &read(request)?),
            api::Login::NUMBER => self.log_in(open, guest, ask.id, &read(request)?),
            api::Reauthenticate::NUMBER => self.reauthenticate(visit, &ask, &read(request)?),
            api::Logout::NUMBER => answer!(log_out),
            api::VerifyMfa::NUMBER => self.prove_factor(open, guest, ask.id, &read(request)?),
            api::SetMfaKey::NUMBER => self.set_factor(visit, ask, &read(request)?),
            api::SetQuorumValue::NUMBER => self.set_quorum_value(visit, ask, &read(request)?),
            api::SetLockoutPolicy::NUMBER => self.set_lockout_policy(visit, ask, &read(request)?),
            api::SetTokenSeconds::NUMBER => self.set_token_seconds(visit, ask, &read(request)?),
            api::AddTrustAnchor::NUMBER => self.add_anchor(visit, ask, &read(request)?),
            api::RemoveTrustAnchor::NUMBER => self.remove_anchor(visit, ask, &read(request)?),
            api::SetMtlsEnforcement::NUMBER => {
                self.require_certificates(visit, ask, &read(request)?)
            }
            api::Zeroize::NUMBER => {
                let api::Zeroize {} = read(request)?;
                self.zeroize(visit, &ask)
            }
            api::ShareKey::NUMBER => self.share_key(visit, ask, &read(request)?),
            api::UnshareKey::NUMBER => self.unshare_key(visit, ask, &read(request)?),
            api::SetTrusted::NUMBER => self.set_trusted(visit, ask, &read(request)?),
            api::WrapKey::NUMBER => self.wrap_key(visit, ask, &read(request)?),
            api::ExportKeyReplica::NUMBER => self.give_key(visit, ask, &read(request)?),
            api::ImportKeyReplica::NUMBER => self.take_key(visit, ask, &read(request)?),
            api::ExportUserReplica::NUMBER => self.give_user(visit, ask, &read(request)?),
            api::ClearToken::NUMBER => self.clear_token(visit, ask, &read(request)?),
            api::SetTokenLabel::NUMBER => self.name_token(visit, ask, &read(request)?),
            api::ImportUserReplica::NUMBER => self.take_user(visit, ask, &read(request)?),
            api::NewChallenge::NUMBER => answer!(new_challenge),
            api::NewToken::NUMBER => answer!(new_token),
            api::ApproveToken::NUMBER => answer!(approve_token),
            api::DeleteTokens::NUMBER => answer!(delete_tokens),
            api::CreateUser::NUMBER => self.create_user(visit, ask, &read(request)?),
            api::DeleteUser::NUMBER => self.delete_user(visit, ask, &read(request)?),
            api::ChangePassword::NUMBER => self.change_password(visit, ask, &read(request)?),
            api::CreateObject::NUMBER => self.create_object(visit, ask, &read(request)?),
            api::CopyObject::NUMBER => self.copy_object(visit, ask, &read(request)?),
            api::DestroyObject::NUMBER => self.destroy_object(visit, ask, &read(request)?),
            api::SetAttributes::NUMBER => self.set_attributes(visit, ask, &read(request)?),
            api::GenerateKey::NUMBER => self.generate_key(visit, ask, &read(request)?),
            api::GenerateKeyPair::NUMBER => self.generate_key_pair(visit, ask, &read(request)?),
            api::UnwrapKey::NUMBER => self.unwrap_key(visit, ask, &read(request)?),
            api::DeriveKey::NUMBER => self.derive_key(visit, ask, &read(request)?),
            api::EncapsulateKey::NUMBER => self.encapsulate_key(visit, ask, &read(request)?),
            api::DecapsulateKey::NUMBER => self.decapsulate_key(visit, ask, &read(request)?),
            api::InitOperation::NUMBER => answer!(begin),
            api::UpdateOperation::NUMBER => answer!(update),
            api::FinishOperation::NUMBER => answer!(finish),
            api::CancelOperation::NUMBER => answer!(cancel),
            _ => Err(ErrorCode::FunctionNotSupported),
        }
    }

    fn greet(
        &self,
        open: &Open,
        guest: &Guest,
        command: &api::Greet<'_>,
    ) -> Result<api::Greeting, ErrorCode> {
        if command.version > api::VERSION {
            return Err(ErrorCode::FunctionNotSupported);
        }
        let now = self.clock.now();
        let ticket = Ticket::open(&open.cluster.tickets, command.ticket, now);
        let find = |id| open.records().user(id).cloned();
        let joined = open.applications.join(ticket, find, &*self.random);
        if let Err(joined) = guest.belong(joined) {
            // It has greeted before, and is who it was.
            open.applications.leave(&joined);
        }
        let application = guest.application()?;
        open.revalidate(application);
        let records = open.records();
        let is_activated = records.has_admin();
        let label = records.label().unwrap_or(&open.label).to_owned();
        drop(records);
        Ok(api::Greeting {
            label,
            serial: open.cluster.serial(),
            is_for_development: open.is_for_development,
            is_activated,
            certificate: open.certificate.clone(),
            state: application.describe(&open.cluster.tickets, &*self.random, now),
        })
    }

    /// Spare RSA keys, of which more are made once somebody asks.
    fn rsa_pairs(&self, template: cka::Attributes<'_>) -> RsaPairs<'_> {
        let size = crate::mechanisms::generation::rsa_size(template);
        size.and_then(|size| RsaPairs::reserve(&self.rsa, size))
            .unwrap_or_else(|| RsaPairs::of(&self.rsa))
    }
}

fn read<'r, C: Command<'r>>(request: &RequestFrame<'r>) -> Result<C, ErrorCode> {
    wire::decode(request.body).map_err(|Malformed| ErrorCode::ArgumentsBad)
}
