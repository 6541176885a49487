//! The operations that validate, store and return key policies. `authorize` evaluates the policies.

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::{
    BooleanType, GetKeyPolicyRequest, GetKeyPolicyResponse, ListKeyPoliciesRequest,
    ListKeyPoliciesResponse, PolicyNameList, PolicyNameType, PolicyType, PutKeyPolicyRequest,
};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text;
use strongroom_core::access::authorize::documents::key_policy_document;
use strongroom_core::access::authorize::{
    Authorized, Keys, Operation, Requester, ResourceRef, Target, Verdict,
};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::bind;
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::{PolicyKind, PolicyRecord};
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_policy::{CompiledPolicy, Grammar, Policy, PolicyError, Principal};
use strongroom_store::Expect;

use crate::paging;

const DEFAULT_NAME: &str = "default";
const RAM_NAME: &str = "AWS_RAM";
/// The list ID that ties a paging marker to this list.
const POLICIES_LIST: u8 = 3;
const POLICIES_DEFAULT: usize = 100;
const POLICIES_MAX: usize = 1000;

/// Validates a new policy for `key`, which need not be stored yet. Returns the policy's kind for
/// the key's record, and the document to store. Errors: MalformedPolicyDocumentException,
/// LimitExceededException.
pub(super) fn accept<O: Operation>(
    request: &Authorized<'_, O>,
    document: &PolicyType,
    bypass_lockout_check: Option<BooleanType>,
    key: &Key,
) -> Result<(PolicyKind, String), Failure> {
    let malformed = |text| refuse_with(KmsException::MalformedPolicyDocument, text);
    let policy = Policy::parse(document.as_str(), Grammar::Key).map_err(|error| refusal(&error))?;
    let can_be_named = |principal: &Principal| match principal {
        Principal::Federated(_) | Principal::CanonicalUser(_) => false,
        Principal::Anyone
        | Principal::Account { .. }
        | Principal::Identity { .. }
        | Principal::UniqueId(_)
        | Principal::Service(_) => true,
    };
    let bound = match policy.principals().all(can_be_named) {
        true => bind(request.core(), &policy, key.name.region.partition())?,
        false => None,
    };
    let policy = bound.ok_or_else(|| malformed(text::POLICY_INVALID_PRINCIPALS))?;
    let bypass = bypass_lockout_check.is_some_and(|bypass| bypass.0);
    if !bypass && !keeps_policy_writable(request, &policy, key)? {
        return Err(malformed(text::POLICY_LOCKS_OUT));
    }
    let kind = if policy.delegates_everything_to(&key.name.account) {
        PolicyKind::EquivalentToDefault
    } else {
        PolicyKind::Custom
    };
    Ok((kind, policy.to_pretty()))
}

/// Returns whether the caller could still call PutKeyPolicy if `key` had `policy` (KMS API,
/// PutKeyPolicy, BypassPolicyLockoutSafetyCheck).
fn keeps_policy_writable<O: Operation>(
    request: &Authorized<'_, O>,
    policy: &Policy,
    key: &Key,
) -> Result<bool, Failure> {
    let requester = Requester::of_call(request.call())?;
    let compiled = CompiledPolicy::new(policy);
    let resource_ref = ResourceRef::KeyUnder(key, &compiled);
    let verdict = requester.decide("kms:PutKeyPolicy", &resource_ref, &|keys| {
        keys.one("kms:policyname", DEFAULT_NAME);
    })?;
    Ok(matches!(verdict, Verdict::Allowed))
}

fn refusal(error: &PolicyError) -> Refusal {
    match error {
        PolicyError::TooLarge { .. } => {
            Refusal::new(KmsException::LimitExceeded, error.to_string())
        }
        PolicyError::Principal { .. } => Refusal::new(
            KmsException::MalformedPolicyDocument,
            text::POLICY_INVALID_PRINCIPALS,
        ),
        _ => Refusal::new(KmsException::MalformedPolicyDocument, error.to_string()),
    }
}

/// Sets the condition key kms:PolicyName. It defaults to `default`, the only name that a policy
/// has.
pub(crate) fn name_key<'i>(name: Option<&'i PolicyNameType>, keys: &mut Keys<'i>) {
    let name = name.map_or(DEFAULT_NAME, PolicyNameType::as_str);
    keys.one("kms:policyname", name);
}

/// Sets the condition key kms:BypassPolicyLockoutSafetyCheck, if the request has that member.
pub(super) fn bypass_key(bypass: Option<BooleanType>, keys: &mut Keys<'_>) {
    let bypass = bypass.map(|bypass| bypass.0);
    keys.truth("kms:bypasspolicylockoutsafetycheck", bypass);
}

/// KMS API, GetKeyPolicy.
pub(super) struct GetKeyPolicy;

impl Operation for GetKeyPolicy {
    type Input = GetKeyPolicyRequest;
    type Output = GetKeyPolicyResponse;

    fn targets(input: &GetKeyPolicyRequest) -> Vec<Target<'_>> {
        vec![Target::key(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        name_key(input.policy_name.as_ref(), keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetKeyPolicyResponse, Failure> {
        let of_ram = (KmsException::NotFound, text::NO_SUCH_POLICY);
        require_default_name(request.input().policy_name.as_ref(), of_ram)?;
        let document = key_policy_document(request.core(), request.key()?)?;
        Ok(GetKeyPolicyResponse {
            policy: Some(document.into()),
            policy_name: Some(DEFAULT_NAME.into()),
        })
    }
}

/// KMS API, PutKeyPolicy.
pub(super) struct PutKeyPolicy;

impl Operation for PutKeyPolicy {
    type Input = PutKeyPolicyRequest;
    type Output = NoOutput;

    fn targets(input: &PutKeyPolicyRequest) -> Vec<Target<'_>> {
        vec![Target::key(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        name_key(input.policy_name.as_ref(), keys);
        bypass_key(input.bypass_policy_lockout_safety_check, keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (input, key) = (request.input(), request.key()?);
        let of_ram = (KmsException::Validation, text::AWS_RAM_POLICY);
        require_default_name(input.policy_name.as_ref(), of_ram)?;
        let (kind, document) = accept(
            &request,
            &input.policy,
            input.bypass_policy_lockout_safety_check,
            key,
        )?;
        let changes = replace(request.core(), Changes::default(), key, kind, document)?;
        request.commit(changes).await?;
        Ok(NoOutput)
    }
}

/// Adds the replacement of the policy of `key` to `changes`.
pub(super) fn replace(
    core: &Core,
    changes: Changes,
    key: &Key,
    kind: PolicyKind,
    document: String,
) -> Result<Changes, Failure> {
    let old = core.records.policy(&key.name)?;
    let expect = old.map_or(Expect::Absent, |stored| Expect::At(stored.version));
    let mut record = key.record.clone();
    record.policy = kind;
    Ok(changes
        .put_key(Expect::At(key.version), &record)
        .put_policy(&key.name, expect, &PolicyRecord { document }))
}

/// Refuses every policy name except `default`. `of_ram` is the error for `AWS_RAM`, a policy that
/// keys can have only in AWS.
fn require_default_name(
    name: Option<&PolicyNameType>,
    of_ram: (KmsException, &str),
) -> Result<(), Refusal> {
    let (exception, text) = match name.map_or(DEFAULT_NAME, PolicyNameType::as_str) {
        DEFAULT_NAME => return Ok(()),
        RAM_NAME => of_ram,
        _ => (KmsException::Validation, text::POLICY_NAME_NOT_VALID),
    };
    Err(Refusal::new(exception, text))
}

/// KMS API, ListKeyPolicies.
pub(super) struct ListKeyPolicies;

impl Operation for ListKeyPolicies {
    type Input = ListKeyPoliciesRequest;
    type Output = ListKeyPoliciesResponse;

    fn targets(input: &ListKeyPoliciesRequest) -> Vec<Target<'_>> {
        vec![Target::key(&input.key_id)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListKeyPoliciesResponse, Failure> {
        let input = request.input();
        let limit = paging::limit(input.limit, POLICIES_DEFAULT, POLICIES_MAX);
        let list = paging::List {
            kind: POLICIES_LIST,
            owner: &request.key()?.arn,
        };
        let (names, next) =
            list.page(&[DEFAULT_NAME], |name| name, input.marker.as_ref(), limit)?;
        Ok(ListKeyPoliciesResponse {
            policy_names: Some(PolicyNameList(
                names.into_iter().map(PolicyNameType::from).collect(),
            )),
            truncated: Some(BooleanType(next.is_some())),
            next_marker: next,
        })
    }
}

#[cfg(test)]
mod tests;
