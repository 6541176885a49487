//! Sessions of roles. Whoever gets one has been let in by the role's trust policy.

use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::sts::{
    AssumeRoleRequest, AssumeRoleResponse, AssumedRoleUser, NonNegativeIntegerType,
    RoleDurationSecondsType,
};
use strongroom_aws::text::sts as text;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::{Caller, Role, session_arn};

use super::limits;
use super::sessions::{self, NewSession};
use super::tags;

/// How long a session of a role lasts when nobody says (STS API, AssumeRole).
const SECONDS_DEFAULT: i32 = 3600;
/// The longest session that temporary credentials may begin (IAM User Guide, "Roles terms and concepts").
const CHAINED_SECONDS_MAX: i32 = 3600;

/// STS API, AssumeRole.
pub(crate) struct AssumeRole;

impl Operation for AssumeRole {
    type Input = AssumeRoleRequest;
    type Output = AssumeRoleResponse;

    fn check(input: &AssumeRoleRequest) -> Result<(), Refusal> {
        requested_limits(input).check_sizes()
    }

    fn targets(input: &AssumeRoleRequest) -> Vec<Target<'_>> {
        vec![Target::Role(input.role_arn.as_str())]
    }

    fn condition_keys<'i>(input: &'i AssumeRoleRequest, _: usize, keys: &mut Keys<'i>) {
        let external = input.external_id.as_ref().map(|id| id.as_str());
        keys.maybe("sts:externalid", external);
        keys.one("sts:rolesessionname", input.role_session_name.as_str());
        let source = input.source_identity.as_ref().map(|source| source.as_str());
        keys.maybe("sts:sourceidentity", source);
        let tags = requested_tags(input);
        if input.transitive_tag_keys.is_some() {
            let transitive = tags.transitive().map(Into::into);
            keys.many("sts:transitivetagkeys", transitive.collect());
        }
        keys.request_tag_texts(tags.pairs());
    }

    async fn prepare(call: &Call<'_>, input: &AssumeRoleRequest) -> Result<(), Failure> {
        // AWS reports a changed source identity even if the role would deny the caller.
        source_identity(input, &call.caller)?;
        // Trust policies may ask for it.
        let (serial_number, code) = (input.serial_number.as_ref(), input.token_code.as_ref());
        super::verify_second_factor(call, serial_number, code).await
    }

    async fn run(request: Authorized<'_, Self>) -> Result<AssumeRoleResponse, Failure> {
        let (core, caller, input) = (request.core(), request.caller(), request.input());
        // CAP: rights come before what the session is to be like.
        check(input)?;
        let role = request.role()?;
        let seconds = seconds(role, caller, input.duration_seconds)?;
        let tags = requested_tags(input).inheriting(caller)?;
        let source_identity = source_identity(input, caller)?;
        let (limits, account) = (requested_limits(input), role.record.entity.account);
        let packed = limits.packed_size(&tags.tags)?;
        let limits = limits.resolve(&core.records, caller.partition(), &account)?;
        let name = input.role_session_name.as_str();
        let session = NewSession {
            source_identity: source_identity.clone(),
            ..NewSession::of_role(role, name, seconds, limits, tags)
        };
        let credentials =
            sessions::begin(&request, session, input.minimum_session_token_size).await?;
        let mut answer = AssumeRoleResponse {
            assumed_role_user: Some(assumed(role, caller.partition(), name)),
            packed_policy_size: packed.map(NonNegativeIntegerType),
            source_identity: source_identity.map(Into::into),
            ..AssumeRoleResponse::default()
        };
        sessions::note(request.call(), &credentials, &answer);
        answer.credentials = Some(credentials);
        Ok(answer)
    }
}

/// Refuses a session that no role could have.
fn check(input: &AssumeRoleRequest) -> Result<(), Refusal> {
    let source = input.source_identity.as_ref();
    if source.is_some_and(|source| source.as_str().to_ascii_lowercase().starts_with("aws:")) {
        let text = text::RESERVED_SOURCE_IDENTITY;
        return Err(Refusal::new(QueryException::Validation, text));
    }
    requested_tags(input).check()?;
    requested_limits(input).check()?;
    refuse_contexts(input)
}

fn requested_tags(input: &AssumeRoleRequest) -> tags::RequestedTags<'_> {
    tags::RequestedTags {
        tags: input.tags.as_ref(),
        transitive: input.transitive_tag_keys.as_ref(),
    }
}

fn requested_limits(input: &AssumeRoleRequest) -> limits::RequestedLimits<'_> {
    limits::RequestedLimits {
        policy: input.policy.as_ref().map(|policy| policy.as_str()),
        arns: input.policy_arns.as_ref(),
    }
}

/// Contexts are vouched for by services of AWS that do not exist here.
fn refuse_contexts(input: &AssumeRoleRequest) -> Result<(), Refusal> {
    let mut contexts = input.provided_contexts.iter().flat_map(|all| &all.0);
    let Some(context) = contexts.next() else {
        return Ok(());
    };
    let provider = context.provider_arn.as_ref();
    let text = text::unknown_context_provider(provider.map(|arn| arn.as_str()).unwrap_or_default());
    Err(Refusal::new(QueryException::InvalidContextAssertion, text))
}

/// How long the session may last. Errors: ValidationError.
pub(super) fn seconds(
    role: &Role,
    caller: &Caller,
    asked: Option<RoleDurationSecondsType>,
) -> Result<i64, Failure> {
    let seconds = asked.map_or(SECONDS_DEFAULT, |RoleDurationSecondsType(seconds)| seconds);
    let too_long = |text: &str| Err(refuse_with(QueryException::Validation, text));
    if i64::from(seconds) > i64::from(role.record.session_seconds_max) {
        return too_long(text::DURATION_EXCEEDS_ROLE);
    }
    if caller.session.is_some() && seconds > CHAINED_SECONDS_MAX {
        return too_long(text::DURATION_EXCEEDS_CHAINING);
    }
    Ok(i64::from(seconds))
}

/// IAM User Guide, "Monitor and control actions taken with assumed roles": once set, it stays. Errors:
/// ValidationError for another one than the caller's session has.
fn source_identity(input: &AssumeRoleRequest, caller: &Caller) -> Result<Option<String>, Failure> {
    let asked = input.source_identity.as_ref().map(|source| source.as_str());
    let inherited = caller.source_identity();
    if let (Some(asked), Some(inherited)) = (asked, inherited)
        && asked != inherited
    {
        let text = text::SOURCE_IDENTITY_SET;
        return Err(refuse_with(QueryException::Validation, text));
    }
    Ok(inherited.or(asked).map(str::to_owned))
}

/// The session of a role as answers show it.
pub(super) fn assumed(role: &Role, partition: &str, session: &str) -> AssumedRoleUser {
    let entity = &role.record.entity;
    AssumedRoleUser {
        assumed_role_id: format!("{}:{session}", entity.id).into(),
        arn: session_arn(partition, entity, session).into(),
    }
}
