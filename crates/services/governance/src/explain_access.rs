//! ExplainAccess: the decision for one principal and action, with the statements that made it.

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::strongroom::{
    Allowed, DecidingStatement, EvaluatedPolicy, ExplainAccessRequest, ExplainAccessResponse,
    PolicyList, ResourceName, StatementList, StatementNumber,
};
use strongroom_base::id::AccountId;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::threads::aside::aside;
use strongroom_policy::Principal;

use super::permissions;
use super::question::{Question, check_context, text_list};
use crate::explain::{Explanation, MatchedStatement, PolicyWeighed, Resource};

pub(super) struct ExplainAccess;

impl Operation for ExplainAccess {
    type Input = ExplainAccessRequest;
    type Output = ExplainAccessResponse;

    fn targets(input: &ExplainAccessRequest) -> Vec<Target<'_>> {
        vec![permissions::target(resource(input))]
    }

    fn check(input: &ExplainAccessRequest) -> Result<(), Refusal> {
        check_context(input.context.as_ref())
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ExplainAccessResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let principal = input.principal.as_str();
        require_in_account(call.caller.account, principal)?;
        permissions::require_on_principal(call, principal)?;
        // The evaluation may read all grants of a key.
        aside().await;
        let mut question = Question::new(call, resource(input), input.context.as_ref());
        let Some((explanation, resource)) = question.ask(principal, input.action.as_str())? else {
            let text = format!("The principal '{principal}' does not exist.");
            return Err(refuse_with(KmsException::NotFound, text));
        };
        response(call, explanation, &resource)
    }
}

fn resource(input: &ExplainAccessRequest) -> &str {
    (input.resource.as_ref()).map_or("*", ResourceName::as_str)
}

/// Decides by the text alone, so that the error does not reveal who exists in another account.
fn require_in_account(own: AccountId, principal: &str) -> Result<(), Failure> {
    let parsed = Principal::parse("Service", principal);
    let text = match parsed.or_else(|| Principal::parse("AWS", principal)) {
        Some(Principal::Service(_)) => return Ok(()),
        Some(Principal::Account { account, .. } | Principal::Identity { account, .. }) => {
            if account == own {
                return Ok(());
            }
            "The principal belongs to another account. Its policies cannot be shown to this \
             account; an operator can run `strongroom explain`."
        }
        _ => {
            "Principal must be the ARN of a root, user, role or role session, or a service such \
             as s3.amazonaws.com."
        }
    };
    Err(refuse_with(KmsException::Validation, text))
}

fn response(
    call: &Call<'_>,
    explanation: Explanation,
    resource: &Resource,
) -> Result<ExplainAccessResponse, Failure> {
    let statements = explanation.statements.into_iter();
    let statements = statements.map(|matched| statement(call, resource, matched));
    Ok(ExplainAccessResponse {
        allowed: Allowed(explanation.allowed),
        decision: explanation.decision.into(),
        principal: explanation.principal.into(),
        action: explanation.action.into(),
        resource: explanation.resource.into(),
        reason: explanation.reason.into(),
        missing_policy_type: explanation.missing.map(Into::into),
        grant_id: explanation.grant.map(Into::into),
        related_grant_ids: text_list(explanation.related_grants),
        statements: StatementList(statements.collect::<Result<_, _>>()?),
        message: explanation.message.map(Into::into),
        policies: PolicyList(explanation.policies.into_iter().map(policy).collect()),
        missing_context_keys: text_list(explanation.keys_without_value),
        notes: text_list(explanation.notes),
    })
}

/// Omits the content of a statement that the caller has no other way to read.
fn statement(
    call: &Call<'_>,
    resource: &Resource,
    matched: MatchedStatement,
) -> Result<DecidingStatement, Failure> {
    let is_readable = match matched.policy_type.as_str() {
        "resource" => permissions::may_read_policy(call, resource)?,
        "guardrail" => permissions::may_read_guardrail(call)?,
        _ => true,
    };
    Ok(DecidingStatement {
        policy_type: matched.policy_type.into(),
        policy: matched.policy.into(),
        number: StatementNumber(i32::try_from(matched.number).unwrap_or(i32::MAX)),
        sid: matched.sid.filter(|_| is_readable).map(Into::into),
        text: is_readable.then(|| matched.text.into()),
        conditions: None,
    })
}

fn policy(weighed: PolicyWeighed) -> EvaluatedPolicy {
    EvaluatedPolicy {
        policy_type: weighed.policy_type.into(),
        policy: weighed.policy.into(),
    }
}
