//! Users as they appear in responses.

use serde::Serialize;
use strongroom_key_protocol::application as api;

use super::connection::User;
use super::credentials::Role;

/// A user's name and role in a response.
#[derive(Serialize)]
pub(super) struct UserName<'u> {
    username: &'u str,
    role: &'static str,
}

impl<'u> UserName<'u> {
    pub(super) fn new(username: &'u str, role: Role) -> Self {
        Self {
            username,
            role: role.name(),
        }
    }
}

impl<'u> From<&'u User> for UserName<'u> {
    fn from(user: &'u User) -> Self {
        Self::new(&user.name, user.role)
    }
}

/// An entry of `user list`.
#[derive(Clone, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct UserInfo<'u> {
    username: &'u str,
    role: &'static str,
    locked: &'static str,
    mfa: &'static [Strategy],
    quorum: &'static [Strategy],
    cluster_coverage: &'static str,
}

#[derive(Serialize)]
struct Strategy {
    strategy: &'static str,
    status: &'static str,
}

/// The only strategy for MFA and quorum approval.
const TOKEN_SIGN: &[Strategy] = &[Strategy {
    strategy: "token-sign",
    status: "enabled",
}];

/// The user with which AWS synchronizes the HSMs of a cluster. Strongroom does not need it, but
/// programs expect it in the list.
pub(super) const APPLIANCE_USER: UserInfo<'static> = UserInfo {
    username: "app_user",
    role: "internal(APPLIANCE_USER)",
    locked: "false",
    mfa: &[],
    quorum: &[],
    cluster_coverage: "full",
};

/// The admin of a cluster that has not been activated.
pub(super) const UNACTIVATED_ADMIN: UserInfo<'static> = UserInfo {
    username: "admin",
    role: "unactivated-admin",
    ..APPLIANCE_USER
};

impl<'u> From<&'u api::User> for UserInfo<'u> {
    fn from(user: &'u api::User) -> Self {
        Self {
            username: &user.name,
            role: Role::from(user.role).name(),
            // AWS also reports this as a string.
            locked: match user.is_locked {
                true => "true",
                false => "false",
            },
            mfa: if user.has_mfa { TOKEN_SIGN } else { &[] },
            quorum: if user.can_approve { TOKEN_SIGN } else { &[] },
            ..APPLIANCE_USER
        }
    }
}
