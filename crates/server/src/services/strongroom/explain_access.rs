//! ExplainAccess: the decision for one principal and action, with the statements that made it.

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::strongroom::{
    Allowed, DecidingStatement, EvaluatedPolicy, ExplainAccessRequest, ExplainAccessResponse,
    PolicyList, ResourceName, StatementList, StatementNumber,
};
use strongroom_base::id::AccountId;
use strongroom_policy::Principal;

use super::question::{Question, check_context, text_list};
use super::resources;
use crate::access::authorize::{Authorized, Operation, Target};
use crate::failure::{Failure, refuse_with};
use crate::services::explain::{Explanation, MatchedStatement, PolicyWeighed};

pub(super) struct ExplainAccess;

impl Operation for ExplainAccess {
    type Input = ExplainAccessRequest;
    type Output = ExplainAccessResponse;

    fn targets(input: &ExplainAccessRequest) -> Vec<Target<'_>> {
        vec![resources::target(resource(input))]
    }

    fn check(input: &ExplainAccessRequest) -> Result<(), Refusal> {
        check_context(input.context.as_ref())
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ExplainAccessResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let principal = input.principal.as_str();
        require_in_account(call.caller.account, principal)?;
        let mut question = Question::new(call, resource(input), input.context.as_ref());
        let Some(explanation) = question.ask(principal, input.action.as_str())? else {
            let text = format!("The principal '{principal}' does not exist.");
            return Err(refuse_with(KmsException::NotFound, text));
        };
        resources::require_permission(call, &explanation.resource)?;
        Ok(response(explanation))
    }
}

fn resource(input: &ExplainAccessRequest) -> &str {
    (input.resource.as_ref()).map_or(resources::NONE, ResourceName::as_str)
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

fn response(explanation: Explanation) -> ExplainAccessResponse {
    ExplainAccessResponse {
        allowed: Allowed(explanation.allowed),
        decision: explanation.decision.into(),
        principal: explanation.principal.into(),
        action: explanation.action.into(),
        resource: explanation.resource.into(),
        reason: explanation.reason.into(),
        missing_policy_type: explanation.missing.map(Into::into),
        grant_id: explanation.grant.map(Into::into),
        statements: StatementList(explanation.statements.into_iter().map(statement).collect()),
        message: explanation.message.map(Into::into),
        policies: PolicyList(explanation.policies.into_iter().map(policy).collect()),
        missing_context_keys: text_list(explanation.keys_without_value),
        notes: text_list(explanation.notes),
    }
}

fn statement(matched: MatchedStatement) -> DecidingStatement {
    DecidingStatement {
        policy_type: matched.policy_type.into(),
        policy: matched.policy.into(),
        number: StatementNumber(i32::try_from(matched.number).unwrap_or(i32::MAX)),
        sid: matched.sid.map(Into::into),
        text: matched.text.into(),
    }
}

fn policy(weighed: PolicyWeighed) -> EvaluatedPolicy {
    EvaluatedPolicy {
        policy_type: weighed.policy_type.into(),
        policy: weighed.policy.into(),
    }
}
