//! The controls of a development server, which are signed requests to `/_strongroom/…`. Only the
//! root user of an account may use them, and a production server never reaches this code.

use std::sync::Arc;

use http::Method;
use serde_json::json;
use strongroom_audit::Outcome;
use strongroom_aws::error::{KmsException, Refusal};
use strongroom_base::id::{Region, uuid};
use strongroom_core::audit::log::Durability;
use strongroom_core::audit::server_events;
use strongroom_core::audit::server_events::encoded;
use strongroom_core::failure::{Cause, Failure, log_failure};
use strongroom_core::identity::{Caller, Identity};
use strongroom_core::request::Running;
use strongroom_core::unsealed::Core;

use crate::development::{ControlRequest, Development, clock, faults, reset};
use crate::protocol::{
    self, Reply, ReplyForm, Request, Unanswered, authenticate, sealed, unavailable,
};
use crate::server::Server;

/// The path prefix of all controls.
pub(crate) const PREFIX: &str = "/_strongroom/";
/// The only control that needs no signature. It must therefore reveal nothing sensitive.
const HEALTH: &str = "health";

struct Control {
    method: Method,
    /// The rest of the path.
    name: &'static str,
    /// The name of its audit event, or `None` if it changes nothing.
    event: Option<&'static str>,
    /// The handler, which returns JSON.
    answer: for<'r> fn(&'r ControlRequest<'r>) -> Running<'r>,
}

/// Every control that needs a signature.
static CONTROLS: &[Control] = &[
    Control {
        method: Method::GET,
        name: "clock",
        event: None,
        answer: clock::show,
    },
    Control {
        method: Method::POST,
        name: "clock",
        event: Some("MoveClock"),
        answer: clock::move_ahead,
    },
    Control {
        method: Method::GET,
        name: "faults",
        event: None,
        answer: faults::show,
    },
    Control {
        method: Method::PUT,
        name: "faults",
        event: Some("PutFaults"),
        answer: faults::replace,
    },
    Control {
        method: Method::POST,
        name: "reset",
        event: Some("Reset"),
        answer: reset::reset,
    },
];

/// Answers a request for a control. Returns `None` if the request is for an API, or if this is not
/// a development server.
pub(crate) async fn answer(server: &Server, request: &Request) -> Option<Reply> {
    let development = Development::of(server.hooks())?;
    let name = request.uri.path().strip_prefix(PREFIX)?;
    let request_id = uuid(&*server.env.random);
    // Boxed, so that it does not enlarge the future of every API call, which contains this future
    // and is allocated, copied and wiped for each request.
    let answer = Box::pin(answer_named(
        server,
        development,
        (request, name),
        &request_id,
    ))
    .await;
    Some(protocol::reply(
        server,
        &ReplyForm::JSON,
        answer,
        request_id,
    ))
}

/// Answers a request for the control with this name.
async fn answer_named(
    server: &Server,
    development: &Development,
    (request, name): (&Request, &str),
    request_id: &str,
) -> Result<Vec<u8>, Unanswered> {
    if name == HEALTH && matches!(request.method, Method::GET | Method::HEAD) {
        return health(server).await;
    }
    let core = server.core().ok_or_else(sealed)?;
    let (caller, region) = authenticate(&core, request, &strongroom_service_kms::SERVICE).await?;
    let control_request = ControlRequest {
        server: Some(server),
        core: &core,
        development,
        body: &request.body,
    };
    let answered = match find(&request.method, name, &caller) {
        Ok(control) => use_control(control, &control_request, (&caller, &region)).await,
        Err(refusal) => Err(refusal.into()),
    };
    answered.map_err(|failure| {
        log_failure(&failure, request_id, name);
        Unanswered::CallRefused(failure.refusal())
    })
}

/// Returns the version if the server is ready, and an error otherwise.
async fn health(server: &Server) -> Result<Vec<u8>, Unanswered> {
    let obstacles = server.obstacles().await;
    if obstacles.is_empty() {
        let answer = json!({ "version": env!("CARGO_PKG_VERSION"), "ready": true });
        return Ok(answer.to_string().into_bytes());
    }
    let names: Vec<_> = obstacles.iter().map(|one| one.name()).collect();
    Err(unavailable(format!("Not ready: {}.", names.join(", "))))
}

/// Returns the requested control, if `caller` may use it.
fn find(method: &Method, name: &str, caller: &Caller) -> Result<&'static Control, Refusal> {
    let is_root = matches!(caller.identity, Identity::Root) && caller.session.is_none();
    if !is_root {
        let text = format!(
            "User: {} is not authorized to use the controls of this server: they require the root user of an account.",
            caller.arn
        );
        return Err(Refusal::new(KmsException::AccessDenied, text));
    }
    let mut controls = CONTROLS.iter();
    let found = controls.find(|control| control.method == *method && control.name == name);
    found.ok_or_else(|| {
        let text = format!("There is no control {method} {PREFIX}{name}.");
        Refusal::new(KmsException::UnknownOperation, text)
    })
}

/// Runs a control. Its audit event is written before this returns.
async fn use_control(
    control: &Control,
    request: &ControlRequest<'_>,
    by: (&Caller, &Region),
) -> Result<Vec<u8>, Failure> {
    let answered = (control.answer)(request).await;
    tracing::info!(
        method = control.method.as_str(),
        control = control.name,
        caller = by.0.arn,
        succeeded = answered.is_ok(),
        "development control called"
    );
    let Some(event) = control.event else {
        return answered;
    };
    let outcome = match &answered {
        Ok(_) => Outcome::Success,
        Err(failure) => Outcome::Exception {
            code: failure.refusal().exception.name().to_owned(),
            message: String::new(),
        },
    };
    write_audit_record(request.core, event, by, outcome).await?;
    answered
}

async fn write_audit_record(
    core: &Arc<Core>,
    event: &str,
    (caller, region): (&Caller, &Region),
    outcome: Outcome,
) -> Result<(), Failure> {
    let record = server_events::of_control(
        &core.env,
        event,
        (&caller.account, &caller.arn),
        region,
        outcome,
    );
    let appended = core
        .audit
        .append(encoded(&record)?, Durability::Synced)
        .await;
    appended.map_err(|_| Failure::Internal(Cause::Audit))
}
