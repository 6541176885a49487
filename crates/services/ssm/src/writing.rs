//! PutParameter.

use std::collections::BTreeMap;

use strongroom_aws::error::Refusal;
use strongroom_aws::ssm::SsmException::{
    ParameterAlreadyExists, ParameterLimitExceeded, ParameterMaxVersionLimitExceeded, Validation,
};
use strongroom_aws::ssm::{
    PSParameterVersion, ParameterTier, ParameterType, PutParameterRequest, PutParameterResult,
};
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::audit::recorded;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::repository::Changes;

use crate::encryption::{DEFAULT_KEY, DIRECT_BYTES_MAX, Keyring};
use crate::index::NameIndex;
use crate::name::{self, ParameterName, place};
use crate::records::{Kind, ParameterRecord, Tier, VERSIONS_MAX, Version};
use crate::validation::{self, has_tags, overwrites};
use crate::{authorization, queries, tags};

pub(crate) struct PutParameter;

impl Operation for PutParameter {
    type Input = PutParameterRequest;
    type Output = PutParameterResult;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        let target = || authorization::named(input.name.as_str());
        let mut targets = vec![target()];
        targets.extend(has_tags(input).then(target));
        targets
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        keys.truth("ssm:overwrite", Some(overwrites(input)));
        keys.truth("ssm:policies", Some(input.policies.is_some()));
        keys.request_tag_texts(input.tags.iter().flat_map(tags::pairs));
    }

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        validation::check(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let (_guard, request, old) = authorization::lock(request, input.name.as_str()).await?;
        let mut new = match &old {
            Some(old) => overwrite(call, input, &old.record).await?,
            None => create(call, input).await?,
        };
        validation::require_storable(&new.latest)?;
        register_version(call, &mut new);
        let changes = match &old {
            Some(old) => queries::update(&call.core.records, old, &new)?,
            None => queries::create(Changes::default(), &new, &[])?,
        };
        let output = PutParameterResult {
            version: Some(PSParameterVersion(new.latest.number)),
            tier: Some(new.latest.tier.wire()),
        };
        call.note_response(recorded::output(&output));
        request.commit(changes).await?;
        Ok(output)
    }
}

async fn create(call: &Call<'_>, input: &PutParameterRequest) -> Result<ParameterRecord, Failure> {
    let name = ParameterName::parse(&place(call), input.name.as_str())?;
    if !NameIndex::has_room(call.core, &name.place()).await? {
        let message = "The account has its maximum of parameters in this Region. Delete some, or ask \
                       the operator to raise the quota `parameters`.";
        return Err(refuse_with(ParameterLimitExceeded, message));
    }
    let (mut id, mut tags) = ([0; 16], Vec::new());
    call.core.env.random.fill(&mut id);
    if let Some(added) = &input.tags {
        tags::add(&mut tags, added)?;
    }
    Ok(ParameterRecord {
        latest: next_version(call, input, &name, None).await?,
        name,
        is_rooted: name::trim(input.name.as_str()).starts_with('/'),
        id,
        labels: BTreeMap::new(),
        tags,
        keys: BTreeMap::new(),
        marks: Vec::new(),
    })
}

async fn overwrite(
    call: &Call<'_>,
    input: &PutParameterRequest,
    old: &ParameterRecord,
) -> Result<ParameterRecord, Failure> {
    if !overwrites(input) {
        return Err(refuse_with(
            ParameterAlreadyExists,
            "The parameter already exists. To add a version, set Overwrite to true.",
        ));
    }
    let displaced = old.latest.number + 1 - VERSIONS_MAX;
    if old.labels_of(displaced).next().is_some() {
        let message = format!(
            "A new version would delete version {displaced}, which has a label. Move or remove its \
             labels first."
        );
        return Err(refuse_with(ParameterMaxVersionLimitExceeded, message));
    }
    Ok(ParameterRecord {
        latest: next_version(call, input, &old.name, Some(&old.latest)).await?,
        ..old.clone()
    })
}

/// The type, key, description and pattern default to the previous ones. Terraform sends the key only
/// when it changes, and the default key would give the value to more readers.
async fn next_version(
    call: &Call<'_>,
    input: &PutParameterRequest,
    name: &ParameterName,
    previous: Option<&Version>,
) -> Result<Version, Failure> {
    let kind = input
        .kind
        .or(previous.map(|it| it.kind.wire()))
        .ok_or_else(|| refuse_with(Validation, "A new parameter needs a Type."))?;
    let description = input.description.as_ref().map(|it| it.as_str());
    let description = description.or(previous.map(|it| it.description.as_str()));
    let pattern = input.allowed_pattern.as_ref().map(|it| it.as_str());
    let pattern = pattern
        .or(previous.map(|it| it.allowed_pattern.as_str()))
        .unwrap_or_default();
    let tier = choose_tier(input, kind, previous.map(|it| it.tier))?;
    let value = input.value.0.expose();
    validation::require_match(pattern, value).await?;
    let (kind, value) = match (kind, &input.key_id) {
        (ParameterType::SecureString, key_id) => {
            let key_id = key_id
                .as_ref()
                .map(|id| id.as_str())
                .or(previous.and_then(Version::key_id))
                .unwrap_or(DEFAULT_KEY);
            let arn = &name.arn();
            let (key_arn, value) = Keyring { call, arn, key_id }.encrypt(tier, value).await?;
            (
                Kind::Secure {
                    key_id: key_id.to_owned(),
                    key_arn,
                },
                value,
            )
        }
        (_, Some(_)) => {
            return Err(refuse_with(
                Validation,
                "Only a SecureString has a KeyId. Set that Type, or omit KeyId.",
            ));
        }
        (ParameterType::String, None) => (Kind::String, value.clone()),
        (ParameterType::StringList, None) => (Kind::StringList, value.clone()),
    };
    Ok(Version {
        number: previous.map_or(1, |it| it.number + 1),
        kind,
        tier,
        value,
        description: description.unwrap_or_default().to_owned(),
        allowed_pattern: pattern.to_owned(),
        written: call.core.env.clock.now().into(),
        writer: call.caller.arn.clone(),
    })
}

/// Returns the lowest tier that the request allows and that fits the value.
fn choose_tier(
    input: &PutParameterRequest,
    kind: ParameterType,
    previous: Option<Tier>,
) -> Result<Tier, Failure> {
    let value = input.value.0.expose();
    let is_small = match kind {
        ParameterType::SecureString => value.len() <= DIRECT_BYTES_MAX,
        _ => value.chars().count() <= Tier::Standard.characters_max(),
    };
    match (input.tier, previous) {
        (Some(ParameterTier::Standard), Some(Tier::Advanced)) => {
            let message = "An advanced parameter cannot return to the Standard tier. Omit Tier, or \
                           delete the parameter and create it again.";
            Err(refuse_with(Validation, message))
        }
        (Some(ParameterTier::Advanced), _) | (_, Some(Tier::Advanced)) => Ok(Tier::Advanced),
        _ if is_small => Ok(Tier::Standard),
        (Some(ParameterTier::Standard), _) => {
            let message = "A value of more than 4096 characters, or a SecureString of more than \
                           4096 bytes, needs the Advanced tier.";
            Err(refuse_with(Validation, message))
        }
        _ => Ok(Tier::Advanced),
    }
}

/// Adds the mark and key of the latest version, and removes those of a deleted one.
fn register_version(call: &Call<'_>, parameter: &mut ParameterRecord) {
    let (kept, mut mark) = (parameter.numbers(), [0; 8]);
    call.core.env.random.fill(&mut mark);
    parameter.marks.push(u64::from_be_bytes(mark));
    if parameter.marks.len() > kept.clone().count() {
        parameter.marks.remove(0);
    }
    parameter.keys.retain(|_, numbers| {
        numbers.retain(|number| kept.contains(number));
        !numbers.is_empty()
    });
    if let Some(key) = parameter.latest.key_arn() {
        parameter
            .keys
            .entry(key.to_owned())
            .or_default()
            .push(parameter.latest.number);
    }
}
