//! Describes a standby from its metrics. A standby reads the journal from the backup target, so
//! nothing else at this site can know its lag.
//!
//! The metrics are not authenticated. They are only displayed, and never decide anything.

use std::time::Duration;

use http::Request;
use http::header::HOST;
use http_body_util::Full;
use strongroom_aws::strongroom::{
    CertificateFileList, HealthCondition, HealthConditionList, NodeDescription, NodeReport,
    StatusLine, StatusLineList,
};
use strongroom_health::{Condition, Severity};
use strongroom_http_client::{Endpoint, Unreachable};
use tokio::time::timeout;

const REPLY_TIMEOUT: Duration = Duration::from_secs(3);
const METRICS_BYTES_MAX: usize = 4 << 20;
const VERSION_BYTES_MAX: usize = 64;

const LAG: &str = "strongroom_journal_lag_seconds ";
const VERSION: &str = "strongroom_build_info{version=\"";
const READ_ONLY: &str = "strongroom_restricted{activity=\"change\",reason=\"read_only\"";
const RESTRICTION: &str = "strongroom_restricted{activity=\"serve\",reason=\"";

/// Reads the metrics at `endpoint`. A failure becomes a condition of the standby.
pub(super) async fn describe(endpoint: Endpoint) -> NodeDescription {
    let metrics = timeout(REPLY_TIMEOUT, fetch(&endpoint)).await;
    let metrics = metrics.unwrap_or(Err(Unreachable::Timeout));
    from_metrics(endpoint.authority(), metrics.as_deref())
}

async fn fetch(endpoint: &Endpoint) -> Result<String, Unreachable> {
    let request = Request::get(endpoint.uri().path())
        .header(HOST, endpoint.authority())
        .body(Full::default())
        .map_err(|error| Unreachable::Ended(error.to_string()))?;
    let mut connection = endpoint.connect().await?;
    let response = connection.send(request, METRICS_BYTES_MAX).await?;
    Ok(String::from_utf8_lossy(response.body()).into_owned())
}

fn from_metrics(name: &str, metrics: Result<&str, &Unreachable>) -> NodeDescription {
    let text = metrics.unwrap_or_default();
    let (state, fault) = match (metrics, label(text, RESTRICTION)) {
        (_, Some("standby")) => ("following", None),
        (_, Some("stale")) => ("stale", None),
        (_, Some("none")) if rest_of_line(text, READ_ONLY).is_some() => ("serving-reads", None),
        (_, Some("sealed")) => ("sealed", Some("is sealed".to_owned())),
        (_, Some(_)) => ("no-standby", Some("is not a standby".to_owned())),
        (Ok(_), None) => ("unreachable", Some("sent no metrics".to_owned())),
        (Err(error), None) => ("unreachable", Some(format!("is unreachable: {error}"))),
    };
    let conditions = match &fault {
        Some(fault) => vec![unknown_lag(name, fault)],
        None => reported_conditions(name, text),
    };
    let version = label(text, VERSION).filter(|version| version.len() <= VERSION_BYTES_MAX);
    NodeDescription {
        name: Some(name.into()),
        address: None,
        zone: None,
        role: Some("standby".into()),
        state: state.into(),
        version: version.map(Into::into),
        report: Some(NodeReport {
            conditions: HealthConditionList(conditions),
            certificates: CertificateFileList(Vec::new()),
        }),
        lines: fault
            .is_none()
            .then(|| StatusLineList(vec![lag_line(text)])),
    }
}

fn lag_line(metrics: &str) -> StatusLine {
    let lag = rest_of_line(metrics, LAG)
        .and_then(|seconds| Duration::try_from_secs_f64(seconds.parse().ok()?).ok());
    let text = lag.map(|lag| format!("{:.1} s", lag.as_secs_f64()));
    StatusLine::new("lag", text.as_deref().unwrap_or("unknown"))
}

fn reported_conditions(name: &str, metrics: &str) -> Vec<HealthCondition> {
    let mut conditions = Vec::new();
    for condition in Condition::ALL {
        let sample = format!(
            "strongroom_health_condition{{condition=\"{}\",",
            condition.name()
        );
        if rest_of_line(metrics, &sample).is_some_and(|rest| !rest.ends_with(" 0")) {
            conditions.push(HealthCondition {
                name: condition.name().into(),
                severity: condition.severity().name().into(),
                summary: condition.summary().into(),
                cause: Some(format!("a condition of the standby {name}").into()),
                next_step: "run 'strongroom status' on the standby".into(),
            });
        }
    }
    conditions
}

fn unknown_lag(name: &str, fault: &str) -> HealthCondition {
    HealthCondition {
        name: "standby_unknown".into(),
        severity: Severity::Warning.name().into(),
        summary: "A standby may not be following this server.".into(),
        cause: Some(format!("{name} {fault}").into()),
        next_step:
            "start and unseal the standby, or correct standby_metrics in the [console] table".into(),
    }
}

/// Returns a label's value from the first line of `metrics` that starts with `prefix`. `prefix`
/// must end with the opening quote of that value.
fn label<'m>(metrics: &'m str, prefix: &str) -> Option<&'m str> {
    rest_of_line(metrics, prefix)?.split('"').next()
}

fn rest_of_line<'m>(metrics: &'m str, prefix: &str) -> Option<&'m str> {
    metrics.lines().find_map(|line| line.strip_prefix(prefix))
}
