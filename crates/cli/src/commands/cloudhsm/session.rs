//! The configured clusters of a single command or a shell, each connected on first use.

use std::collections::VecDeque;
use std::io::{self, IsTerminal};

use strongroom_base::Secret;
use strongroom_hsm_api::application::{
    Command, GetAccess, Greeting, ListTokens, ListTrustAnchors, Service,
};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_client::{ClientError, Cluster, Configuration, Hsm, PATH_VARIABLE};

use super::answer::Refused;
use super::causes;
use super::credentials::{Credentials, Role};
use crate::output;

/// The most quorum tokens that a login remembers.
const TOKENS_MAX: usize = 4096;

/// The state that commands share. Each command selects one cluster at a time.
pub(super) struct Session {
    places: Vec<Place>,
    /// The cluster of commands that name none.
    usual: Option<String>,
    /// The cluster that the current command names.
    named: Option<String>,
    /// Credentials from the environment, for the first command that needs a login.
    credentials: Option<Credentials>,
}

/// A configured cluster, and the connection to it once there is one.
struct Place {
    cluster: Cluster,
    connected: Option<Connected>,
}

/// A connection to a cluster.
pub(super) struct Connected {
    pub(super) hsm: Hsm,
    pub(super) greeting: Greeting,
    pub(super) user: Option<User>,
}

/// The logged-in user.
pub(super) struct User {
    pub(super) role: Role,
    pub(super) name: String,
    /// AWS's CLI changes a user's own password without asking for the current one, but the HSM
    /// requires it.
    password: Secret<String>,
    /// The quorum tokens of this login, oldest first.
    pub(super) tokens: VecDeque<GeneratedToken>,
}

/// A quorum token, remembered to explain why the HSM rejects an approval.
pub(super) struct GeneratedToken {
    pub(super) service: Service,
    /// The key's handle, or 0.
    pub(super) key: u64,
    pub(super) data: Vec<u8>,
}

impl Session {
    /// Reads the configuration. `default` is the cluster of commands that name none.
    pub(super) fn open(usual: Option<String>) -> Result<Self, Refused> {
        let configuration = Configuration::read(&Configuration::default_path()).map_err(|error| {
            Refused::new(format!(
                "The configuration cannot be used: {error}. {PATH_VARIABLE} names the file; configure add-cluster and `strongroom dev` write one"
            ))
        })?;
        let places = configuration.clusters.into_iter().map(|cluster| Place {
            cluster,
            connected: None,
        });
        Ok(Self {
            places: places.collect(),
            usual,
            named: None,
            credentials: Credentials::of_environment()?,
        })
    }

    /// Selects the cluster for the current command, or the default if `None`.
    pub(super) fn name(&mut self, cluster: Option<String>) {
        self.named = cluster;
    }

    /// Returns the ID of the selected cluster, or its name if it has no ID.
    pub(super) fn cluster_id(&self) -> Result<&str, Refused> {
        let place = self.places.get(self.find()?);
        let cluster = place.map(|place| &place.cluster);
        let id = cluster.map(|cluster| cluster.id.as_ref().unwrap_or(&cluster.name));
        id.map(String::as_str)
            .ok_or_else(|| Refused::new("No cluster is configured"))
    }

    /// Returns the shell's prompt. With several clusters, it shows the user of the default cluster.
    pub(super) fn prompt(&self) -> String {
        let usual = self.usual.as_ref().filter(|_| self.places.len() > 1);
        let place = usual.and_then(|usual| self.places.iter().find(|place| place.is(usual)));
        let user = place.and_then(|place| place.connected.as_ref()?.user.as_ref());
        match (usual, user) {
            (Some(cluster), Some(user)) => format!("{}@{cluster} > ", user.name),
            _ => "aws-cloudhsm > ".to_owned(),
        }
    }

    /// Returns the connection to the selected cluster, without requiring a login.
    pub(super) fn cluster(&mut self) -> Result<&mut Connected, Refused> {
        let place = self.find()?;
        let place = self.places.get_mut(place);
        let place = place.ok_or_else(|| Refused::new("No cluster is configured"))?;
        match &mut place.connected {
            Some(connected) => Ok(connected),
            empty => {
                let hsm = Hsm::new(&place.cluster)?;
                let greeting = hsm
                    .greet()
                    .map_err(|failure| with_connect_error(&hsm, failure))?;
                Ok(empty.insert(Connected {
                    hsm,
                    greeting,
                    user: None,
                }))
            }
        }
    }

    /// Returns the connection to the selected cluster, after logging in with the environment's
    /// credentials if necessary.
    pub(super) fn logged_in(&mut self) -> Result<&mut Connected, Refused> {
        let is_needed = self.cluster()?.user.is_none();
        let credentials = self.credentials.take_if(|_| is_needed);
        let connected = self.cluster()?;
        if let Some(credentials) = credentials {
            connected.log_in(&credentials, must_sign)?;
        }
        match connected.user {
            Some(_) => Ok(connected),
            None => Err(ErrorCode::UserNotLoggedIn.into()),
        }
    }

    /// Like [`Session::logged_in`], for commands that admins cannot run.
    pub(super) fn crypto_user(&mut self) -> Result<&mut Connected, Refused> {
        let connected = self.logged_in()?;
        match connected.is_admin() {
            true => Err(connected.refused(ErrorCode::UserTypeInvalid.into())),
            false => Ok(connected),
        }
    }

    /// Like [`Session::logged_in`], for the destination of a replication.
    pub(super) fn logged_in_at_destination(&mut self) -> Result<&mut Connected, Refused> {
        if self.cluster()?.user.is_none() {
            self.credentials = Credentials::of_destination()?;
            if self.credentials.is_none() {
                return Err(Refused::new(
                    "Log in to the destination cluster too: use login in the shell, or set DESTINATION_CLOUDHSM_ROLE and DESTINATION_CLOUDHSM_PIN",
                ));
            }
        }
        self.logged_in()
    }

    /// Discards the environment's credentials, after an explicit `login` or `logout`.
    pub(super) fn forget_credentials(&mut self) {
        self.credentials = None;
    }

    fn find(&self) -> Result<usize, Refused> {
        let named = self.named.as_ref().or(self.usual.as_ref());
        match (named, self.places.len()) {
            (_, 0) => Err(Refused::new(
                "No cluster is configured: use configure add-cluster",
            )),
            (None, 1) => Ok(0),
            (None, _) => Err(Refused::new(format!(
                "Several clusters are configured: use --cluster-id to select one of {}",
                self.names()
            ))),
            (Some(wanted), _) => {
                let found = self.places.iter().position(|place| place.is(wanted));
                found.ok_or_else(|| {
                    Refused::new(format!(
                        "The cluster {wanted} is not configured; the configured clusters are: {}",
                        self.names()
                    ))
                })
            }
        }
    }

    fn names(&self) -> String {
        let names = self.places.iter().map(|place| place.cluster.name.as_str());
        names.collect::<Vec<_>>().join(", ")
    }
}

impl Place {
    /// Returns whether the cluster has this ID or name.
    fn is(&self, wanted: &str) -> bool {
        self.cluster.name == wanted || self.cluster.id.as_deref() == Some(wanted)
    }
}

/// The signing callback of logins that cannot perform MFA.
pub(super) fn must_sign(_: &[u8]) -> Result<Vec<u8>, Refused> {
    Err(ErrorCode::MfaRequired.into())
}

fn with_connect_error(hsm: &Hsm, failure: ClientError) -> Refused {
    match (failure, hsm.connect_error()) {
        (ClientError::Unreachable, Some(cause)) => {
            Refused::new(format!("{}: {cause}", Refused::from(failure)))
        }
        _ => failure.into(),
    }
}

impl Connected {
    /// Sends a command to the HSM, and translates its error to a message.
    pub(super) fn call<'a, C: Command<'a>>(&self, command: &C) -> Result<C::Reply, Refused> {
        self.hsm
            .call(command)
            .map_err(|failure| self.explain::<C>(failure))
    }

    /// Like [`Connection::call`], for a command that only the owner of `key` may run.
    pub(super) fn call_as_owner<'a, C: Command<'a>>(
        &self,
        key: u64,
        command: &C,
    ) -> Result<C::Reply, Refused> {
        self.hsm.call(command).map_err(|failure| {
            if matches!(failure, ClientError::Refused(_))
                && !self.is_admin()
                && let Ok(access) = self.hsm.call(&GetAccess { key })
                && !self.is(Role::CryptoUser, &access.owner)
            {
                return Refused::new(format!(
                    "Only the key's owner, {}, may do this",
                    access.owner
                ));
            }
            self.explain::<C>(failure)
        })
    }

    fn explain<'a, C: Command<'a>>(&self, failure: ClientError) -> Refused {
        // Scripts compare the response with AWS's text, so the remedy goes to standard error.
        if failure == ClientError::Refused(ErrorCode::QuorumRequired)
            && let Some(user) = &self.user
            && (!user.tokens.is_empty() || io::stderr().is_terminal())
        {
            let service = causes::approving_service::<C>(user.role.into());
            output::note(&format!(
                "This command needs an approved token of the service {service}: see quorum token-sign generate"
            ));
        }
        let cause = match failure {
            ClientError::Refused(refusal) if !self.lacks_trust_anchor(refusal) => {
                causes::of::<C>(refusal)
            }
            _ => None,
        };
        cause.map_or_else(|| self.refused(failure), Refused::new)
    }

    /// Translates an error whose cause does not depend on the command.
    pub(super) fn refused(&self, failure: ClientError) -> Refused {
        let ClientError::Refused(refusal) = failure else {
            return with_connect_error(&self.hsm, failure);
        };
        Refused::new(match (refusal, self.user.as_ref().map(|user| user.role)) {
            (ErrorCode::QuorumRequired, Some(Role::CryptoUser)) => "Quorum Failed",
            (ErrorCode::QuorumNotMet, _) => {
                return self.too_few().unwrap_or_else(|| refusal.into());
            }
            (ErrorCode::UserTypeInvalid, Some(Role::Admin)) => {
                "Users of this role may not do this: log in as a crypto user"
            }
            (ErrorCode::UserTypeInvalid, _) => {
                "Users of this role may not do this: log in as an admin"
            }
            (ErrorCode::UserNotLoggedIn, Some(_)) => {
                "Your login has expired, or your user was changed or deleted: log in again"
            }
            (ErrorCode::PinIncorrect, _) if self.awaits_activation() => {
                return ErrorCode::UserPinNotInitialized.into();
            }
            _ if self.lacks_trust_anchor(refusal) => {
                "The cluster enforces mTLS without a trust anchor: use cluster mtls register-trust-anchor, or set-enforcement --level none"
            }
            _ => return refusal.into(),
        })
    }

    fn awaits_activation(&self) -> bool {
        !self.greeting.is_activated && self.hsm.greet().is_ok_and(|now| !now.is_activated)
    }

    fn lacks_trust_anchor(&self, refusal: ErrorCode) -> bool {
        refusal == ErrorCode::ActionProhibited
            && (self.hsm.call(&ListTrustAnchors {}))
                .is_ok_and(|mtls| mtls.is_required && mtls.anchors.0.is_empty())
    }

    /// Remembers a token that the HSM has generated for this login.
    pub(super) fn note_token(&mut self, service: Service, key: u64, data: &[u8]) {
        if let Some(user) = &mut self.user {
            if user.tokens.len() == TOKENS_MAX {
                user.tokens.pop_front();
            }
            let data = data.to_vec();
            user.tokens.push_back(GeneratedToken { service, key, data });
        }
    }

    fn too_few(&self) -> Option<Refused> {
        let waiting = self.hsm.call(&ListTokens {}).ok()?.tokens.0;
        let own = &self.user.as_ref()?.name;
        let token = waiting
            .iter()
            .filter(|token| token.user == *own)
            .find(|token| (1..token.needed).contains(&token.approvals))?;
        Some(Refused::new(format!(
            "Too few quorum approvals: currently {} approvals, but {} approvals required",
            token.approvals, token.needed
        )))
    }

    /// Logs in. For a user with MFA, `sign` receives the challenge digest and returns its
    /// signature.
    pub(super) fn log_in(
        &mut self,
        credentials: &Credentials,
        sign: impl FnOnce(&[u8]) -> Result<Vec<u8>, Refused>,
    ) -> Result<&User, Refused> {
        let Credentials {
            role,
            name,
            password,
        } = credentials;
        let shown = password.expose().as_bytes();
        let begun = self.hsm.begin_login((*role).into(), name, shown);
        if let Some(digest) = begun.map_err(|failure| self.refused(failure))? {
            self.hsm.finish_login(&sign(&digest)?)?;
        }
        Ok(self.user.insert(User {
            role: *role,
            // The HSM stores names in lower case.
            name: name.to_ascii_lowercase(),
            password: Secret::new(password.expose().clone()),
            tokens: VecDeque::new(),
        }))
    }

    /// Logs out, and forgets the password.
    pub(super) fn log_out(&mut self) -> Result<(), Refused> {
        self.user
            .take()
            .ok_or_else(|| Refused::new("You are not logged in"))?;
        Ok(self.hsm.log_out()?)
    }

    /// Returns whether an admin is logged in.
    pub(super) fn is_admin(&self) -> bool {
        let user = self.user.as_ref();
        user.is_some_and(|user| user.role == Role::Admin)
    }

    /// Returns whether this user is logged in.
    pub(super) fn is(&self, role: Role, name: &str) -> bool {
        let user = self.user.as_ref();
        user.is_some_and(|user| user.role == role && user.name.eq_ignore_ascii_case(name))
    }

    /// Returns the user's current password if that user is logged in, and an empty one otherwise.
    pub(super) fn present_password(&self, role: Role, name: &str) -> &[u8] {
        let own = self.user.as_ref().filter(|_| self.is(role, name));
        own.map_or(&[], |user| user.password.expose().as_bytes())
    }
}
