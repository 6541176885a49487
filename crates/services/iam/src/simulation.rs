//! The policy simulator (IAM API, SimulateCustomPolicy, SimulatePrincipalPolicy). It uses the code
//! that authorizes real requests, but takes the resource policy and condition keys only from its
//! input. It never looks up key policies or grants.

mod inputs;
mod judged;
mod policies;

use std::collections::BTreeSet;

use strongroom_aws::iam::{
    ContextKeyNamesResultListType, GetContextKeysForCustomPolicyRequest,
    GetContextKeysForPolicyResponse, GetContextKeysForPrincipalPolicyRequest,
    SimulateCustomPolicyRequest, SimulatePolicyResponse, SimulatePrincipalPolicyRequest,
};
use strongroom_aws::text::iam as text;
use strongroom_core::access::authorize::{Authorized, Entity, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::threads::aside::aside;
use strongroom_policy::folded;

use super::pages;
pub(super) use inputs::QUESTIONS_MAX;
use inputs::Simulation;
use judged::Evaluator;
use policies::{Set, Simulated, invalid};

/// The maximum number of evaluations on a page (IAM API, MaxItems).
const PAGE_MAX: usize = 1000;
/// The maximum number of matching steps for one page, which take a few seconds.
const STEPS_MAX: usize = 1 << 33;

/// IAM API, SimulateCustomPolicy.
pub(crate) struct SimulateCustomPolicy;

impl Operation for SimulateCustomPolicy {
    type Input = SimulateCustomPolicyRequest;
    type Output = SimulatePolicyResponse;

    fn targets(_: &SimulateCustomPolicyRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<SimulatePolicyResponse, Failure> {
        let input = request.input();
        let mut set = Set::given(&input.policy_input_list)?;
        set.boundary_given(input.permissions_boundary_policy_input_list.as_ref())?;
        set.guardrails_given(input.ordered_organization_policy_input_list.as_ref())?;
        let simulation = Simulation::of_custom(input, request.caller())?;
        answer(input, &simulation, set).await
    }
}

/// IAM API, SimulatePrincipalPolicy.
pub(crate) struct SimulatePrincipalPolicy;

impl Operation for SimulatePrincipalPolicy {
    type Input = SimulatePrincipalPolicyRequest;
    type Output = SimulatePolicyResponse;

    fn targets(input: &SimulatePrincipalPolicyRequest) -> Vec<Target<'_>> {
        vec![Target::Entity(Entity::Arn(
            input.policy_source_arn.as_str(),
        ))]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<SimulatePolicyResponse, Failure> {
        let input = request.input();
        let mut set = Set::of_principal(
            request.call(),
            &input.policy_source_arn,
            input.policy_exclusion_list.as_ref(),
        )?;
        set.add_given(input.policy_input_list.as_ref())?;
        set.boundary_given(input.permissions_boundary_policy_input_list.as_ref())?;
        let simulation = Simulation::of_principal(input, request.caller())?;
        answer(input, &simulation, set).await
    }
}

async fn answer<I>(
    input: &I,
    simulation: &Simulation<'_>,
    mut set: Set,
) -> Result<SimulatePolicyResponse, Failure>
where
    I: super::inputs::Lists<
            Items = Vec<strongroom_aws::iam::EvaluationResult>,
            Output = SimulatePolicyResponse,
        >,
{
    // Each of the following steps and evaluations can be slow.
    aside().await;
    set.resource_given(simulation.resource_policy)?;
    let judge = Evaluator::new(simulation, &set);
    let questions = simulation.questions()?;
    require_affordable(set.bytes(), simulation.text_bytes(), questions.len())?;
    // Only the requested page is evaluated.
    let page = pages::of_list(input, questions, |question| {
        format!("{:08}", question.number)
    })?;
    let mut results = Vec::with_capacity(page.items.len());
    for question in &page.items {
        aside().await;
        results.push(judge.result(question));
    }
    Ok(I::answer(results, page.marker))
}

/// Refuses a simulation that could occupy a processor for minutes. In the worst case, each
/// evaluation on a page compares every byte of the policies with every byte of the input. Errors:
/// InvalidInput.
fn require_affordable(policies: usize, texts: usize, questions: usize) -> Result<(), Failure> {
    let on_page = questions.min(PAGE_MAX);
    let steps = policies.saturating_mul(texts).saturating_mul(on_page);
    if steps <= STEPS_MAX {
        return Ok(());
    }
    let what = "steps (policy bytes times input bytes times evaluations)";
    Err(invalid(text::simulation_too_large(what, STEPS_MAX)))
}

/// IAM API, GetContextKeysForCustomPolicy.
pub(crate) struct GetContextKeysForCustomPolicy;

impl Operation for GetContextKeysForCustomPolicy {
    type Input = GetContextKeysForCustomPolicyRequest;
    type Output = GetContextKeysForPolicyResponse;

    fn targets(_: &GetContextKeysForCustomPolicyRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(
        request: Authorized<'_, Self>,
    ) -> Result<GetContextKeysForPolicyResponse, Failure> {
        let set = Set::given(&request.input().policy_input_list)?;
        Ok(context_keys(&set))
    }
}

/// IAM API, GetContextKeysForPrincipalPolicy.
pub(crate) struct GetContextKeysForPrincipalPolicy;

impl Operation for GetContextKeysForPrincipalPolicy {
    type Input = GetContextKeysForPrincipalPolicyRequest;
    type Output = GetContextKeysForPolicyResponse;

    fn targets(input: &GetContextKeysForPrincipalPolicyRequest) -> Vec<Target<'_>> {
        vec![Target::Entity(Entity::Arn(
            input.policy_source_arn.as_str(),
        ))]
    }

    async fn run(
        request: Authorized<'_, Self>,
    ) -> Result<GetContextKeysForPolicyResponse, Failure> {
        let input = request.input();
        let mut set = Set::of_principal(request.call(), &input.policy_source_arn, None)?;
        set.add_given(input.policy_input_list.as_ref())?;
        Ok(context_keys(&set))
    }
}

fn context_keys(set: &Set) -> GetContextKeysForPolicyResponse {
    GetContextKeysForPolicyResponse {
        context_key_names: Some(named(&keys_asked_for(&set.identity))),
    }
}

/// Returns the condition keys of `policies`. Of names that differ only in case, it keeps the first.
fn keys_asked_for<'p>(policies: impl IntoIterator<Item = &'p Simulated>) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let keys = policies.into_iter().flat_map(|policy| policy.keys.clone());
    keys.filter(|key| seen.insert(folded(key))).collect()
}

fn named(keys: &[String]) -> ContextKeyNamesResultListType {
    ContextKeyNamesResultListType(keys.iter().map(|key| key.as_str().into()).collect())
}

#[cfg(test)]
mod tests;
