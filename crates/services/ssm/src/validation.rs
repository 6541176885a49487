//! Checks the input of PutParameter. No message contains the value.

use regex_lite::{Regex, RegexBuilder};
use strongroom_aws::error::Refusal;
use strongroom_aws::ssm::PutParameterRequest;
use strongroom_aws::ssm::SsmException::{
    InvalidAllowedPattern, ParameterPatternMismatch, Validation,
};
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::threads::aside::aside;

use crate::queries::VERSION_BYTES_MAX;
use crate::records::{DATA_TYPE, Tier, Version};

/// The time of a match is at most proportional to this and the length of the value.
pub(crate) const PATTERN_BYTES_MAX: usize = 128 * 1024;

/// Refuses input that is invalid for every parameter.
pub(crate) fn check(input: &PutParameterRequest) -> Result<(), Refusal> {
    let value = input.value.0.expose();
    let data_type = input.data_type.as_ref().map_or("", |it| it.as_str());
    let message = if !(1..=Tier::Advanced.characters_max()).contains(&value.chars().count()) {
        "A value must have 1 to 8192 characters."
    } else if value
        .split_once("{{")
        .is_some_and(|(_, rest)| rest.contains("}}"))
    {
        "A value cannot contain {{ followed by }}. Encode it, for example in base64."
    } else if overwrites(input) && has_tags(input) {
        "Tags and Overwrite cannot be used together. Use AddTagsToResource instead."
    } else if has_policies(input) {
        "Parameter policies are not supported. Omit Policies."
    } else if !matches!(data_type, "" | DATA_TYPE) {
        "Only the DataType text is supported."
    } else {
        return Ok(());
    };
    Err(Refusal::new(Validation, message))
}

/// Refuses a version that would later overflow its page of the history.
pub(crate) fn require_storable(version: &Version) -> Result<(), Failure> {
    let encoded = minicbor::to_vec(version).map_err(|_| Cause::Encoding("a parameter"))?;
    if encoded.len() > VERSION_BYTES_MAX {
        let message = format!(
            "The stored value, description and pattern would exceed {VERSION_BYTES_MAX} bytes. \
             Shorten them, or use Secrets Manager."
        );
        return Err(refuse_with(Validation, message));
    }
    Ok(())
}

pub(crate) fn overwrites(input: &PutParameterRequest) -> bool {
    input.overwrite.is_some_and(|flag| flag.0)
}

pub(crate) fn has_tags(input: &PutParameterRequest) -> bool {
    input.tags.as_ref().is_some_and(|tags| !tags.0.is_empty())
}

/// Refuses a value that `pattern` does not match as a whole. An empty pattern allows any.
pub(crate) async fn require_match(pattern: &str, value: &str) -> Result<(), Failure> {
    if pattern.is_empty() {
        return Ok(());
    }
    aside().await;
    // An unbalanced pattern could otherwise close the group.
    compile(pattern)?;
    if !compile(&format!(r"\A(?:{pattern})\z"))?.is_match(value) {
        return Err(refuse_with(
            ParameterPatternMismatch,
            "The value does not match the parameter's AllowedPattern.",
        ));
    }
    Ok(())
}

/// Clients send an empty list to remove a parameter's policies.
fn has_policies(input: &PutParameterRequest) -> bool {
    input.policies.as_ref().is_some_and(|policies| {
        let compact: String = policies.as_str().split_whitespace().collect();
        !matches!(compact.as_str(), "[]" | "[{}]")
    })
}

fn compile(pattern: &str) -> Result<Regex, Failure> {
    RegexBuilder::new(pattern)
        .size_limit(PATTERN_BYTES_MAX)
        .build()
        .map_err(|error| {
            refuse_with(
                InvalidAllowedPattern,
                format!("Correct or simplify the AllowedPattern: {error}. Large repetition counts, lookaround \
                     and backreferences are not supported."),
            )
        })
}
