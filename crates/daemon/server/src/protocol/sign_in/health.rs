//! Logs the faults of single sign-on, and reports them as `sign_in_failing`.

use std::sync::Weak;

use strongroom_core::unsealed::Core;
use strongroom_health::Condition;

/// A kind of fault. Each kind is reported separately, so that a sign-in with a made-up
/// authorization code cannot replace or end the report of a lasting fault.
#[derive(Clone, Copy)]
pub(super) enum Fault {
    /// A sign-in got no permit to call the provider.
    Overload,
    /// The token endpoint cannot be called, or does not understand the request.
    Outage,
    /// The provider rejects the client, or its tokens are unusable.
    Configuration,
}

impl Fault {
    fn source(self) -> &'static str {
        match self {
            Self::Overload => "single sign-on queue",
            Self::Outage => "single sign-on endpoint",
            Self::Configuration => "single sign-on configuration",
        }
    }

    fn remedy(self) -> &'static str {
        match self {
            Self::Overload => {
                "check whether the provider is slow, or block the sender of made-up codes; the next \
                 sign-in that need not wait at this server ends the condition"
            }
            Self::Outage => {
                "check the provider, the route to it and client_secret_file; the provider's next \
                 answer to a code from this server ends the condition"
            }
            Self::Configuration => {
                "check client_id, client_secret_file, the provider's signing key and the clocks; the \
                 next successful sign-in at this server ends the condition"
            }
        }
    }
}

/// Reports faults to the health board of the unsealed server. A sealed server has no such board.
#[derive(Clone, Copy)]
pub(super) struct Health<'h>(pub(super) &'h Weak<Core>);

impl Health<'_> {
    pub(super) fn report(self, fault: Fault, cause: &str) {
        let Some(core) = self.0.upgrade() else { return };
        // Only the first occurrence is logged, because anyone can cause repetitions.
        if !core.health.has_findings(fault.source()) {
            tracing::warn!(cause, "single sign-on failed");
        }
        let finding = Condition::SignInFailing
            .found(format!("single sign-on fails: {cause}"), fault.remedy());
        core.health.post(fault.source(), [finding]);
    }

    pub(super) fn clear(self, fault: Fault) {
        if let Some(core) = self.0.upgrade() {
            core.health.post(fault.source(), None);
        }
    }
}
