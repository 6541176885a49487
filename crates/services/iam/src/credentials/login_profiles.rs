//! The passwords of users. They let nobody call this service, whose calls are signed with access keys: who signs people in
//! elsewhere by them is told here whether they have one.

use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::iam::{
    BooleanObjectType, BooleanType, ChangePasswordRequest, CreateLoginProfileRequest,
    CreateLoginProfileResponse, DateType, DeleteLoginProfileRequest, GetLoginProfileRequest,
    GetLoginProfileResponse, LoginProfile, PasswordType, UpdateLoginProfileRequest,
};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text::iam::credentials as text;
use strongroom_core::access::authorize::{Authorized, Entity, Operation, Target};
use strongroom_core::audit::recorded;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::second_factors;
use strongroom_core::storage::records::{Stored, UserRecord};
use strongroom_core::storage::repository::Changes;
use strongroom_store::Expect;

use super::{passwords, target, user};
use crate::account_settings::password_policy;
use crate::in_turn;
use crate::queries::{CredentialQueries, CredentialWrites};
use crate::records::{LoginProfileRecord, PasswordHashRecord};
use crate::roles::{shown_signin, signin};
use crate::users::named;

/// IAM API, UpdateAccountPasswordPolicy, PasswordReusePrevention: 24 passwords at most, the one in force among them.
const EARLIER_MAX: usize = 23;

fn shown(user: &UserRecord, profile: &LoginProfileRecord) -> LoginProfile {
    LoginProfile {
        user_name: user.entity.name.as_str().into(),
        create_date: DateType(profile.created.into()),
        password_reset_required: Some(BooleanType(profile.reset_required)),
        max_signin_session_duration: shown_signin(profile.signin_seconds_max),
    }
}

/// The password of a user. Errors: NoSuchEntity.
fn profile(call: &Call<'_>, user: &UserRecord) -> Result<Stored<LoginProfileRecord>, Failure> {
    let profile = call.core.records.login_profile(&user.entity.id)?;
    profile.ok_or_else(|| {
        let text = text::no_such_login_profile(&user.entity.name);
        refuse_with(QueryException::NoSuchEntity, text)
    })
}

/// Puts another password in place of the one in force.
fn replace(call: &Call<'_>, profile: &mut LoginProfileRecord, password: PasswordHashRecord) {
    let old = std::mem::replace(&mut profile.password, password);
    profile.earlier.insert(0, old);
    profile.earlier.truncate(EARLIER_MAX);
    profile.changed = call.core.env.clock.now().into();
    (profile.wrong_passwords, profile.paused_until) = (None, None);
}

/// IAM API, CreateLoginProfile. Errors: EntityAlreadyExists, NoSuchEntity, PasswordPolicyViolation, ValidationError.
pub(super) struct CreateLoginProfile;

fn new_password(input: &CreateLoginProfileRequest) -> Result<&PasswordType, Refusal> {
    // Only sessions of AssumeRoot, which are none here, leave it out.
    let absent = || Refusal::new(QueryException::Validation, text::PASSWORD_REQUIRED);
    input.password.as_ref().ok_or_else(absent)
}

impl Operation for CreateLoginProfile {
    type Input = CreateLoginProfileRequest;
    type Output = CreateLoginProfileResponse;

    fn check(input: &CreateLoginProfileRequest) -> Result<(), Refusal> {
        new_password(input).map(|_| ())
    }

    fn targets(input: &CreateLoginProfileRequest) -> Vec<Target<'_>> {
        target(input.user_name.as_ref())
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CreateLoginProfileResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let PasswordType(password) = new_password(input)?;
        passwords::require_allowed(password_policy(call)?.as_ref(), password)?;
        // Before the turn, which others wait for.
        let password = passwords::hashed(request.env(), password).await?;
        let (_turn, request) = in_turn(request).await?;
        let user = user(call, input.user_name.as_ref())?;
        if call.core.records.login_profile(&user.entity.id)?.is_some() {
            let text = text::login_profile_exists(&user.entity.name);
            return Err(refuse_with(QueryException::EntityAlreadyExists, text));
        }
        let now = call.core.env.clock.now().into();
        let profile = LoginProfileRecord {
            user: user.entity.id.clone(),
            created: now,
            password,
            changed: now,
            reset_required: input.password_reset_required.is_some_and(|reset| reset.0),
            earlier: Vec::new(),
            signin_seconds_max: signin(None, input.max_signin_session_duration, None),
            wrong_passwords: None,
            paused_until: None,
        };
        let answer = CreateLoginProfileResponse {
            login_profile: shown(&user, &profile),
        };
        call.note_response(recorded::output(&answer));
        request
            .commit(Changes::default().put_login_profile(Expect::Absent, &profile))
            .await?;
        Ok(answer)
    }
}

/// IAM API, GetLoginProfile. Errors: NoSuchEntity.
pub(super) struct GetLoginProfile;

impl Operation for GetLoginProfile {
    type Input = GetLoginProfileRequest;
    type Output = GetLoginProfileResponse;

    fn targets(input: &GetLoginProfileRequest) -> Vec<Target<'_>> {
        target(input.user_name.as_ref())
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetLoginProfileResponse, Failure> {
        let call = request.call();
        let user = user(call, request.input().user_name.as_ref())?;
        Ok(GetLoginProfileResponse {
            login_profile: shown(&user, &profile(call, &user)?.record),
        })
    }
}

/// IAM API, UpdateLoginProfile: what is not given stays as it is. Errors: NoSuchEntity, PasswordPolicyViolation.
pub(super) struct UpdateLoginProfile;

impl Operation for UpdateLoginProfile {
    type Input = UpdateLoginProfileRequest;
    type Output = NoOutput;

    fn targets(input: &UpdateLoginProfileRequest) -> Vec<Target<'_>> {
        target(Some(&input.user_name))
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (call, input) = (request.call(), request.input());
        let mut password = None;
        if let Some(PasswordType(new)) = &input.password {
            passwords::require_allowed(password_policy(call)?.as_ref(), new)?;
            password = Some(passwords::hashed(request.env(), new).await?);
        }
        let (_turn, request) = in_turn(request).await?;
        let user = user(call, Some(&input.user_name))?;
        let mut profile = profile(call, &user)?;
        if let Some(password) = password {
            replace(call, &mut profile.record, password);
        }
        if let Some(BooleanObjectType(reset)) = input.password_reset_required {
            profile.record.reset_required = reset;
        }
        profile.record.signin_seconds_max = signin(
            profile.record.signin_seconds_max,
            input.max_signin_session_duration,
            input.reset_max_signin_session_duration,
        );
        let expect = Expect::At(profile.version);
        request
            .commit(Changes::default().put_login_profile(expect, &profile.record))
            .await?;
        Ok(NoOutput)
    }
}

/// IAM API, DeleteLoginProfile. Errors: NoSuchEntity.
pub(super) struct DeleteLoginProfile;

impl Operation for DeleteLoginProfile {
    type Input = DeleteLoginProfileRequest;
    type Output = NoOutput;

    fn targets(input: &DeleteLoginProfileRequest) -> Vec<Target<'_>> {
        target(input.user_name.as_ref())
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let call = request.call();
        let user = user(call, request.input().user_name.as_ref())?;
        let profile = profile(call, &user)?;
        request
            .commit(Changes::default().delete_login_profile(&profile))
            .await?;
        Ok(NoOutput)
    }
}

/// IAM API, ChangePassword: of who calls. Errors: AccessDenied when the old password is another, InvalidUserType,
/// NoSuchEntity, PasswordPolicyViolation.
pub(super) struct ChangePassword;

impl Operation for ChangePassword {
    type Input = ChangePasswordRequest;
    type Output = NoOutput;

    fn targets(_: &ChangePasswordRequest) -> Vec<Target<'_>> {
        vec![Target::Entity(Entity::Caller)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (call, input) = (request.call(), request.input());
        let no_user = || refuse_with(QueryException::InvalidUserType, text::NO_USER_WITH_PASSWORD);
        let user = named(call, None)?.ok_or_else(no_user)?.record;
        let seen = profile(call, &user)?;
        require_old_password(call, &seen, &input.old_password).await?;
        require_change(call, &seen.record, &input.new_password).await?;
        let password = passwords::hashed(request.env(), &input.new_password.0).await?;
        let (_turn, request) = in_turn(request).await?;
        let mut now = profile(call, &user)?;
        if now.version != seen.version {
            // The old password may be another by now.
            return Err(Failure::Conflict);
        }
        replace(call, &mut now.record, password);
        now.record.reset_required = false;
        let expect = Expect::At(now.version);
        request
            .commit(Changes::default().put_login_profile(expect, &now.record))
            .await?;
        Ok(NoOutput)
    }
}

/// Refuses who does not know the password in force. After some wrong ones none is taken for a while, so that an access key is no
/// way to guess it. Errors: AccessDenied.
async fn require_old_password(
    call: &Call<'_>,
    seen: &Stored<LoginProfileRecord>,
    PasswordType(old): &PasswordType,
) -> Result<(), Failure> {
    let (core, profile) = (call.core, &seen.record);
    let wrong = || refuse_with(QueryException::AccessDenied, text::WRONG_OLD_PASSWORD);
    let now = core.env.clock.now();
    if profile.paused_until.is_some_and(|until| now < until.into()) {
        return Err(wrong());
    }
    if passwords::is_one_of(old, vec![profile.password.clone()]).await? {
        return Ok(());
    }
    let count = profile.wrong_passwords.unwrap_or(0).saturating_add(1);
    let pause = second_factors::pause_after(count);
    let record = LoginProfileRecord {
        wrong_passwords: Some(count),
        paused_until: pause.map(|pause| now.plus(pause).into()),
        ..profile.clone()
    };
    let changes = Changes::default().put_login_profile(Expect::At(seen.version), &record);
    core.records.commit(changes).await?;
    Err(wrong())
}

/// Refuses a new password that is not allowed.
async fn require_change(
    call: &Call<'_>,
    profile: &LoginProfileRecord,
    PasswordType(new): &PasswordType,
) -> Result<(), Failure> {
    let policy = password_policy(call)?;
    passwords::require_allowed(policy.as_ref(), new)?;
    let count = policy.and_then(|policy| policy.reuse_prevention);
    let count = count.map_or(0, |count| usize::try_from(count).unwrap_or(usize::MAX));
    let used = [&profile.password].into_iter().chain(&profile.earlier);
    let used: Vec<_> = used.take(count).cloned().collect();
    if passwords::is_one_of(new, used).await? {
        return Err(passwords::violation(text::PASSWORD_REUSED).into());
    }
    Ok(())
}
