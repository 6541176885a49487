//! The rule that chooses the server of every command: options, then the environment, then the saved
//! login, and last the development server of the working directory. Choosing calls nothing.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Once;
use std::time::Duration;

use super::Options;
use super::github::Job;
use super::profile::Profile;
use super::variables::{
    ACCESS_KEY_ID, DEVELOPMENT, ENDPOINT, PROFILE, REGION, ROLE_ARN, SECRET_ACCESS_KEY, TOKEN_FILE,
    configured_endpoint, first, ignores_endpoints, left_by_development, without_login,
};
use crate::login::Login;
use crate::shell::load_command;
use crate::table::printable;
use crate::{BoxError, output};

/// The chosen server and caller.
pub struct Selection {
    /// `None` stands for AWS.
    pub endpoint: Option<String>,
    pub region: Option<String>,
    pub ca: Option<String>,
    pub source: Source,
}

/// Where the credentials come from.
pub enum Source {
    Environment,
    /// The path of a workload's token.
    Token(String),
    Job(Job),
    Profile(Profile),
    Login(Login),
    Development(BTreeMap<String, String>),
    /// There are none, for this reason if it is known.
    Missing(Option<BoxError>),
}

/// The inputs of the rule besides the options.
pub struct Context<'a> {
    /// The name of the service in variables and profiles, such as `secrets_manager`.
    pub service_id: &'a str,
    pub variable: &'a dyn Fn(&str) -> Option<String>,
    /// Returns the login to an endpoint, or else the latest one.
    pub load_login: fn(Option<&str>) -> Result<Option<Login>, BoxError>,
    /// How long a `credential_process` may take. A command waits, because it may ask the user.
    pub process_time_max: Option<Duration>,
}

impl Selection {
    pub fn find(api: &Options, context: &Context<'_>) -> Result<Self, BoxError> {
        let variable = context.variable;
        let mut selection = Self {
            endpoint: api.endpoint_url.clone(),
            region: api.region.clone(),
            ca: None,
            source: Source::Missing(None),
        };
        let option = api.profile.as_deref().map(Profile::load).transpose()?;
        if let Some(profile) = &option {
            selection.add_profile(profile, context);
        }
        selection.add_variables(context.service_id, variable);
        selection.source = match option {
            Some(profile) => selection.source_of_option(profile, context),
            None => selection
                .find_source(context)
                .unwrap_or_else(|error| Source::Missing(Some(error))),
        };
        if api.profile.is_none() && api.endpoint_url.is_none() {
            selection.warn_of_overruled_profile(context);
        }
        Ok(selection)
    }

    /// A profile that only names a server uses a workload's token, or the login to that server.
    fn source_of_option(&mut self, profile: Profile, context: &Context<'_>) -> Source {
        let Some(url) = self
            .endpoint
            .as_deref()
            .filter(|_| !profile.has_credentials())
        else {
            return Source::Profile(profile);
        };
        if let Some(source) = workload(context) {
            return source;
        }
        match (context.load_login)(Some(url)) {
            Ok(Some(login)) if login.is_for(url) => {
                self.add_login(&login);
                Source::Login(login)
            }
            Ok(_) => Source::Profile(profile),
            Err(error) => Source::Missing(Some(error)),
        }
    }

    /// The variables of one server take precedence over a profile that names another.
    fn warn_of_overruled_profile(&self, context: &Context<'_>) -> Option<()> {
        static WARNING: Once = Once::new();
        let (name, chosen) = ((context.variable)(PROFILE)?, self.endpoint.as_deref()?);
        let conflict = match Profile::load(&name) {
            Ok(profile) => {
                let named = profile.endpoint(context.service_id)?;
                let is_other = named.trim_end_matches('/') != chosen.trim_end_matches('/');
                is_other.then(|| format!("names {}", without_login(&named)))?
            }
            // The command fails, and says why.
            Err(_) if matches!(self.source, Source::Missing(_)) => return None,
            Err(_) => "names no usable profile".to_owned(),
        };
        WARNING.call_once(|| {
            output::note(&printable(&format!(
                "strongroom: warning: {PROFILE}={name} {conflict}, but other settings select {}; \
                 to use a profile, pass --profile",
                without_login(chosen)
            )));
        });
        Some(())
    }

    fn find_source(&mut self, context: &Context<'_>) -> Result<Source, BoxError> {
        let variable = context.variable;
        let profile = variable(PROFILE).map(|name| Profile::load(&name));
        let loaded = profile.as_ref().and_then(|profile| profile.as_ref().ok());
        if first(&[ACCESS_KEY_ID, SECRET_ACCESS_KEY], variable).is_some() {
            if let Some(profile) = loaded.filter(|_| self.endpoint.is_none()) {
                self.add_profile(profile, context);
            }
            return Ok(Source::Environment);
        }
        // Many shells export a profile for AWS itself, which must not take the place of a login.
        let of_server = loaded.filter(|profile| profile.endpoint(context.service_id).is_some());
        if let Some(profile) = of_server {
            self.add_profile(profile, context);
        }
        // Without an endpoint, the token is for AWS itself, as in a pod of EKS.
        if let Some(source) = workload(context)
            && self.endpoint.is_some()
            && !loaded.is_some_and(Profile::has_credentials)
        {
            if let Some(profile) = profile.transpose()? {
                self.add_profile(&profile, context);
            }
            return Ok(source);
        }
        let login = match of_server.is_some_and(Profile::has_credentials) {
            true => None,
            false => (context.load_login)(self.endpoint.as_deref())?,
        };
        match (login, profile) {
            (Some(login), _) if self.endpoint.as_ref().is_none_or(|url| login.is_for(url)) => {
                self.add_login(&login);
                Ok(Source::Login(login))
            }
            (_, Some(profile)) => {
                let profile = profile?;
                self.add_profile(&profile, context);
                if self.endpoint.is_none() && Path::new(DEVELOPMENT).exists() {
                    return Err(format!(
                        "{PROFILE} selects AWS, but this folder has a development server\n  \
                         for that server, run `{}`; for AWS, pass --profile",
                        load_command(DEVELOPMENT)
                    )
                    .into());
                }
                Ok(Source::Profile(profile))
            }
            (Some(login), None) => Err(format!(
                "no credentials found for this endpoint: your login is for {}\n  \
                 check --endpoint-url and AWS_ENDPOINT_URL, or run `strongroom login` again",
                login.endpoint
            )
            .into()),
            (None, None) if self.endpoint.is_some() || first(&ENDPOINT, variable).is_some() => {
                Ok(Source::Missing(None))
            }
            (None, None) => self.add_development(),
        }
    }

    fn add_development(&mut self) -> Result<Source, BoxError> {
        let saved = left_by_development(Path::new(DEVELOPMENT))?;
        // A bundle that the machine sets for other servers lacks the development CA.
        self.ca = saved.get("AWS_CA_BUNDLE").cloned().or(self.ca.take());
        self.add_variables("kms", &|name| saved.get(name).cloned());
        Ok(match self.endpoint {
            Some(_) => Source::Development(saved),
            None => Source::Missing(None),
        })
    }

    fn add_variables(&mut self, service_id: &str, variable: &dyn Fn(&str) -> Option<String>) {
        self.add(
            configured_endpoint(service_id, variable),
            first(&REGION, variable),
            variable("AWS_CA_BUNDLE"),
        );
    }

    fn add_profile(&mut self, profile: &Profile, context: &Context<'_>) {
        let endpoint = profile
            .endpoint(context.service_id)
            .filter(|_| !ignores_endpoints(context.variable));
        self.add(endpoint, profile.get("region"), profile.get("ca_bundle"));
    }

    pub fn add_login(&mut self, login: &Login) {
        self.add(
            Some(login.endpoint.clone()),
            Some(login.region.clone()),
            login.ca.clone(),
        );
    }

    /// Fills in the settings that no earlier source has.
    fn add(&mut self, endpoint: Option<String>, region: Option<String>, ca: Option<String>) {
        self.endpoint = self.endpoint.take().or(endpoint);
        self.region = self.region.take().or(region);
        self.ca = self.ca.take().or(ca);
    }
}

/// Returns the token of a pod or of a job of GitHub Actions.
fn workload(context: &Context<'_>) -> Option<Source> {
    let variable = context.variable;
    let job = || variable(ROLE_ARN).and(Job::find(variable)).map(Source::Job);
    variable(TOKEN_FILE).map(Source::Token).or_else(job)
}
