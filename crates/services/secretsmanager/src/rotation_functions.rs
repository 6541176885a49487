//! The rotation functions of the configuration, and Lambda's Invoke request to them. No other
//! address is ever called, and redirects are not followed.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HOST};
use http::{HeaderValue, Request, Response, StatusCode};
use http_body_util::Full;
use serde_json::Value;
use strongroom_base::Secret;
use strongroom_base::id::{AccountId, Region};
use strongroom_http_client::{Endpoint, bearer};

/// The maximum number of functions.
const FUNCTIONS_MAX: usize = 256;
/// The timeout of a step, unless the configuration sets one.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Lambda's longest timeout.
const TIMEOUT_MAX: Duration = Duration::from_secs(900);
/// A longer response fails the step.
const RESPONSE_BYTES_MAX: usize = 256 * 1024;
/// Lambda's longest function name. Also the longest error type that is reported.
const NAME_LENGTH_MAX: usize = 64;

/// A `[[rotation]]` table.
pub struct FunctionOptions {
    /// The ARN by which callers name the function.
    pub arn: String,
    /// Where the function is served.
    pub endpoint: Endpoint,
    /// The name in the request path, if it is not the one in the ARN.
    pub name: Option<String>,
    /// The bearer token that authenticates the server to the function.
    pub token: Option<Secret<Vec<u8>>>,
    /// The timeout of a step.
    pub timeout: Option<Duration>,
}

/// The configured functions, by ARN.
#[derive(Default)]
pub struct RotationFunctions(BTreeMap<String, RotationFunction>);

/// A function that can be invoked.
pub struct RotationFunction {
    account: AccountId,
    region: Region,
    endpoint: Endpoint,
    path: String,
    authorization: Option<HeaderValue>,
    /// The timeout of a step.
    pub timeout: Duration,
}

impl RotationFunctions {
    /// Adds a function.
    ///
    /// # Errors
    /// A message that names the invalid setting.
    pub fn add(&mut self, options: FunctionOptions) -> Result<(), String> {
        let (region, account, name) = parse_arn(&options.arn)
            .ok_or("the function must be an ARN: arn:aws:lambda:REGION:ACCOUNT:function:NAME")?;
        let name = options.name.as_deref().unwrap_or(name);
        if !is_name(name) {
            return Err(
                "the name must have 1 to 64 letters, digits, hyphens or underscores".into(),
            );
        }
        let timeout = options.timeout.unwrap_or(TIMEOUT);
        if timeout.is_zero() || timeout > TIMEOUT_MAX {
            return Err("timeout_seconds must be between 1 and 900".into());
        }
        if self.0.contains_key(&options.arn) {
            return Err("the function is configured twice".into());
        }
        if self.0.len() == FUNCTIONS_MAX {
            return Err(format!(
                "at most {FUNCTIONS_MAX} functions can be configured"
            ));
        }
        let prefix = options.endpoint.uri().path().trim_end_matches('/');
        let function = RotationFunction {
            account,
            region,
            path: format!("{prefix}/2015-03-31/functions/{name}/invocations"),
            endpoint: options.endpoint,
            authorization: options.token.as_ref().map(bearer).transpose()?,
            timeout,
        };
        self.0.insert(options.arn, function);
        Ok(())
    }

    /// Returns the function `arn`, if it may rotate the secrets of `account` in `region`.
    pub fn find(
        &self,
        arn: &str,
        account: AccountId,
        region: &Region,
    ) -> Option<&RotationFunction> {
        let function = self.0.get(arn);
        function.filter(|function| function.account == account && function.region == *region)
    }
}

impl RotationFunction {
    /// Invokes the function with `event`. An error says why it failed, without the function's own
    /// message, which may quote a password.
    pub async fn invoke(&self, event: &Value) -> Result<(), String> {
        let exchange = async {
            let request = self.request(event).map_err(|error| error.to_string())?;
            let unreachable = |error| format!("the function did not respond: {error}");
            let mut connection = self.endpoint.connect().await.map_err(unreachable)?;
            let response = connection.send(request, RESPONSE_BYTES_MAX).await;
            check_response(&response.map_err(unreachable)?)
        };
        let seconds = self.timeout.as_secs();
        let result = tokio::time::timeout(self.timeout, exchange).await;
        result.map_err(|_| format!("the function timed out after {seconds} seconds"))?
    }

    fn request(&self, event: &Value) -> http::Result<Request<Full<Bytes>>> {
        let mut request = Request::post(&self.path)
            .header(HOST, self.endpoint.authority())
            .header(CONTENT_TYPE, "application/json")
            .header("x-amz-invocation-type", "RequestResponse")
            .header("x-strongroom-timeout-seconds", self.timeout.as_secs());
        if let Some(authorization) = &self.authorization {
            request = request.header(AUTHORIZATION, authorization);
        }
        request.body(Full::from(event.to_string()))
    }
}

/// Lambda API, Invoke: a function that fails still has status 200.
fn check_response(response: &Response<Bytes>) -> Result<(), String> {
    if response.status() != StatusCode::OK {
        let status = response.status().as_u16();
        return Err(format!("the function returned HTTP status {status}"));
    }
    let result = match response.body().trim_ascii() {
        [] => Value::Null,
        body => serde_json::from_slice(body).map_err(|_| "the function's response is not JSON")?,
    };
    let error_type = result.get("errorType");
    if error_type.is_none() && !response.headers().contains_key("x-amz-function-error") {
        return Ok(());
    }
    let error_type = error_type.and_then(Value::as_str);
    let error_type = error_type.filter(|name| is_name(&name.replace('.', "_")));
    Err(format!(
        "the function failed with {}",
        error_type.unwrap_or("an error")
    ))
}

/// Returns the Region, account and name of a function. A version or alias may follow the name.
fn parse_arn(arn: &str) -> Option<(Region, AccountId, &str)> {
    let parts: Vec<&str> = arn.split(':').collect();
    let ([
        "arn",
        partition,
        "lambda",
        region,
        account,
        "function",
        name,
    ]
    | [
        "arn",
        partition,
        "lambda",
        region,
        account,
        "function",
        name,
        _,
    ]) = parts[..]
    else {
        return None;
    };
    let region: Region = region.parse().ok()?;
    let is_valid = partition == region.partition() && is_name(name);
    is_valid.then_some((region, account.parse().ok()?, name))
}

fn is_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    (1..=NAME_LENGTH_MAX).contains(&name.len()) && name.bytes().all(is_allowed)
}
