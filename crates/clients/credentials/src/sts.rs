//! Obtains the sessions of roles from the selected server. It never calls AWS, and ignores
//! `AWS_ENDPOINT_URL_STS`: only the server that issued a session accepts it.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use jiff::Timestamp;
use strongroom_base::id::Region;
use strongroom_base::{Env, Secret, UnixMillis, input};
use strongroom_http_client::exchange::{Exchange, ExchangeError, encode, secure_origin};
use strongroom_http_client::{
    Backoff, CredentialSource, Credentials, Endpoint, KmsClient, RequestError, Trusted,
    Unreachable, is_transient, judge, roots,
};

use super::remedies::{after_failed_assumption, explain_request};
use super::role::{Identity, Proof, Role, RoleRequest};
use super::session::{Issuer, Renewing, Session};
use super::token::Token;
use super::{STS, aws, element, endpoint_at};
use crate::BoxError;

/// Longer than the server waits for the keys of a provider.
const RESPONSE_TIME_MAX: Duration = Duration::from_secs(30);
const DEFAULT_SESSION_NAME: &str = "strongroom";

/// The STS API of a server.
#[derive(Clone)]
pub(super) struct Sts {
    url: String,
    endpoint: Endpoint,
    trusted: Option<Trusted>,
    region: Region,
}

struct RoleIssuer {
    sts: Sts,
    request: RoleRequest,
    proof: Proof<Arc<dyn CredentialSource>>,
}

impl Sts {
    pub(super) fn new(
        url: Option<&str>,
        ca: Option<&Path>,
        region: &Region,
    ) -> Result<Self, BoxError> {
        let url = url.map(input::trim).filter(|url| !aws::is_api(url)).ok_or(
            "this command assumes a role only at a Strongroom server; set AWS_ENDPOINT_URL, or the \
             profile's endpoint_url\n  for a role of AWS, use another profile with AWS CLI 2: \
             credential_process = aws configure export-credentials --profile NAME",
        )?;
        Ok(Self {
            url: url.to_owned(),
            endpoint: endpoint_at(url, ca)?,
            trusted: ca.map(roots).transpose()?,
            region: region.clone(),
        })
    }

    /// Returns the credentials of `role`. The first call that needs them assumes it.
    pub(super) fn credentials(&self, role: Role) -> Result<Arc<dyn CredentialSource>, BoxError> {
        let proof: Proof<Arc<dyn CredentialSource>> = match role.proof {
            Proof::Token(source) => {
                secure_origin(&self.url)
                    .map_err(|reason| format!("the endpoint for a token {reason}"))?;
                Proof::Token(source)
            }
            Proof::Signature(Identity::Key(key)) => Proof::Signature(Arc::new(key)),
            Proof::Signature(Identity::Role(source)) => {
                Proof::Signature(self.credentials(*source)?)
            }
        };
        let issuer = RoleIssuer {
            sts: self.clone(),
            request: role.request,
            proof,
        };
        Ok(Arc::new(Renewing::new(issuer, Env::system().clock)))
    }

    /// Posts an unsigned form that is safe to repeat.
    async fn post(&self, form: &str) -> Result<http::Response<Bytes>, ExchangeError> {
        let mut backoff = Backoff::default();
        loop {
            let exchange = Exchange {
                url: &self.url,
                form: Some(form),
                authorization: None,
                trusted: self.trusted.clone(),
            };
            let outcome = exchange.send(RESPONSE_TIME_MAX).await;
            let may_pass = match &outcome {
                Ok(response) => {
                    is_transient(response.status())
                        || element(&String::from_utf8_lossy(response.body()), "Code")
                            .is_ok_and(|code| code.starts_with("Throttling"))
                }
                // Another node behind the same address may have a valid certificate.
                Err(ExchangeError::Unreachable(Unreachable::Tls(_))) => true,
                Err(error) => {
                    matches!(error, ExchangeError::Unreachable(cause) if cause.is_transient())
                }
            };
            if !(may_pass && backoff.wait().await) {
                return outcome;
            }
        }
    }
}

impl Issuer for RoleIssuer {
    async fn issue(&self) -> Result<Session, RequestError> {
        let output = match &self.proof {
            Proof::Token(source) => {
                let token = source.get().await.map_err(|error| self.failure(error))?;
                self.present(&token).await?
            }
            Proof::Signature(source) => self.assume(Arc::clone(source)).await?,
        };
        session(&String::from_utf8_lossy(&output))
            .map_err(|error| self.failure(format!("{error}; check the endpoint")))
    }
}

impl RoleIssuer {
    async fn present(&self, token: &Token) -> Result<Bytes, RequestError> {
        let form = self.form("AssumeRoleWithWebIdentity", Some(token));
        let response = self
            .sts
            .post(form.expose())
            .await
            .map_err(|error| match error {
                ExchangeError::Unreachable(cause) => RequestError::Unreachable(cause),
                other => self.failure(other),
            })?;
        let id = response.headers().get("x-amzn-requestid");
        let id = id.map(|id| String::from_utf8_lossy(id.as_bytes()).into_owned());
        judge(response).map_err(|error| self.refusal(error, Some(token), id.as_deref()))
    }

    async fn assume(&self, source: Arc<dyn CredentialSource>) -> Result<Bytes, RequestError> {
        let (endpoint, region) = (self.sts.endpoint.clone(), self.sts.region.clone());
        let mut client =
            KmsClient::new(endpoint, region, source, Env::system().clock).for_service(STS);
        let form = self.form("AssumeRole", None);
        let output = client.call("AssumeRole", form.expose().as_bytes()).await;
        output.map_err(|error| self.refusal(error, None, client.request_id()))
    }

    fn form(&self, action: &str, token: Option<&Token>) -> Secret<String> {
        let request = &self.request;
        let default_name =
            (!token.is_some_and(Token::names_session)).then_some(DEFAULT_SESSION_NAME);
        let optional = [
            (
                "RoleSessionName",
                request.session_name.as_deref().or(default_name),
            ),
            ("DurationSeconds", request.duration_seconds.as_deref()),
            ("ExternalId", request.external_id.as_deref()),
            (
                "WebIdentityToken",
                token.map(|token| token.text.expose().as_str()),
            ),
        ];
        let mut pairs = vec![
            ("Action", action),
            ("Version", "2011-06-15"),
            ("RoleArn", request.arn.as_str()),
        ];
        pairs.extend(
            optional
                .into_iter()
                .filter_map(|(name, value)| Some((name, value?))),
        );
        Secret::new(encode(&pairs))
    }

    fn refusal(
        &self,
        error: RequestError,
        token: Option<&Token>,
        request_id: Option<&str>,
    ) -> RequestError {
        let RequestError::Refused { code, message } = &error else {
            return error;
        };
        let text = match token {
            Some(token) => error.to_string().replace(token.text.expose(), "..."),
            None => error.to_string(),
        };
        let advice = token
            .and_then(|token| token.advice(code, message))
            .or_else(|| after_failed_assumption(code, message).map(str::to_owned));
        let explain = request_id
            .filter(|_| code == "AccessDenied")
            .map(explain_request);
        let parts: Vec<String> = [Some(text), advice, explain]
            .into_iter()
            .flatten()
            .collect();
        self.failure(parts.join("; "))
    }

    /// Has no exception's name as its code, so that no command takes it for a denial of its own call.
    fn failure(&self, reason: impl ToString) -> RequestError {
        RequestError::Refused {
            code: format!("cannot assume {}", self.request.arn),
            message: reason.to_string(),
        }
    }
}

fn session(xml: &str) -> Result<Session, BoxError> {
    let expiration: Timestamp = element(xml, "Expiration")?.parse()?;
    let credentials = Credentials {
        access_key_id: element(xml, "AccessKeyId")?,
        secret_access_key: Secret::new(element(xml, "SecretAccessKey")?.into_bytes()),
        session_token: Some(Secret::new(element(xml, "SessionToken")?)),
    };
    Ok(Session {
        credentials: Arc::new(credentials),
        expiration: UnixMillis(expiration.as_millisecond()),
    })
}
