//! The OpenID Connect token of a workload. Only the server verifies it: its claims are read here to
//! explain a refusal. No message shows the token, or a path that may be a misplaced token.

use std::fs::File;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use serde_json::Value;
use strongroom_aws::text::sts::{TOKEN_NOT_YET_VALID, WRONG_AUDIENCE};
use strongroom_base::{FileFault, Secret, input, saved};

use super::github::Job;
use crate::BoxError;

/// The API accepts 20,000 characters, and the file may be in UTF-16.
const FILE_BYTES_MAX: u64 = 64 << 10;
const SESSION_NAME_CLAIM: &str = "https://aws.amazon.com/role_session_name";
const EXPECTED: &str = "it must name a file with a current token, such as the serviceAccountToken \
    of a projected volume";

/// Where a workload gets its token.
pub(super) enum TokenSource {
    File(TokenFile),
    Job(Job),
}

/// A file whose token the platform replaces before it expires.
pub(super) struct TokenFile {
    /// The variable or profile setting that names it.
    setting: &'static str,
    path: PathBuf,
}

pub(super) struct Token {
    pub(super) text: Secret<String>,
    claims: Value,
}

impl TokenSource {
    /// Returns the current token.
    pub(super) async fn get(&self) -> Result<Token, BoxError> {
        match self {
            Self::File(file) => file.read(),
            Self::Job(job) => {
                let text = job.request_token().await?;
                let claims =
                    claims(text.expose()).ok_or("GitHub's token is not a JSON Web Token")?;
                Ok(Token { text, claims })
            }
        }
    }
}

impl TokenFile {
    pub(super) fn new(setting: &'static str, path: &str) -> Result<Self, BoxError> {
        let path = input::path::expand(Path::new(""), Path::new(path))
            .map_err(|reason| format!("{setting}: {reason}"))?;
        Ok(Self { setting, path })
    }

    fn read(&self) -> Result<Token, BoxError> {
        let Self { setting, path } = self;
        let content = File::open(path)
            .and_then(|file| saved::read_text(file, FILE_BYTES_MAX))
            .map_err(|error| {
                format!("{}; {EXPECTED}", FileFault::unopened(setting, path, &error))
            })?;
        let text = Secret::new(input::trim(content.expose()).to_owned());
        let fault = match claims(text.expose()) {
            Some(claims) => return Ok(Token { text, claims }),
            None if text.expose().is_empty() => "is empty",
            None => "is not a JSON Web Token",
        };
        Err(format!("{setting}: {} {fault}; {EXPECTED}", path.display()).into())
    }
}

impl Token {
    /// Returns whether the token prescribes the name of its session.
    pub(super) fn names_session(&self) -> bool {
        self.claims.get(SESSION_NAME_CLAIM).is_some()
    }

    /// Returns the cause and remedy of an error of AssumeRoleWithWebIdentity.
    pub(super) fn advice(&self, code: &str, message: &str) -> Option<String> {
        let claim = |name| self.claims.get(name).unwrap_or(&Value::Null);
        let issuer = claim("iss").as_str().unwrap_or_default();
        let audience = self.claims.get("azp").unwrap_or(claim("aud"));
        Some(match code {
            "ExpiredTokenException" => format!(
                "the token expired at {}; get a new one, or check the server's clock. Kubernetes \
                 does not renew a file that is mounted with subPath",
                Timestamp::from_second(claim("exp").as_i64()?).ok()?
            ),
            "InvalidIdentityToken" if message == WRONG_AUDIENCE => format!(
                "the token has the audience {audience}; request one of the `audiences` of the \
                 server's provider, usually sts.amazonaws.com"
            ),
            "InvalidIdentityToken" => format!(
                "ask the server's operator to check its clock, and to add the provider or renew \
                 the keys for the issuer {issuer}"
            ),
            "IDPRejectedClaim" if message == TOKEN_NOT_YET_VALID => {
                format!("compare the clocks of the server and the issuer {issuer}")
            }
            // The server shows a trust policy only to its account, not to each holder of a token.
            "AccessDenied" => {
                let host = issuer.trim_start_matches("https://");
                format!(
                    "the role must exist, and the conditions of its trust policy must accept \
                     {host}:sub = {} and {host}:aud = {audience}",
                    claim("sub")
                )
            }
            _ => return None,
        })
    }
}

/// RFC 7515 §7.1: the claims are the second of three parts.
fn claims(token: &str) -> Option<Value> {
    let [_, payload, _] = token.split('.').collect::<Vec<_>>().try_into().ok()?;
    serde_json::from_slice(&crate::input::base64(payload)?)
        .ok()
        .filter(Value::is_object)
}
