//! RotateSecret and CancelRotateSecret. They only change the record; `runs` invokes the function.

use std::sync::Arc;

use strongroom_aws::error::KmsException;
use strongroom_aws::secretsmanager::{
    CancelRotateSecretRequest, CancelRotateSecretResponse, RotateSecretRequest,
    RotateSecretResponse, RotationRulesType,
};
use strongroom_aws::text::secretsmanager as text;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target, require_on_arn};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::unsealed::Core;

use super::change::{lock, save, save_for_timer};
use super::draft::Draft;
use super::records::secrets::{RulesRecord, SecretRecord, SecretRotationRecord};
use super::rotation_functions::RotationFunctions;
use super::rules::{invalid_parameter, invalid_request, require_writable, targets};
use super::schedule::{self, Schedule};
use super::secret::{CURRENT, Secret};
use super::{runs, versions, writing};

/// Secrets Manager API, RotateSecret.
pub(super) struct RotateSecret;

impl Operation for RotateSecret {
    type Input = RotateSecretRequest;
    type Output = RotateSecretResponse;

    fn targets(input: &RotateSecretRequest) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    fn condition_keys<'i>(input: &'i RotateSecretRequest, _: usize, keys: &mut Keys<'i>) {
        let role = input.external_secret_rotation_role_arn.as_ref();
        keys.maybe(
            "secretsmanager:externalsecretrotationrolearn",
            role.map(|arn| arn.as_str()),
        );
        keys.maybe("secretsmanager:rotationlambdaarn", function(input));
        keys.truth(
            "secretsmanager:modifyrotationrules",
            Some(input.rotation_rules.is_some()),
        );
        keys.truth(
            "secretsmanager:rotateimmediately",
            Some(is_immediate(input)),
        );
    }

    async fn run(request: Authorized<'_, Self>) -> Result<RotateSecretResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        if input.external_secret_rotation_metadata.is_some()
            || input.external_secret_rotation_role_arn.is_some()
        {
            return Err(invalid_parameter(text::NO_EXTERNAL_SECRETS));
        }
        let rules = input.rotation_rules.as_ref().map(parse_rules).transpose()?;
        let (_guard, request, secret) = lock(request).await?;
        require_writable(&secret.record)?;
        let function = function(input).or(secret.record.rotation_function());
        let function = function.ok_or_else(|| invalid_request(text::NO_FUNCTION))?;
        require_function(call, &secret.record, function)?;
        let mut id = writing::version_id(call, input.client_request_token.as_ref());
        let mut draft = Draft::of(&secret);
        runs::end_test(&mut draft.record);
        match versions::unfinished(&draft.record) {
            Some(pending) if pending == id => {}
            Some(pending) if was_turned_off(&secret.record) && is_immediate(input) => {
                id = pending.to_owned();
            }
            Some(_) => return Err(reattempt(call, &secret).await),
            None if draft.record.version(&id).is_none() => {}
            // The rotation with this token is complete.
            None if secret.record.labelled(CURRENT) == Some(&id)
                && has_configuration(&secret.record, function, rules.as_ref()) =>
            {
                return Ok(response(&secret, id));
            }
            None => return Err(invalid_request(text::token_in_use(&id, &secret.arn))),
        }
        configure(call.core, &mut draft.record, function, rules);
        match is_immediate(input) || versions::unfinished(&draft.record).is_some() {
            true => runs::start(call.core, &mut draft, &id)?,
            false => runs::start_test(call.core, &secret, &mut draft, &id)?,
        }
        save(&request, draft).await?;
        Ok(response(&secret, id))
    }
}

/// Secrets Manager API, CancelRotateSecret.
pub(super) struct CancelRotateSecret;

impl Operation for CancelRotateSecret {
    type Input = CancelRotateSecretRequest;
    type Output = CancelRotateSecretResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (_guard, request, secret) = lock(request).await?;
        require_writable(&secret.record)?;
        let mut draft = Draft::of(&secret);
        draft.record.rotation.get_or_insert_default();
        runs::turn_off(&mut draft.record);
        let record = save(&request, draft).await?;
        Ok(CancelRotateSecretResponse {
            arn: Some(secret.arn.as_str().into()),
            name: Some(record.name.as_str().into()),
            version_id: versions::unfinished(&record).map(Into::into),
        })
    }
}

fn function(input: &RotateSecretRequest) -> Option<&str> {
    let arn = input.rotation_lambda_arn.as_ref().map(|arn| arn.as_str());
    arn.filter(|arn| !arn.is_empty())
}

fn is_immediate(input: &RotateSecretRequest) -> bool {
    input.rotate_immediately.is_none_or(|flag| flag.0)
}

fn parse_rules(rules: &RotationRulesType) -> Result<RulesRecord, Failure> {
    let rules = RulesRecord {
        days: rules.automatically_after_days.map(|days| days.0),
        expression: rules.schedule_expression.clone().map(|it| it.into_string()),
        duration: rules.duration.clone().map(|it| it.into_string()),
    };
    Schedule::parse(&rules).map_err(|cause| invalid_parameter(text::invalid_schedule(cause)))?;
    Ok(rules)
}

/// Functions have no resource policies, so only their own account can invoke them.
fn require_function(call: &Call<'_>, record: &SecretRecord, arn: &str) -> Result<(), Failure> {
    require_on_arn(call, "lambda:InvokeFunction", arn)?;
    let functions = call.core.settings.sections.get::<RotationFunctions>();
    let function = functions.find(arn, record.account, &record.region);
    match function.is_some() && call.caller.account == record.account {
        true => Ok(()),
        false => Err(refuse_with(KmsException::AccessDenied, text::CANNOT_INVOKE)),
    }
}

fn was_turned_off(record: &SecretRecord) -> bool {
    let rotation = record.rotation.as_deref();
    rotation.is_some_and(|rotation| !rotation.is_enabled && rotation.function.is_some())
}

fn has_configuration(record: &SecretRecord, function: &str, rules: Option<&RulesRecord>) -> bool {
    record.rotation.as_deref().is_some_and(|rotation| {
        rotation.is_enabled
            && rotation.function.as_deref() == Some(function)
            && (rules.is_none() || rotation.rules.as_ref() == rules)
    })
}

/// A request that leaves the rules as they are does not postpone the next window.
fn configure(core: &Core, record: &mut SecretRecord, function: &str, rules: Option<RulesRecord>) {
    let rotation: &mut SecretRotationRecord = record.rotation.get_or_insert_default();
    rotation.is_enabled = true;
    rotation.function = Some(function.to_owned());
    if rules.is_some() && rules != rotation.rules {
        (rotation.rules, rotation.window) = (rules, None);
    }
    if rotation.window.is_none() {
        schedule::plan(record, core.planning_time());
    }
}

/// Restarts the unfinished rotation with its own function, and returns the error for the request.
async fn reattempt(call: &Call<'_>, secret: &Arc<Secret>) -> Failure {
    let record = &secret.record;
    let is_enabled = record
        .rotation
        .as_ref()
        .is_some_and(|rotation| rotation.is_enabled);
    let (Some(id), Some(function), true) = (
        versions::unfinished(record),
        record.rotation_function(),
        is_enabled,
    ) else {
        return invalid_request(match was_turned_off(record) {
            true => text::ROTATION_MUST_RESUME,
            false => text::ROTATION_LEFT_PENDING,
        });
    };
    let restarted = async {
        require_function(call, record, function)?;
        let mut draft = Draft::of(secret);
        runs::start(call.core, &mut draft, id)?;
        save_for_timer(call.core, draft).await
    };
    restarted
        .await
        .err()
        .unwrap_or_else(|| invalid_request(text::ROTATION_INCOMPLETE))
}

fn response(secret: &Secret, version_id: String) -> RotateSecretResponse {
    RotateSecretResponse {
        arn: Some(secret.arn.as_str().into()),
        name: Some(secret.record.name.as_str().into()),
        version_id: Some(version_id.into()),
    }
}
