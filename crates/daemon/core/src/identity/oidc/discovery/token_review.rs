//! Asks a Kubernetes API server whether the pod and the service account of a token still exist
//! (Kubernetes API, TokenReview).
//!
//! Only a provider with a `token_file` is asked. The request goes to the origin of its metadata
//! URL, which already receives the bearer token from that file.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use arc_swap::ArcSwapOption;
use http::StatusCode;
use serde::{Deserialize, Serialize};
use strongroom_base::Secret;
use strongroom_health::{Condition, Finding};
use strongroom_http_client::exchange::{Exchange, secure_origin};
use tokio::sync::Semaphore;

use super::{Discovery, ReadSecret};

const PATH: &str = "/apis/authentication.k8s.io/v1/tokenreviews";
const WAIT_MAX: Duration = Duration::from_secs(5);
/// The maximum number of reviews in progress at one API server.
const REVIEWS_MAX: usize = 64;

/// The result of a token review.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Review {
    /// The API server accepts the token.
    Confirmed,
    /// The API server refuses the token.
    Rejected,
    /// There are too many reviews. A client can cause that, so it must not be treated as an outage
    /// of the API server.
    Busy,
    /// The API server is unknown, does not answer, or does not let this server ask.
    Unavailable,
}

/// The state of the reviews at one API server.
pub(super) struct Reviews {
    permits: Semaphore,
    /// Why the last review failed.
    fault: ArcSwapOption<String>,
    /// Whether the configuration relies on reviews. If so, every refresh of the keys also tries
    /// one. Otherwise a refresh does that only after a review has failed.
    are_required: AtomicBool,
}

impl Default for Reviews {
    fn default() -> Self {
        Self {
            permits: Semaphore::new(REVIEWS_MAX),
            fault: ArcSwapOption::empty(),
            are_required: AtomicBool::new(false),
        }
    }
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Request<'r> {
    api_version: &'static str,
    kind: &'static str,
    spec: Spec<'r>,
}

#[derive(Serialize)]
struct Spec<'s> {
    token: &'s str,
    /// The audience that the token must have. If it is omitted, the API server expects its own
    /// audiences.
    #[serde(skip_serializing_if = "Option::is_none")]
    audiences: Option<[&'s str; 1]>,
}

#[derive(Deserialize)]
struct Response {
    status: Status,
}

#[derive(Deserialize)]
struct Status {
    /// Kubernetes omits this member if it is false.
    #[serde(default)]
    authenticated: bool,
}

impl Discovery {
    /// Asks about a `token` of this provider for `audience`. Verify the token's signature first, so
    /// that unauthenticated clients cannot cause requests to the API server.
    pub async fn review(&self, token: &str, audience: &str) -> Review {
        self.run_review(Some((token, audience))).await
    }

    /// Makes every refresh of the keys also try a review, so that a fault shows without a login.
    pub fn require_reviews(&self) {
        self.reviews.are_required.store(true, Ordering::Relaxed);
    }

    /// Starts a review of this server's own token, if reviews are required or have failed.
    pub(crate) fn probe_reviews(self: &Arc<Self>) {
        if self.reviews.are_required.load(Ordering::Relaxed) || self.reviews.fault.load().is_some()
        {
            let discovery = Arc::clone(self);
            strongroom_workers::spawn(async move { discovery.run_review(None).await });
        }
    }

    /// Reviews `subject`, a token with its audience. Without one, it reviews this server's own
    /// token.
    async fn run_review(&self, subject: Option<(&str, &str)>) -> Review {
        let Some(own_token) = &self.options.token else {
            return Review::Unavailable;
        };
        let Ok(_permit) = self.reviews.permits.try_acquire() else {
            return Review::Busy;
        };
        let result = self.ask(own_token, subject).await;
        if result == Ok(Review::Busy) {
            // A throttled request shows neither that reviews work nor that they fail, so the
            // recorded fault stays unchanged.
            return Review::Busy;
        }
        let fault = result.as_ref().err().cloned().map(Arc::new);
        let was_failing = self.reviews.fault.swap(fault).is_some();
        result.unwrap_or_else(|cause| {
            if !was_failing {
                tracing::warn!(
                    issuer = self.options.issuer,
                    cause,
                    "the API server reviews no tokens, so on the Vault port long-lived ones are \
                     refused, and those of deleted pods log in until they expire"
                );
            }
            Review::Unavailable
        })
    }

    /// Returns the health condition, if the last review failed.
    pub(super) fn review_finding(&self) -> Option<Finding> {
        let (issuer, fault) = (&self.options.issuer, self.reviews.fault.load_full()?);
        Some(Condition::OidcRefreshFailing.found(
            format!("cannot review the tokens of {issuer}: {fault}"),
            "check the API server and token_file; until a review succeeds, the Vault port refuses \
             long-lived tokens, and takes those of deleted pods"
                .to_owned(),
        ))
    }

    /// Sends one TokenReview request. The error is a text for the log.
    async fn ask(
        &self,
        own_token: &ReadSecret,
        subject: Option<(&str, &str)>,
    ) -> Result<Review, String> {
        let own_token = own_token().map_err(|fault| fault.to_string())?;
        let origin = secure_origin(&self.options.url).map_err(|reason| reason.to_string())?;
        let request = Request {
            api_version: "authentication.k8s.io/v1",
            kind: "TokenReview",
            spec: Spec {
                token: subject.map_or(own_token.expose().as_str(), |(token, _)| token),
                audiences: subject.map(|(_, audience)| [audience]),
            },
        };
        let body = Secret::new(serde_json::to_string(&request).map_err(|error| error.to_string())?);
        let url = format!("{origin}{PATH}");
        let exchange = Exchange {
            url: &url,
            form: Some(body.expose()),
            authorization: Some(Secret::new(format!("Bearer {}", own_token.expose()))),
            trusted: self.options.trusted.clone(),
        };
        let response = exchange.send_as("application/json", WAIT_MAX).await;
        let response = response.map_err(|error| format!("{url}: {error}"))?;
        match response.status() {
            StatusCode::OK | StatusCode::CREATED => match serde_json::from_slice(response.body()) {
                Ok(Response { status }) if status.authenticated => Ok(Review::Confirmed),
                Ok(_) => Ok(Review::Rejected),
                // The parser's message could quote the token, which the response repeats.
                Err(_) => Err(format!("{url}: the response is no TokenReview")),
            },
            StatusCode::TOO_MANY_REQUESTS => Ok(Review::Busy),
            StatusCode::FORBIDDEN => Err(format!(
                "{url}: HTTP status 403; bind the service account of token_file to the cluster \
                 role system:auth-delegator"
            )),
            status => Err(format!("{url}: HTTP status {}", status.as_u16())),
        }
    }
}
