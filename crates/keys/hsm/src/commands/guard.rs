//! Guarded logins, for services that log in unattended. Other applications keep their login when
//! their user is locked out.

use strongroom_key_protocol::application::{self as api, ATTEMPTS_MAX, Command};
use strongroom_key_protocol::error::ErrorCode;

use super::RequestContext;
use crate::connection::Connection;
use crate::hsm::Hsm;

/// The commands that a guarded application needs in order to log in.
const BEFORE_LOGIN: [u8; 5] = [
    api::Greet::NUMBER,
    api::GuardLogin::NUMBER,
    api::GetTokenState::NUMBER,
    api::ListUsers::NUMBER,
    api::Login::NUMBER,
];

impl Hsm {
    /// Checks that a guarded application has a login whose user is not locked out.
    ///
    /// # Errors
    /// [`ErrorCode::UserNotLoggedIn`] or [`ErrorCode::PinLocked`].
    pub(super) fn check_guard(
        &self,
        connection: &Connection,
        command: u8,
    ) -> Result<(), ErrorCode> {
        let (Some(state), Some(application)) = (self.state.get(), connection.application.get())
        else {
            return Ok(());
        };
        if application.guard().is_none() || BEFORE_LOGIN.contains(&command) {
            return Ok(());
        }
        let login = state.revalidate(application).login;
        let records = state.records();
        match login.and_then(|login| records.user(login.id)) {
            None => Err(ErrorCode::UserNotLoggedIn),
            Some(user) if user.is_locked() => Err(ErrorCode::PinLocked),
            Some(_) => Ok(()),
        }
    }

    pub(super) fn guard_login(
        &self,
        context: &RequestContext<'_>,
        command: &api::GuardLogin,
    ) -> Result<(), ErrorCode> {
        if !(1..ATTEMPTS_MAX).contains(&command.attempts_max) {
            return Err(ErrorCode::ArgumentsBad);
        }
        context.application.set_guard(command.attempts_max);
        Ok(())
    }

    pub(super) fn count_logins(
        &self,
        context: &RequestContext<'_>,
        _: &api::CountLogins,
    ) -> Result<u32, ErrorCode> {
        let own = context.login.as_ref().ok_or(ErrorCode::UserNotLoggedIn)?;
        let all = context.state.applications.all();
        let unguarded = all.iter().filter(|other| other.guard().is_none());
        let logins = unguarded.filter(|other| other.login().as_ref() == Some(own));
        Ok(u32::try_from(logins.count()).unwrap_or(u32::MAX))
    }
}
