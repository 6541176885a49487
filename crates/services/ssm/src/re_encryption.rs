//! ReEncryptParameter, of Strongroom's own API: encrypts the versions of a parameter under another
//! key. Their numbers, values, labels and dates stay.

use serde_json::{Value, json};
use strongroom_aws::ssm::SsmException::{InvalidKeyId, Validation};
use strongroom_aws::strongroom::{ReEncryptParameterRequest, ReEncryptResponse, ValueCount};
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::dependents::moving::{Move, Progress};
use strongroom_core::dependents::resolve_key;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::request::direct::Request;

use crate::encryption::Keyring;
use crate::name::ParameterName;
use crate::records::{Kind, ParameterRecord, Version};
use crate::{authorization, queries};

/// Moves the newest page of the history that has versions under `SourceKeyArn`, or else under any
/// other key. The client repeats it while some remain.
pub struct ReEncryptParameter;

impl Operation for ReEncryptParameter {
    type Input = ReEncryptParameterRequest;
    type Output = ReEncryptResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authorization::identified(input.name.as_str())]
    }

    fn condition_keys<'i>(_: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        keys.truth("ssm:overwrite", Some(true));
        keys.truth("ssm:policies", Some(false));
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ReEncryptResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let name = input.name.as_str();
        let (_guard, request, old) = authorization::lock(request, name).await?;
        let old = old.ok_or_else(|| authorization::not_found(name))?;
        if old.record.keys.is_empty() {
            let message = "The parameter has no encrypted version. Put it again as a SecureString.";
            return Err(refuse_with(Validation, message));
        }
        let numbers = numbers_to_move(call, &old.record, input)?;
        let Some(page) = numbers.last().map(|number| queries::page_of(*number)) else {
            return Ok(response(0, 0));
        };
        let (mut new, mut rewritten) = (old.record.clone(), Vec::new());
        for &number in &numbers {
            if call.is_dry_run || queries::page_of(number) == page {
                let version = queries::version(&call.core.records, &old.record, number)?;
                rewritten.extend(re_encrypt(call, &old.record, &version, input).await?);
            }
        }
        if call.is_dry_run {
            return Ok(response(0, 0));
        }
        for version in &rewritten {
            register(&mut new, version);
        }
        let changes = queries::rewrite(&call.core.records, &old, &new, &rewritten)?;
        request.commit(changes).await?;
        Ok(response(rewritten.len(), numbers.len() - rewritten.len()))
    }
}

/// Moves some versions of a parameter from a replaced key to its successor.
pub(crate) async fn transfer(step: Move<'_>) -> Result<Progress, Failure> {
    let name = ParameterName::of_arn(step.resource_arn);
    let name = name.filter(|name| name.account == step.call.caller.account);
    let records = &step.call.core.records;
    let found = name
        .map(|name| queries::parameter(records, &name))
        .transpose()?;
    let Some(found) = found
        .flatten()
        .filter(|it| it.record.keys.contains_key(&step.source.arn))
    else {
        return Ok(Progress::finished(0));
    };
    let input = json!({
        "Name": step.resource_arn,
        "KeyId": step.destination.arn,
        "SourceKeyArn": step.source.arn,
    });
    let request = Request {
        region: Some(found.record.name.region.clone()),
        ..Request::new("strongroom", "ReEncryptParameter", input)
    };
    let response = request.send(step.call, step.is_rehearsal).await?;
    let count = |name| {
        response
            .get(name)
            .and_then(Value::as_u64)
            .unwrap_or_default()
    };
    Ok(Progress {
        moved: count("Moved"),
        is_finished: count("Remaining") == 0,
    })
}

/// Returns them in ascending order.
fn numbers_to_move(
    call: &Call<'_>,
    parameter: &ParameterRecord,
    input: &ReEncryptParameterRequest,
) -> Result<Vec<i64>, Failure> {
    let destination = key_arn(call, input.key_id.as_str())?;
    let is_moved = |arn: &str| match &input.source_key_arn {
        Some(source) => source.as_str() == arn,
        None => destination.as_deref() != Some(arn),
    };
    let keys = parameter.keys.iter().filter(|(arn, _)| is_moved(arn));
    let mut numbers = Vec::from_iter(keys.flat_map(|(_, numbers)| numbers).copied());
    if !call.is_dry_run && !numbers.is_empty() && destination.as_deref().is_some_and(is_moved) {
        return Err(refuse_with(
            InvalidKeyId,
            "KeyId and SourceKeyArn name the same key.",
        ));
    }
    numbers.sort_unstable();
    Ok(numbers)
}

/// A dry run only checks the permissions, and returns no version.
async fn re_encrypt(
    call: &Call<'_>,
    parameter: &ParameterRecord,
    old: &Version,
    input: &ReEncryptParameterRequest,
) -> Result<Option<Version>, Failure> {
    let Kind::Secure {
        key_id,
        key_arn: source,
    } = &old.kind
    else {
        return Err(Cause::Inconsistent("a plain version of a parameter has a key").into());
    };
    let arn = &parameter.name.arn();
    let [from, to] = [source, input.key_id.as_str()].map(|key_id| Keyring { call, arn, key_id });
    if call.is_dry_run {
        from.require_decryption().await?;
        return to.require_encryption(old.tier).await.map(|()| None);
    }
    let value = from.decrypt(old).await?;
    let (destination, value) = to.encrypt(old.tier, value.expose()).await?;
    // An alias that has left the replaced key still selects the key of later versions.
    let keeps_name =
        input.source_key_arn.is_some() && key_arn(call, key_id)?.as_ref() != Some(source);
    let kind = Kind::Secure {
        key_id: if keeps_name { key_id } else { to.key_id }.to_owned(),
        key_arn: destination,
    };
    Ok(Some(Version {
        kind,
        value,
        ..old.clone()
    }))
}

fn register(parameter: &mut ParameterRecord, version: &Version) {
    parameter.keys.retain(|_, numbers| {
        numbers.retain(|number| *number != version.number);
        !numbers.is_empty()
    });
    if let Some(key) = version.key_arn() {
        let numbers = parameter.keys.entry(key.to_owned()).or_default();
        numbers.insert(
            numbers.partition_point(|number| *number < version.number),
            version.number,
        );
    }
    if version.number == parameter.latest.number {
        parameter.latest.clone_from(version);
    }
}

fn key_arn(call: &Call<'_>, key_id: &str) -> Result<Option<String>, Failure> {
    let key = resolve_key(call.core, call.caller.account, &call.region, key_id)?;
    Ok(key.map(|key| key.arn.clone()))
}

fn response(moved: usize, remaining: usize) -> ReEncryptResponse {
    let [moved, remaining] =
        [moved, remaining].map(|count| ValueCount(count.try_into().unwrap_or(i32::MAX)));
    ReEncryptResponse { moved, remaining }
}
