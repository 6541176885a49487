//! Cluster policies: the admins' quorums, the lifetimes of quorum tokens and the lockout policy.

use strongroom_key_protocol::application::{
    self as api, LockoutPolicy, Role, Service, TOKEN_SECONDS, TOKEN_SECONDS_MAX,
};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::{Field, Malformed, Reader};

const FORMAT: u8 = 1;
/// The fewest admins who may override the quorum of a key, whatever the policies say.
pub(crate) const OVERRIDE_QUORUM_MIN: u8 = 2;

/// The policies of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Policies {
    user: u8,
    quorum: u8,
    cluster: u8,
    lockout: LockoutPolicy,
    pub(crate) lifetimes: Lifetimes,
}

/// The lifetimes of a quorum token, in seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Lifetimes {
    /// Counted from its creation.
    pub(crate) generated: u16,
    /// Counted from its first approval.
    pub(crate) approved: u16,
}

impl Default for Lifetimes {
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
            lifetimes: Lifetimes::default(),
        }
    }
}

impl Policies {
    /// Returns the number of admins who must approve a command of `service`, or 0 without a quorum.
    pub(crate) fn needed(&self, service: Service) -> u8 {
        match service {
            Service::User => self.user,
            Service::Quorum => self.quorum,
            Service::Cluster => self.cluster,
            Service::Registration | Service::KeyUsage | Service::KeyManagement => 0,
        }
    }

    /// Returns the highest quorum of any service.
    pub(crate) fn most_needed(&self) -> u8 {
        self.user.max(self.quorum).max(self.cluster)
    }

    /// Returns the number of admins whose approval replaces the quorum of a key. The `user` quorum
    /// can replace the key's approvers, so a higher number would protect nothing.
    pub(crate) fn needed_to_override(&self) -> u8 {
        self.user.max(OVERRIDE_QUORUM_MIN)
    }

    /// The approvals needed to replace these policies with `new`. Weakening a quorum takes at least
    /// that quorum.
    pub(crate) fn needed_to_adopt(&self, new: &Self) -> u8 {
        let extends_tokens = self.extends_tokens(new);
        // Wrong passwords could then zeroize an HSM, an action that the `cluster` quorum protects.
        let enables_zeroize = new.zeroizes_for(Role::Admin) && !self.zeroizes_for(Role::Admin);
        let mut needed = self.quorum;
        if new.user < self.user || extends_tokens {
            needed = needed.max(self.user);
        }
        if new.cluster < self.cluster || extends_tokens || enables_zeroize {
            needed = needed.max(self.cluster);
        }
        needed
    }

    /// Returns the highest quorum that `new` raises, or 0.
    pub(crate) fn highest_raised(&self, new: &Self) -> u8 {
        let services = [Service::User, Service::Quorum, Service::Cluster].into_iter();
        let raised = services.filter(|service| new.needed(*service) > self.needed(*service));
        raised.map(|service| new.needed(service)).max().unwrap_or(0)
    }

    /// Whether a token lasts longer under `new`, which weakens every quorum.
    pub(crate) fn extends_tokens(&self, new: &Self) -> bool {
        new.lifetimes.generated > self.lifetimes.generated
            || new.lifetimes.approved > self.lifetimes.approved
    }

    /// Returns a copy with a new quorum for `service`, or `None` if it is not a cluster-wide
    /// service.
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

    pub(crate) fn with_lockout(self, lockout: LockoutPolicy) -> Self {
        Self { lockout, ..self }
    }

    /// Returns a copy with new token lifetimes. A value of 0 keeps the current one.
    ///
    /// # Errors
    /// [`ErrorCode::ArgumentsBad`] for more than an hour.
    pub(crate) fn with_lifetimes(self, generated: u16, approved: u16) -> Result<Self, ErrorCode> {
        let choose = |requested, current| match requested {
            0 => Ok(current),
            1..=TOKEN_SECONDS_MAX => Ok(requested),
            _ => Err(ErrorCode::ArgumentsBad),
        };
        let lifetimes = Lifetimes {
            generated: choose(generated, self.lifetimes.generated)?,
            approved: choose(approved, self.lifetimes.approved)?,
        };
        Ok(Self { lifetimes, ..self })
    }

    /// Whether locking out a user of this role zeroizes the HSM.
    pub(crate) fn zeroizes_for(&self, role: Role) -> bool {
        role == Role::Admin && self.lockout == LockoutPolicy::Zeroize
    }

    /// Converts to the form that clients receive.
    pub(crate) fn to_api(self) -> api::Policies {
        api::Policies {
            user: self.user,
            quorum: self.quorum,
            cluster: self.cluster,
            lockout: self.lockout,
            generated_seconds: self.lifetimes.generated,
            approved_seconds: self.lifetimes.approved,
        }
    }

    /// Encodes the content of the stored record.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = vec![FORMAT];
        self.to_api().write(&mut out);
        out
    }

    /// Decodes the output of [`Self::encode`].
    ///
    /// # Errors
    /// [`Malformed`] if the bytes are invalid or in an unknown format.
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
            lifetimes: Lifetimes {
                generated,
                approved,
            },
        })
    }
}
