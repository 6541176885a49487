//! What a cluster demands of its admins: how many must approve what, and what their wrong passwords cost.

use strongroom_hsm_api::application::{
    self as api, LockoutPolicy, Role, Service, TOKEN_SECONDS, TOKEN_SECONDS_MAX,
};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::wire::{Field, Malformed, Reader};

const FORMAT: u8 = 1;

/// The policies of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Policies {
    user: u8,
    quorum: u8,
    cluster: u8,
    lockout: LockoutPolicy,
    /// How long tokens are good.
    pub(crate) seconds: Seconds,
}

/// For how many seconds something is good that others approve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Seconds {
    /// From when it is made.
    pub(crate) generated: u16,
    /// From the first approval on.
    pub(crate) approved: u16,
}

impl Default for Seconds {
    fn default() -> Self {
        Self {
            generated: TOKEN_SECONDS,
            approved: TOKEN_SECONDS,
        }
    }
}

impl Default for Policies {
    fn default() -> Self {
        Self {
            user: 0,
            quorum: 0,
            cluster: 0,
            lockout: LockoutPolicy::Lock,
            seconds: Seconds::default(),
        }
    }
}

impl Policies {
    /// How many admins must approve something of this service; 0 if nobody need.
    pub(crate) fn needed(&self, service: Service) -> u8 {
        match service {
            Service::User => self.user,
            Service::Quorum => self.quorum,
            Service::Cluster => self.cluster,
            Service::Registration | Service::KeyUsage | Service::KeyManagement => 0,
        }
    }

    /// The most admins that any service needs.
    pub(crate) fn most_needed(&self) -> u8 {
        self.user.max(self.quorum).max(self.cluster)
    }

    /// The approvals needed to replace these policies with `new`. Weakening a quorum takes at least
    /// that quorum.
    pub(crate) fn needed_to_adopt(&self, new: &Self) -> u8 {
        let extends_tokens = new.seconds.generated > self.seconds.generated
            || new.seconds.approved > self.seconds.approved;
        // Wrong passwords would then zeroize an HSM, which the quorum of `cluster` guards.
        let enables_zeroize = new.wipes_for(Role::Admin) && !self.wipes_for(Role::Admin);
        let mut needed = self.quorum;
        if new.user < self.user || extends_tokens {
            needed = needed.max(self.user);
        }
        if new.cluster < self.cluster || extends_tokens || enables_zeroize {
            needed = needed.max(self.cluster);
        }
        needed
    }

    /// The approvals needed to choose the credentials of another user with this role. An admin's
    /// credentials are a vote in every quorum.
    pub(crate) fn needed_for_credentials(&self, role: Role) -> u8 {
        match role {
            Role::Admin => self.most_needed(),
            Role::CryptoUser => self.user,
        }
    }

    /// The same with another number; nothing for a service that is not about the cluster.
    pub(crate) fn with(self, service: Service, needed: u8) -> Option<Self> {
        match service {
            Service::User => Some(Self {
                user: needed,
                ..self
            }),
            Service::Quorum => Some(Self {
                quorum: needed,
                ..self
            }),
            Service::Cluster => Some(Self {
                cluster: needed,
                ..self
            }),
            Service::Registration | Service::KeyUsage | Service::KeyManagement => None,
        }
    }

    /// The same with another cost of wrong passwords.
    pub(crate) fn with_lockout(self, lockout: LockoutPolicy) -> Self {
        Self { lockout, ..self }
    }

    /// The same with other times; 0 leaves one as it is.
    ///
    /// # Errors
    /// [`ErrorCode::ArgumentsBad`] for more than an hour.
    pub(crate) fn with_seconds(self, generated: u16, approved: u16) -> Result<Self, ErrorCode> {
        let choose = |wanted, present| match wanted {
            0 => Ok(present),
            1..=TOKEN_SECONDS_MAX => Ok(wanted),
            _ => Err(ErrorCode::ArgumentsBad),
        };
        let seconds = Seconds {
            generated: choose(generated, self.seconds.generated)?,
            approved: choose(approved, self.seconds.approved)?,
        };
        Ok(Self { seconds, ..self })
    }

    /// Whether an HSM wipes itself after too many wrong passwords of this role.
    pub(crate) fn wipes_for(&self, role: Role) -> bool {
        role == Role::Admin && self.lockout == LockoutPolicy::Zeroize
    }

    /// What applications are told.
    pub(crate) fn show(&self) -> api::Policies {
        api::Policies {
            user: self.user,
            quorum: self.quorum,
            cluster: self.cluster,
            lockout: self.lockout,
            generated_seconds: self.seconds.generated,
            approved_seconds: self.seconds.approved,
        }
    }

    /// What a record holds of them.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = vec![FORMAT];
        self.show().write(&mut out);
        out
    }

    /// Reads what [`Policies::encode`] wrote.
    ///
    /// # Errors
    /// [`Malformed`] when this version did not.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(bytes);
        if reader.field::<u8>()? != FORMAT {
            return Err(Malformed);
        }
        let api::Policies {
            user,
            quorum,
            cluster,
            lockout,
            generated_seconds: generated,
            approved_seconds: approved,
        } = reader.field()?;
        reader.end()?;
        Ok(Self {
            user,
            quorum,
            cluster,
            lockout,
            seconds: Seconds {
                generated,
                approved,
            },
        })
    }
}
