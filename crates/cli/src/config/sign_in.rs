//! The `[oidc.sign_in]` table, and the document that the server publishes from it for the console
//! and `strongroom login`. It only says which roles to offer; their trust policies decide.

use std::num::NonZeroU16;
use std::path::PathBuf;

use serde::Deserialize;
use strongroom_aws::strongroom::sign_in::{self, Settings};
use strongroom_base::id::AccountId;

use crate::BoxError;
use crate::input::fields;

const ROLES_MAX: usize = 100;

/// The table as written.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Configured {
    #[serde(deserialize_with = "fields::trimmed")]
    client_id: String,
    label: Option<String>,
    pub(crate) client_secret_file: Option<PathBuf>,
    /// The same setting as in `[[oidc]]`.
    pub(crate) discovery_url: Option<String>,
    login_port: Option<NonZeroU16>,
    scopes: Option<Vec<String>>,
    groups_claim: Option<String>,
    roles: Vec<Role>,
}

/// A role to offer.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
struct Role {
    #[serde(deserialize_with = "fields::trimmed")]
    arn: String,
    /// Offers the role only to members of one of these groups; without them, to everyone.
    groups: Option<Vec<String>>,
}

impl Configured {
    /// Checks the table of the provider with this `issuer` and these `audiences`.
    pub(crate) fn settings(
        &self,
        issuer: &str,
        audiences: &[String],
        discovery_url: String,
    ) -> Result<Settings, BoxError> {
        if !audiences.contains(&self.client_id) {
            return Err("add client_id to the audiences of its [[oidc]] table".into());
        }
        if self.roles.is_empty() || self.roles.len() > ROLES_MAX {
            return Err(format!("roles must have 1 to {ROLES_MAX} entries").into());
        }
        let scope = match &self.scopes {
            Some(scopes) => scopes.join(" "),
            None => "openid profile email".to_owned(),
        };
        if !scope.split(' ').any(|name| name == "openid") {
            return Err("scopes must include openid".into());
        }
        let label = self.label.as_deref().unwrap_or("single sign-on");
        let groups_claim = self.groups_claim.as_deref().unwrap_or("groups");
        Ok(Settings {
            issuer: issuer.to_owned(),
            client_id: self.client_id.clone(),
            label: label.to_owned(),
            discovery_url,
            scope,
            groups_claim: groups_claim.to_owned(),
            roles: self
                .roles
                .iter()
                .map(Role::check)
                .collect::<Result<_, _>>()?,
            login_port: self.login_port.map(NonZeroU16::get),
        })
    }
}

impl Role {
    fn check(&self) -> Result<sign_in::Role, BoxError> {
        let arn = &self.arn;
        let parts: Vec<&str> = arn.splitn(6, ':').collect();
        let is_role = matches!(
            parts.as_slice(),
            ["arn", _, "iam", "", account, resource]
                if account.parse::<AccountId>().is_ok() && resource.starts_with("role/")
        );
        if !is_role || arn.ends_with('/') {
            return Err(
                format!("{arn:?} is not of the form arn:aws:iam::ACCOUNT:role/NAME").into(),
            );
        }
        if self.groups.as_ref().is_some_and(Vec::is_empty) {
            return Err(format!("{arn} has no groups; omit the list to offer it to all").into());
        }
        Ok(sign_in::Role {
            arn: arn.clone(),
            groups: self.groups.clone(),
        })
    }
}

#[cfg(test)]
mod tests;
