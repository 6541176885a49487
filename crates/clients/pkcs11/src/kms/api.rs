//! Calls the server that the credential chain of the commands selects.
//!
//! INVARIANT: no thread outlives a call, so the program can fork. Each connection has a runtime of
//! its own, which the calling thread drives.

use std::fmt::{self, Display};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cryptoki_sys::{
    CKR_DEVICE_ERROR, CKR_ENCRYPTED_DATA_INVALID, CKR_FUNCTION_REJECTED, CKR_KEY_HANDLE_INVALID,
    CKR_MECHANISM_INVALID,
};
use strongroom_aws::shape::{self, Shape};
use strongroom_base::env::SystemClock;
use strongroom_base::id::Region;
use strongroom_base::{Clock as _, Instant};
use strongroom_credentials::remedies::{CHECK_CLOCKS, explain_request, is_about_time};
use strongroom_credentials::selection::{Context, Selection, Source};
use strongroom_credentials::settings::{PROCESS, Settings};
use strongroom_credentials::variables::without_login;
use strongroom_credentials::{Options, apply_proxy_variables, endpoint_at, region_of};
use strongroom_http_client::{Endpoint, KmsClient, RequestError, Service, TlsFault, Unreachable};
use tokio::runtime::{Builder, Runtime};
use zeroize::Zeroize as _;

use crate::error::Rv;
use crate::sync::lock;
use crate::{host, log};

/// The time for one call, with its retries and the renewal of a session, and for a
/// `credential_process`.
const CALL_TIME_MAX: Duration = Duration::from_secs(15);
const IDLE_CONNECTIONS_MAX: usize = 16;
/// The server closes a connection that has been idle for five seconds.
const IDLE_TIME_MAX: Duration = Duration::from_secs(4);
/// The errors that other credentials can overcome.
const INVALID_CREDENTIALS: [&str; 3] = [
    "ExpiredTokenException",
    "InvalidSignatureException",
    "UnrecognizedClientException",
];

type Cause = Box<dyn std::error::Error + Send + Sync>;

/// The connections to one server.
pub(super) struct Api {
    url: String,
    caller: Mutex<Option<Arc<Caller>>>,
    idle: Mutex<Vec<Connection>>,
}

/// The reason that there is no server to call.
pub(crate) struct Unselected(Cause);

/// The reason that a call has no output.
pub(super) struct Failure {
    /// The name of the exception, if the server has answered with one.
    code: Option<String>,
    text: String,
    needs_new_settings: bool,
}

/// The result of the credential chain.
struct Caller {
    settings: Settings,
    endpoint: Endpoint,
}

struct Connection {
    client: KmsClient,
    driver: Driver,
    caller: Arc<Caller>,
    last_use: Instant,
}

/// A runtime whose end does not wait for a name lookup that has timed out.
struct Driver(Option<Runtime>);

impl Api {
    /// Selects the server. This runs no `credential_process`, and connects to nothing.
    pub(super) fn new() -> Result<Self, Unselected> {
        if host::is_privileged() {
            let text = "a set-user-ID program takes no credentials from its environment";
            return Err(Unselected(text.into()));
        }
        let selection = Selection::find(&Options::default(), &PROCESS).map_err(Unselected)?;
        // A forgotten variable must not send requests to AWS.
        let url = selection.endpoint.ok_or_else(|| {
            match selection.source {
            Source::Missing(Some(cause)) => Unselected(cause),
            _ => Unselected(
                "no endpoint is set; set AWS_ENDPOINT_URL or AWS_PROFILE, or run `strongroom login`"
                    .into(),
            ),
        }
        })?;
        Ok(Self {
            url,
            caller: Mutex::default(),
            idle: Mutex::default(),
        })
    }

    /// Calls an operation that is safe to repeat. If `key` is an ARN, the call goes to its Region.
    pub(super) fn call<Output: Shape>(
        &self,
        service: Service,
        operation: &str,
        key: Option<&str>,
        input: &impl Shape,
    ) -> Result<Output, Failure> {
        let input = shape::encode(input);
        let caller = self.caller(None)?;
        let region = key.and_then(region_of);
        let send = |caller: &Arc<Caller>| {
            let region = region.as_ref().unwrap_or(&caller.settings.region);
            self.send(caller, region, service, operation, &input)
        };
        let output = match send(&caller) {
            // The user may have logged in again, or a file may have a new access key or CA.
            Err(failure) if failure.needs_new_settings => send(&self.caller(Some(&caller))?),
            output => output,
        };
        let mut output = output?;
        let decoded = shape::decode(&output);
        output.zeroize();
        decoded.map_err(|_| {
            let url = without_login(&self.url);
            Failure::new(format!("{url} sent an invalid response to {operation}"))
        })
    }

    pub(super) fn disconnect(&self) {
        let idle = std::mem::take(&mut *lock(&self.idle));
        host::without_sigpipe(|| drop(idle));
    }

    /// Returns the credentials. Runs the chain at the first call, and to replace those `refused`.
    fn caller(&self, refused: Option<&Arc<Caller>>) -> Result<Arc<Caller>, Failure> {
        let is_usable = |caller: &Arc<Caller>| !refused.is_some_and(|it| Arc::ptr_eq(it, caller));
        if let Some(caller) = lock(&self.caller).clone().filter(is_usable) {
            return Ok(caller);
        }
        // Without the lock, or each waiting thread would add its time to that of the others.
        let found = Arc::new(Caller::find(&self.url).map_err(Failure::new)?);
        let mut current = lock(&self.caller);
        let caller = current.take().filter(is_usable).unwrap_or(found);
        Ok(Arc::clone(current.insert(caller)))
    }

    fn send(
        &self,
        caller: &Arc<Caller>,
        region: &Region,
        service: Service,
        operation: &str,
        input: &[u8],
    ) -> Result<Vec<u8>, Failure> {
        host::without_sigpipe(|| {
            let mut connection = self.connection(caller, region)?;
            connection.client = connection.client.for_service(service);
            let call = connection.client.call(operation, input);
            let output = connection.driver.run(call);
            let output = output.map_err(|error| self.explain(&error, &connection.client));
            connection.last_use = SystemClock.monotonic();
            let mut idle = lock(&self.idle);
            if idle.len() < IDLE_CONNECTIONS_MAX {
                idle.push(connection);
            }
            output.map(Vec::from)
        })
    }

    fn connection(&self, caller: &Arc<Caller>, region: &Region) -> Result<Connection, Failure> {
        let now = SystemClock.monotonic();
        let mut idle = lock(&self.idle);
        idle.retain(|connection| {
            Arc::ptr_eq(&connection.caller, caller)
                && now.since(connection.last_use) < IDLE_TIME_MAX
        });
        if let Some(index) = idle.iter().rposition(|it| it.client.region() == region) {
            return Ok(idle.remove(index));
        }
        drop(idle);
        let runtime = Builder::new_current_thread()
            .enable_all()
            // The thread of a name lookup ends with it.
            .thread_keep_alive(Duration::ZERO)
            .build()
            .map_err(|error| Failure::new(format!("cannot open a connection: {error}")))?;
        Ok(Connection {
            client: KmsClient::new(
                caller.endpoint.clone(),
                region.clone(),
                Arc::clone(&caller.settings.credentials),
                Arc::new(SystemClock),
            ),
            driver: Driver(Some(runtime)),
            caller: Arc::clone(caller),
            last_use: now,
        })
    }

    fn explain(&self, error: &RequestError, client: &KmsClient) -> Failure {
        match error {
            RequestError::Unreachable(cause) => {
                let is_untrusted = matches!(cause, Unreachable::Tls(error)
                    if matches!(TlsFault::of(error), Some(TlsFault::Untrusted)));
                let remedy = match is_untrusted {
                    true => "set AWS_CA_BUNDLE to the server's CA certificate",
                    false => "`strongroom whoami` tests the same connection",
                };
                let url = without_login(&self.url);
                Failure {
                    needs_new_settings: is_untrusted,
                    ..Failure::new(format!("cannot reach {url}: {cause}; {remedy}"))
                }
            }
            RequestError::Credentials => Failure::new(error),
            RequestError::Refused { code, message } => {
                let are_invalid = INVALID_CREDENTIALS.contains(&code.as_str());
                let remedy = match code.as_str() {
                    "AccessDeniedException" => client.request_id().map(explain_request),
                    "DisabledException" => Some("`strongroom key enable` enables it".to_owned()),
                    _ if is_about_time(message) => Some(CHECK_CLOCKS.to_owned()),
                    _ if are_invalid => Some("renew the program's credentials".to_owned()),
                    _ => None,
                };
                Failure {
                    code: Some(code.clone()),
                    text: remedy.map_or_else(|| error.to_string(), |it| format!("{error}; {it}")),
                    // The code of a role that cannot be assumed is a sentence.
                    needs_new_settings: are_invalid || code.starts_with("cannot assume"),
                }
            }
        }
    }
}

impl Caller {
    fn find(url: &str) -> Result<Self, Cause> {
        apply_proxy_variables();
        let context = Context {
            process_time_max: Some(CALL_TIME_MAX),
            ..PROCESS
        };
        let settings = Settings::find(&Options::default(), &context, None)?;
        if settings.endpoint.as_deref() != Some(url) {
            let url = without_login(url);
            return Err(
                format!("the credentials are no longer for {url}; restart the program").into(),
            );
        }
        let endpoint = endpoint_at(url, settings.ca.as_deref())?;
        Ok(Self { settings, endpoint })
    }
}

impl Driver {
    fn run<T>(
        &self,
        call: impl Future<Output = Result<T, RequestError>>,
    ) -> Result<T, RequestError> {
        let limited = async { tokio::time::timeout(CALL_TIME_MAX, call).await.ok() };
        let output = self
            .0
            .as_ref()
            .and_then(|runtime| runtime.block_on(limited));
        output.unwrap_or(Err(RequestError::Unreachable(Unreachable::Timeout)))
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

impl Failure {
    fn new(text: impl ToString) -> Self {
        Self {
            code: None,
            text: text.to_string(),
            needs_new_settings: false,
        }
    }

    /// Returns whether the server has answered that the resource is missing, withheld or unsuitable,
    /// as opposed to a failure that any call would have.
    pub(super) fn is_about_resource(&self) -> bool {
        matches!(
            self.code.as_deref(),
            Some(
                "AccessDeniedException"
                    | "DisabledException"
                    | "InvalidArnException"
                    | "KMSInvalidStateException"
                    | "NotFoundException"
                    | "UnsupportedOperationException"
                    | "ValidationException"
            )
        )
    }

    /// Logs the failure of `attempt`, and returns the nearest value of the standard.
    pub(super) fn report(&self, attempt: impl Display) -> Rv {
        log::write(format_args!("{attempt}: {}", self.text));
        Rv(match self.code.as_deref() {
            Some("AccessDeniedException" | "DisabledException" | "KMSInvalidStateException") => {
                CKR_FUNCTION_REJECTED
            }
            Some("NotFoundException") => CKR_KEY_HANDLE_INVALID,
            Some("InvalidCiphertextException") => CKR_ENCRYPTED_DATA_INVALID,
            Some("InvalidKeyUsageException") => CKR_MECHANISM_INVALID,
            _ => CKR_DEVICE_ERROR,
        })
    }
}

impl Display for Unselected {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(out)
    }
}
