//! Connection limits: timeouts, and the commands that a cluster accepts while its trust anchors
//! need repair.

use std::time::Duration;

use strongroom_base::Instant;
use strongroom_key_process::serve::connections::Standing;
use strongroom_key_protocol::application::{self as api, Command, Role};
use strongroom_key_protocol::frame::RequestFrame;
use strongroom_key_protocol::wire::decode;

/// The time allowed for the TLS handshake and Greet together.
const GREETING_TIMEOUT: Duration = Duration::from_secs(10);
/// The time allowed from the first byte of a frame to its last.
const FRAME_TIMEOUT: Duration = Duration::from_secs(30);
/// The idle time after which a connection without a login may be evicted.
const ANONYMOUS_IDLE_TIME: Duration = Duration::from_secs(10);

/// The progress of a connection.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    Connected,
    Greeted,
    LoggedIn,
}

/// The times at which a connection made progress.
pub(crate) struct Activity {
    connected: Instant,
    last_frame: Instant,
    /// When the first bytes of an incomplete frame arrived.
    partial_since: Option<Instant>,
}

impl Activity {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            connected: now,
            last_frame: now,
            partial_since: None,
        }
    }

    /// Records that bytes arrived. Further bytes do not extend the frame's timeout.
    pub(crate) fn record_bytes(&mut self, now: Instant) {
        self.partial_since.get_or_insert(now);
    }

    /// Records that a frame is complete.
    pub(crate) fn record_frame(&mut self, now: Instant) {
        self.last_frame = now;
        self.partial_since = None;
    }

    pub(crate) fn standing(&self, stage: Stage, now: Instant) -> Standing {
        let is_stalled = self
            .partial_since
            .is_some_and(|since| now.since(since) >= FRAME_TIMEOUT);
        match stage {
            _ if is_stalled => Standing::TimedOut,
            Stage::Connected if now.since(self.connected) >= GREETING_TIMEOUT => Standing::TimedOut,
            Stage::Greeted if now.since(self.last_frame) >= ANONYMOUS_IDLE_TIME => {
                Standing::Evictable
            }
            Stage::Connected | Stage::Greeted | Stage::LoggedIn => Standing::Active,
        }
    }
}

/// Whether an admin needs this command to replace a trust anchor or to disable mTLS enforcement.
pub(crate) fn is_for_repair(request: &RequestFrame<'_>) -> bool {
    match request.command {
        api::Login::NUMBER => {
            decode::<api::Login<'_>>(request.body).is_ok_and(|login| login.role == Role::Admin)
        }
        api::Greet::NUMBER
        | api::VerifyMfa::NUMBER
        | api::Logout::NUMBER
        | api::GetPolicies::NUMBER
        | api::GetMode::NUMBER
        | api::GetInheritedLabel::NUMBER
        | api::NewToken::NUMBER
        | api::ApproveToken::NUMBER
        | api::NewRequest::NUMBER
        | api::SubmitRequest::NUMBER
        | api::ListUsers::NUMBER
        | api::ListTrustAnchors::NUMBER
        | api::AddTrustAnchor::NUMBER
        | api::RemoveTrustAnchor::NUMBER
        | api::SetMtlsEnforcement::NUMBER => true,
        _ => false,
    }
}
