//! DescribeHealth: the health conditions that concern the caller's account. Those of the server
//! have no cause, which could name the operator's files and hosts.

use strongroom_aws::strongroom::{
    DescribeHealthRequest, DescribeHealthResponse, HealthCondition, HealthConditionList,
};
use strongroom_base::id::AccountId;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::threads::aside::aside;
use strongroom_health::Finding;

/// The most of an account's resources that are listed for one condition.
const RESOURCES_MAX: usize = 100;

const ASK_OPERATOR: &str = "ask the server's operator to run `strongroom status`";

/// Collects the server's conditions, sorted, with at least those of the given account. It returns
/// `None` once the server is gone.
pub struct HealthSource(pub Box<Collect>);

type Collect = dyn Fn(AccountId) -> Option<Vec<Finding>> + Send + Sync;

pub(super) struct DescribeHealth;

impl Operation for DescribeHealth {
    type Input = DescribeHealthRequest;
    type Output = DescribeHealthResponse;

    fn targets(_: &DescribeHealthRequest) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DescribeHealthResponse, Failure> {
        let call = request.call();
        aside().await;
        let absent = || HealthSource(Box::new(|_| None));
        let source = call.core.extensions.get_or_insert_with(absent);
        let findings = (source.0)(call.caller.account);
        let findings = findings.ok_or(Cause::Invariant("a call has no server"))?;
        let mut conditions = visible(&findings, call.caller.account.as_str());
        for condition in &mut conditions {
            let next_step = call.core.direct_commands(condition.next_step.as_str());
            condition.next_step = next_step.as_str().into();
        }
        Ok(DescribeHealthResponse {
            conditions: HealthConditionList(conditions),
        })
    }
}

fn visible(findings: &[Finding], account: &str) -> Vec<HealthCondition> {
    let mut conditions = Vec::new();
    for group in findings.chunk_by(|first, second| first.condition == second.condition) {
        let of_server = group.iter().find(|finding| finding.account.is_none());
        let all = group.iter();
        let own = all.filter(|finding| finding.account.as_deref() == Some(account));
        let shown = of_server.into_iter().chain(own.take(RESOURCES_MAX));
        conditions.extend(shown.map(describe));
    }
    conditions
}

fn describe(finding: &Finding) -> HealthCondition {
    let own = finding.account.is_some().then_some(finding);
    HealthCondition {
        name: finding.condition.name().into(),
        severity: finding.condition.severity().name().into(),
        summary: finding.condition.summary().into(),
        cause: own.map(|own| own.cause.as_str().into()),
        next_step: own
            .map_or(ASK_OPERATOR, |own| own.next_step.as_str())
            .into(),
    }
}
