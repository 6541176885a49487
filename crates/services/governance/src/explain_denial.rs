//! ExplainDenial: the decision that denied a past call, as its audit record keeps it, and the
//! decision that the same call would get now.

use strongroom_audit::cloudtrail::is_denial;
use strongroom_aws::cloudtrail::LookupAttributeKey;
use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{
    DecidingStatement, EventTime, ExplainDenialRequest, ExplainDenialResponse, RecordedDenial,
    StatementList, StatementNumber, TestedKey, TestedKeyList,
};
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{Authorized, Operation, ResourceRef, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::storage::records::decisions::{DecisionRecord, StatementRecord};
use strongroom_core::threads::aside::aside;
use strongroom_policy::PolicyType;
use strongroom_service_cloudtrail as cloudtrail;
use strongroom_service_cloudtrail::gathering;
use strongroom_service_cloudtrail::history::{Found, Query};

use super::permissions;
use super::question::text_list;
use crate::explain::{Repeated, current_resource, repeat};

/// The permission to read explanations, which is the same for past and hypothetical calls.
const EXPLAIN: &str = "strongroom:ExplainAccess";
/// How far EventTime may be from the time of the event.
const MARGIN_MILLIS: i64 = 2000;

pub(super) struct ExplainDenial;

impl Operation for ExplainDenial {
    type Input = ExplainDenialRequest;
    type Output = ExplainDenialResponse;

    fn targets(_: &ExplainDenialRequest) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ExplainDenialResponse, Failure> {
        let call = request.call();
        aside().await;
        let event = find(call, request.input()).await?;
        let json: serde_json::Value =
            serde_json::from_str(&event.json).map_err(|_| Cause::Encoding("an audit event"))?;
        let member = |name: &str| json.get(name).and_then(serde_json::Value::as_str);
        if !member("errorCode").is_some_and(is_denial) {
            let text = "The call of this event was not denied.";
            return Err(refuse_with(KmsException::Validation, text));
        }
        let decision = event.decision.as_deref().map(DecisionRecord::from_text);
        let denial = decision.transpose()?.map(|decision| denial(call, decision));
        Ok(ExplainDenialResponse {
            event_name: event.name.into(),
            message: member("errorMessage").map(Into::into),
            denial: denial.transpose()?,
        })
    }
}

async fn find(call: &Call<'_>, input: &ExplainDenialRequest) -> Result<Found, Failure> {
    let EventTime(time) = input.event_time;
    let query = Query {
        account: call.caller.account,
        region: call.region.clone(),
        attribute: Some((
            LookupAttributeKey::EventId,
            input.event_id.as_str().to_owned(),
        )),
        filter: None,
        start: UnixMillis(time.0.saturating_sub(MARGIN_MILLIS))
            .max(cloudtrail::oldest_event_time(call)),
        end: UnixMillis(time.0.saturating_add(MARGIN_MILLIS)),
    };
    let found = gathering::event(call.core, query).await;
    found.map_err(cloudtrail::not_read)?.ok_or_else(|| {
        let text = "The event history of this account and Region has no such event. Pass EventId \
                    and EventTime as LookupEvents returns them.";
        refuse_with(KmsException::NotFound, text)
    })
}

fn denial(call: &Call<'_>, decision: DecisionRecord) -> Result<RecordedDenial, Failure> {
    let current = current_resource(call, &decision)?;
    let arn = &decision.resource;
    match current.as_ref().filter(|current| current.has_tags) {
        Some(it) => permissions::require(
            call,
            EXPLAIN,
            &ResourceRef::Own(arn, it.resource.tags()),
            arn,
        )?,
        None => permissions::require_without_tags(call, EXPLAIN, arn)?,
    }
    if let Some(holder) = &decision.holder {
        permissions::require_on_holder(call, holder)?;
    }
    // A decoded denial quotes the statements of resource policies as well as those of guardrails.
    let may_decode = permissions::may_read_guardrail(call)?;
    let may_read_resource_policy = match &current {
        Some(it) if !may_decode => permissions::may_read_policy(call, &it.resource)?,
        _ => may_decode,
    };
    let Repeated {
        decision: current_decision,
        reason: current_reason,
    } = repeat(call, &decision, current)?;
    let statements = decision.statements.into_iter().map(|recorded| {
        let is_readable = match recorded.policy_type.as_str() {
            id if id == PolicyType::Resource.id() => may_read_resource_policy,
            id if id == PolicyType::Guardrail.id() => may_decode,
            _ => true,
        };
        statement(recorded, is_readable)
    });
    let name = match decision.is_explicit {
        true => "explicit-deny",
        false => "implicit-deny",
    };
    Ok(RecordedDenial {
        decision: name.into(),
        principal: decision.principal.into(),
        action: decision.action.into(),
        resource: decision.resource.into(),
        reason: decision.reason.into(),
        missing_policy_type: decision.missing.map(Into::into),
        policies: text_list(decision.policies),
        statements: StatementList(statements.collect()),
        current_decision: current_decision.into(),
        current_reason: current_reason.into(),
    })
}

/// Omits the content of a statement that the caller has no other way to read.
fn statement(recorded: StatementRecord, is_readable: bool) -> DecidingStatement {
    let conditions = recorded.conditions.into_iter().map(|condition| TestedKey {
        key: condition.key.into(),
        values: text_list(condition.values),
    });
    DecidingStatement {
        policy_type: recorded.policy_type.into(),
        policy: recorded.policy.into(),
        number: StatementNumber(i32::try_from(recorded.number).unwrap_or(i32::MAX)),
        sid: recorded.sid.filter(|_| is_readable).map(Into::into),
        text: recorded.text.filter(|_| is_readable).map(Into::into),
        conditions: is_readable.then(|| TestedKeyList(conditions.collect())),
    }
}
