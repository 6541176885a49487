//! ACME responses, and the mapping of errors to problem documents (RFC 8555 §6.7).

use minicbor::{Decode, Encode};
use serde_json::{Value, json};
use strongroom_aws::error::{CertificateException, Exception, KmsException, Refusal};
use strongroom_core::failure::Failure;
use strongroom_pki::acme::{Jws, Problem, ProblemType};

/// A response. A node that does not lead receives it from the leader.
#[derive(Encode, Decode)]
pub struct Response {
    #[n(0)]
    pub status: u16,
    #[n(1)]
    format: Format,
    #[n(2)]
    pub body: String,
    /// The Location header.
    #[n(3)]
    pub location: Option<String>,
    /// The Replay-Nonce header.
    #[n(4)]
    pub nonce: Option<String>,
    /// The URL in the Link header with the relation "index".
    #[n(5)]
    pub index: Option<String>,
    /// The Retry-After header, in seconds.
    #[n(6)]
    pub retry_after: Option<i64>,
}

#[derive(Clone, Copy, Encode, Decode)]
#[cbor(index_only)]
enum Format {
    #[n(0)]
    Json,
    #[n(1)]
    Problem,
    #[n(2)]
    Chain,
}

/// The reason why a request failed.
pub enum Error {
    Problem(Problem),
    Failure(Failure),
}

impl Response {
    /// Returns a response without a body.
    pub fn empty(status: u16) -> Self {
        Self::new(status, Format::Json, String::new())
    }

    pub(super) fn json(body: &Value) -> Self {
        Self::new(200, Format::Json, body.to_string())
    }

    pub(super) fn chain(pem: String) -> Self {
        Self::new(200, Format::Chain, pem)
    }

    pub(super) fn at(self, location: String) -> Self {
        let location = Some(location);
        Self { location, ..self }
    }

    pub(super) fn created(self) -> Self {
        Self {
            status: 201,
            ..self
        }
    }

    /// Returns the Content-Type.
    pub fn content_type(&self) -> &'static str {
        match self.format {
            Format::Json => "application/json",
            Format::Problem => "application/problem+json",
            Format::Chain => "application/pem-certificate-chain",
        }
    }

    fn new(status: u16, format: Format, body: String) -> Self {
        Self {
            status,
            format,
            body,
            location: None,
            nonce: None,
            index: None,
            retry_after: None,
        }
    }
}

impl Error {
    /// Returns whether another attempt may succeed at once.
    pub(super) fn is_transient(&self) -> bool {
        matches!(self, Self::Failure(Failure::Conflict | Failure::Stale(_)))
    }
}

impl From<Error> for Response {
    fn from(error: Error) -> Self {
        let problem = match error {
            Error::Problem(problem) => problem,
            Error::Failure(failure) => problem(failure.refusal()),
        };
        let mut body = json!({
            "type": format!("urn:ietf:params:acme:error:{}", problem.kind.name()),
            "detail": problem.detail,
            "status": problem.status,
        });
        if let (ProblemType::BadSignatureAlgorithm, Some(body)) =
            (problem.kind, body.as_object_mut())
        {
            body.insert("algorithms".to_owned(), json!(Jws::ALGORITHMS));
        }
        Self {
            retry_after: problem.retry_after,
            ..Self::new(problem.status, Format::Problem, body.to_string())
        }
    }
}

impl From<Problem> for Error {
    fn from(problem: Problem) -> Self {
        Self::Problem(problem)
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        Self::Failure(failure)
    }
}

fn problem(Refusal { exception, message }: Refusal) -> Problem {
    use CertificateException::{
        InvalidState, LimitExceeded, MalformedCsr, RequestAlreadyProcessed,
    };
    let detail = message.unwrap_or_else(|| exception.name().to_owned());
    match exception {
        Exception::Kms(KmsException::AccessDenied) => Problem::unauthorized(detail),
        Exception::Kms(KmsException::Throttling) | Exception::Certificate(LimitExceeded) => {
            Problem::new(ProblemType::RateLimited, detail)
        }
        Exception::Certificate(MalformedCsr) => Problem::new(ProblemType::BadCsr, detail),
        Exception::Certificate(RequestAlreadyProcessed) => {
            Problem::new(ProblemType::AlreadyRevoked, detail)
        }
        Exception::Certificate(InvalidState) => {
            Problem::new(ProblemType::ServerInternal, detail).with_status(503)
        }
        _ => Problem::new(ProblemType::ServerInternal, detail),
    }
}
