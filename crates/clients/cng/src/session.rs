//! One Windows account's connection to the configured cluster, and its login.
//!
//! An HSM hides keys from an application whose login has ended, and callers create a key that they
//! believe to be missing. So a reply that may hide a key counts only if the login outlasts it.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use strongroom_hsm_client::{ClientError, Cluster, Configuration, Hsm};
use strongroom_key_protocol::application::{self as api, Command, Role};
use strongroom_key_protocol::attribute::{AttributeSet, Attributes};
use windows_sys::Win32::Foundation::{
    NTE_DEVICE_NOT_READY, NTE_INCORRECT_PASSWORD, NTE_PERM, NTE_PROVIDER_DLL_FAIL,
};

use crate::credentials::{Credentials, Host};
use crate::error::{Error, Result};
use crate::sync::lock;
use crate::text::variable;

const CLUSTER_VARIABLE: &str = "STRONGROOM_CNG_CLUSTER";
const LOGINS_PER_CALL_MAX: usize = 2;
const REFUSED_MAX: usize = 64;
const SESSIONS_MAX: usize = 256;

/// They outlive the provider handles, because .NET opens and frees one for each key.
static SESSIONS: Mutex<VecDeque<Arc<Session>>> = Mutex::new(VecDeque::new());

type Reply<T> = std::result::Result<T, ClientError>;

pub(crate) struct Session {
    cluster: Cluster,
    host: Host,
    owner: Option<Vec<u8>>,
    /// Held during a login, so that concurrent calls spend one attempt.
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    login: Option<Arc<Login>>,
    /// The fingerprints of refused credentials.
    refused: VecDeque<u64>,
}

/// A client that logs in only once, so that an ended login cannot be mistaken for its successor.
struct Login {
    hsm: Hsm,
    user: String,
}

impl Session {
    /// Returns the session of the calling thread's account, without connecting.
    pub(crate) fn of_caller(host: Host, cluster: &Cluster) -> Result<Arc<Self>> {
        let owner = host.credential_owner()?;
        let mut sessions = lock(&SESSIONS);
        let matches = |session: &&Arc<Self>| session.owner == owner && session.cluster == *cluster;
        if let Some(session) = sessions.iter().find(matches) {
            return Ok(Arc::clone(session));
        }
        let session = Arc::new(Self {
            cluster: cluster.clone(),
            host,
            owner,
            state: Mutex::default(),
        });
        sessions.push_front(Arc::clone(&session));
        sessions.truncate(SESSIONS_MAX);
        Ok(session)
    }

    /// Returns the name of the crypto user, in any case.
    pub(crate) fn user(&self) -> Result<String> {
        Ok(self.login()?.user.clone())
    }

    /// Executes a command as the crypto user.
    pub(crate) fn call<'a, C: Command<'a>>(&self, command: &C) -> Result<C::Reply> {
        self.with_login(|login| match login.hsm.call(command) {
            Err(ClientError::Refused(_)) if !login.is_valid()? => Ok(None),
            reply => reply.map(Some),
        })
    }

    /// Returns all matching objects that the crypto user can see.
    pub(crate) fn find(&self, template: &AttributeSet) -> Result<Vec<api::Object>> {
        let template = template.encode();
        let template = Attributes::from_encoded(&template);
        self.with_login(|login| {
            let mut found: Vec<api::Object> = Vec::new();
            loop {
                let after = found.last().map_or(0, |object| object.handle);
                let page = login.hsm.call(&api::FindObjects { template, after })?;
                found.extend(page.objects.0);
                if !page.has_more {
                    return Ok(login.is_valid()?.then_some(found));
                }
            }
        })
    }

    /// Runs `work`, which returns `None` to be repeated with a new login.
    fn with_login<T>(&self, work: impl Fn(&Login) -> Reply<Option<T>>) -> Result<T> {
        for _ in 0..LOGINS_PER_CALL_MAX {
            let login = self.login()?;
            if let Some(result) = work(&login).map_err(|error| explain(&login.hsm, error))? {
                return Ok(result);
            }
            lock(&self.state)
                .login
                .take_if(|current| Arc::ptr_eq(current, &login));
        }
        Err(Error::new(
            NTE_DEVICE_NOT_READY,
            "the HSM ended a new login",
        ))
    }

    fn login(&self) -> Result<Arc<Login>> {
        let mut state = lock(&self.state);
        if let Some(login) = &state.login {
            return Ok(Arc::clone(login));
        }
        if self.host.credential_owner()? != self.owner {
            let cause = "the login has ended, and was another account's; open the key again";
            return Err(Error::new(NTE_PERM, cause));
        }
        let credentials = Credentials::read(self.host)?;
        let fingerprint = credentials.fingerprint();
        if state.refused.contains(&fingerprint) {
            let cause = "the password was refused before; correct it, or restart the application";
            return Err(Error::new(NTE_INCORRECT_PASSWORD, cause));
        }
        let Credentials { user, password } = credentials;
        let hsm = Hsm::new(&self.cluster)?;
        if let Err(error) = hsm.log_in(Role::CryptoUser, &user, password.expose().as_bytes()) {
            let error = explain(&hsm, error);
            if error.status == NTE_INCORRECT_PASSWORD {
                state.refused.push_front(fingerprint);
                state.refused.truncate(REFUSED_MAX);
            }
            return Err(error);
        }
        Ok(Arc::clone(
            state.login.insert(Arc::new(Login { hsm, user })),
        ))
    }
}

impl Login {
    fn is_valid(&self) -> Reply<bool> {
        let state = self.hsm.call(&api::GetTokenState {
            user: &[],
            admin: &[],
        })?;
        Ok(state.role.0.contains(&Role::CryptoUser))
    }
}

fn explain(hsm: &Hsm, error: ClientError) -> Error {
    match (error, hsm.connect_error()) {
        (ClientError::Unreachable, Some(cause)) => Error::new(NTE_DEVICE_NOT_READY, cause),
        _ => error.into(),
    }
}

pub(crate) fn configured_cluster() -> Result<Cluster> {
    let path = Configuration::default_path();
    let Configuration { mut clusters } = Configuration::read(&path)
        .map_err(|error| Error::new(NTE_PROVIDER_DLL_FAIL, error.to_string()))?;
    if let Some(name) = variable(CLUSTER_VARIABLE) {
        clusters.retain(|cluster| name == *cluster.name);
    }
    let [cluster] = clusters.try_into().map_err(|_| {
        let path = path.display();
        let cause = format!("list one cluster in {path}, or set {CLUSTER_VARIABLE} to its name");
        Error::new(NTE_PROVIDER_DLL_FAIL, cause)
    })?;
    Ok(cluster)
}
