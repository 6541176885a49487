//! The rules for attributes that clients set (KMIP 1.4 §3).

use strongroom_aws::kmip::KmipException::{
    FeatureNotSupported, IllegalOperation, InvalidField, ItemNotFound, PermissionDenied,
};
use strongroom_aws::kmip::{Attribute, Count, Scalar, Value};
use strongroom_core::failure::{Cause, Failure, refuse_with};

use crate::protection;
use crate::records::{ObjectRecord, State, VACANCY, name_value};
use crate::standard::name;

pub(crate) const ATTRIBUTES_MAX: usize = 64;
pub(crate) const ATTRIBUTE_BYTES_MAX: usize = 16 << 10;
pub(crate) const NAMES_MAX: usize = 8;
pub(crate) const NAME_BYTES_MAX: usize = 512;

/// When a client may set an attribute. Unless it is `Multiple`, an object has one instance.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rule {
    AtCreation,
    /// Up to and including this state.
    Until(State),
    /// After creation only to this value, so that a client cannot lift a restriction.
    OnlyTo(bool),
    Always,
    Multiple,
}

/// Returns the rule for an attribute, and checks the type of its value.
fn rule(name: &str, value: &Value) -> Result<Rule, Failure> {
    let is_date = matches!(value, Value::Scalar(Scalar::DateTime(_)));
    let is_flag = matches!(value, Value::Scalar(Scalar::Boolean(_)));
    let is_text = matches!(value, Value::Scalar(Scalar::Text(_)));
    let (rule, is_valid) = match name {
        name::ALGORITHM | name::CERTIFICATE_TYPE | name::OBJECT_TYPE => (
            Rule::AtCreation,
            matches!(value, Value::Scalar(Scalar::Enumeration(_))),
        ),
        name::CERTIFICATE_LENGTH | name::LENGTH | name::USAGE_MASK => (
            Rule::AtCreation,
            matches!(value, Value::Scalar(Scalar::Integer(_))),
        ),
        name::ORIGINAL_CREATION_DATE => (Rule::AtCreation, is_date),
        name::ACTIVATION_DATE => (Rule::Until(State::PreActive), is_date),
        name::DEACTIVATION_DATE | name::PROCESS_START_DATE | name::PROTECT_STOP_DATE => {
            (Rule::Until(State::Active), is_date)
        }
        name::EXTRACTABLE => (Rule::OnlyTo(false), is_flag),
        name::SENSITIVE => (Rule::OnlyTo(true), is_flag),
        "Comment" | "Contact Information" | "Description" | "Operation Policy Name" => {
            (Rule::Always, is_text)
        }
        "Object Group" => (Rule::Multiple, is_text),
        name::NAME => (Rule::Multiple, name_value(value).is_some()),
        "Alternative Name" | "Application Specific Information" | name::LINK | name::PARAMETERS => {
            (Rule::Multiple, matches!(value, Value::Structure(_)))
        }
        custom if custom.starts_with("x-") => (Rule::Multiple, true),
        name::ALWAYS_SENSITIVE
        | name::COMPROMISE_DATE
        | name::COMPROMISE_OCCURRENCE_DATE
        | name::DIGEST
        | name::INITIAL_DATE
        | name::LAST_CHANGE_DATE
        | name::NEVER_EXTRACTABLE
        | name::REVOCATION_REASON
        | name::STATE
        | name::UNIQUE_IDENTIFIER => {
            let message = format!("Only the server sets the attribute {name:?}.");
            return Err(refuse_with(PermissionDenied, message));
        }
        _ => {
            let message =
                format!("The attribute {name:?} is not supported. Custom ones begin with x-.");
            return Err(refuse_with(FeatureNotSupported, message));
        }
    };
    if !is_valid {
        let message = format!("The value of the attribute {name:?} has the wrong type.");
        return Err(refuse_with(InvalidField, message));
    }
    Ok(rule)
}

/// Returns whether an object can have several instances of this attribute.
pub(crate) fn is_multiple(attribute: &Attribute) -> bool {
    matches!(
        rule(attribute.name.as_str(), &attribute.value),
        Ok(Rule::Multiple)
    )
}

/// Adds an attribute to a new object. Clients repeat values of the key block, which must agree.
pub(crate) fn initialize(
    object: &mut ObjectRecord,
    name: &str,
    value: Value,
) -> Result<(), Failure> {
    let is_single = rule(name, &value)? != Rule::Multiple;
    if object.values(name).any(|own| *own == value) {
        return Ok(());
    }
    if is_single && object.values(name).next().is_some() {
        let message = format!("The request has two different values for {name:?}.");
        return Err(refuse_with(InvalidField, message));
    }
    object.attributes.push((name.to_owned(), value));
    Ok(())
}

/// Adds an instance of an attribute, and returns its index.
pub(crate) fn add(object: &mut ObjectRecord, attribute: &Attribute) -> Result<usize, Failure> {
    let name = attribute.name.as_str();
    let index = object
        .instances(name)
        .zip(0..)
        .take_while(|((index, _), position)| index == position)
        .count();
    if require_changeable(object, attribute)? != Rule::Multiple && index > 0 {
        let message = format!("The object already has {name:?}. Use Modify Attribute.");
        return Err(refuse_with(IllegalOperation, message));
    }
    put(object, attribute, index)
}

/// Replaces an instance of an attribute, and returns its index. Synology names its objects in this
/// way, so the first instance need not exist.
pub(crate) fn modify(object: &mut ObjectRecord, attribute: &Attribute) -> Result<usize, Failure> {
    require_changeable(object, attribute)?;
    let name = attribute.name.as_str();
    let index = index_of(attribute.index);
    if index > 0 && !object.instances(name).any(|(own, _)| own == index) {
        return Err(refuse_with(InvalidField, missing(name, index)));
    }
    put(object, attribute, index)
}

/// Deletes an instance of an attribute that restricts nothing, and returns its value.
pub(crate) fn delete(
    object: &mut ObjectRecord,
    name: &str,
    index: Option<Count>,
) -> Result<Value, Failure> {
    let index = index_of(index);
    let refusal = || {
        let message = format!("The attribute {name:?} cannot be deleted.");
        refuse_with(PermissionDenied, message)
    };
    if matches!(name, name::DIGEST | name::STATE | name::UNIQUE_IDENTIFIER)
        || protection::has_default(name)
    {
        return Err(refusal());
    }
    let place = object
        .place_mut(name, index)
        .filter(|(own, _)| own == name)
        .ok_or_else(|| refuse_with(ItemNotFound, missing(name, index)))?;
    if !matches!(rule(name, &place.1)?, Rule::Always | Rule::Multiple) {
        return Err(refusal());
    }
    let vacancy = (VACANCY.to_owned(), Scalar::Text(name.to_owned()).into());
    let (_, value) = std::mem::replace(place, vacancy);
    if object.values(name).next().is_none() {
        object.remove(name);
    }
    Ok(value)
}

fn put(object: &mut ObjectRecord, attribute: &Attribute, index: usize) -> Result<usize, Failure> {
    let name = attribute.name.as_str();
    let entry = (name.to_owned(), attribute.value.clone());
    match object.place_mut(name, index) {
        Some(place) => *place = entry,
        None => object.attributes.push(entry),
    }
    check_limits(object)?;
    Ok(index)
}

fn index_of(index: Option<Count>) -> usize {
    index.map_or(0, |index| index.0.unsigned_abs() as usize)
}

fn missing(name: &str, index: usize) -> String {
    format!("The object has no attribute {name:?} with the index {index}.")
}

fn require_changeable(object: &ObjectRecord, attribute: &Attribute) -> Result<Rule, Failure> {
    let name = attribute.name.as_str();
    let obstacle = match rule(name, &attribute.value)? {
        Rule::AtCreation => "after creation".to_owned(),
        Rule::Until(last) if object.state > last => {
            format!("in the state {}", object.state.as_str())
        }
        Rule::OnlyTo(flag) if attribute.value != Value::Scalar(Scalar::Boolean(flag)) => {
            format!("to {}", !flag)
        }
        rule => return Ok(rule),
    };
    let message = format!("The attribute {name:?} cannot be changed {obstacle}.");
    Err(refuse_with(PermissionDenied, message))
}

/// Checks an object after a client has set attributes. The server's own never make a call fail.
pub(crate) fn check_limits(object: &ObjectRecord) -> Result<(), Failure> {
    let encoded = minicbor::to_vec(&object.attributes)
        .map_err(|_| Cause::Encoding("the attributes of a KMIP object"))?;
    if object.attributes.len() > ATTRIBUTES_MAX || encoded.len() > ATTRIBUTE_BYTES_MAX {
        let message = format!(
            "An object can have {ATTRIBUTES_MAX} attributes of {ATTRIBUTE_BYTES_MAX} bytes in all."
        );
        return Err(refuse_with(InvalidField, message));
    }
    check_names(object)
}

pub(crate) fn check_names(object: &ObjectRecord) -> Result<(), Failure> {
    let mut names: Vec<&str> = object.names().collect();
    names.sort_unstable();
    let message = if names.len() > NAMES_MAX || !names.is_sorted_by(|name, next| name < next) {
        format!("An object can have {NAMES_MAX} names, which must differ.")
    } else if names
        .iter()
        .any(|name| !(1..=NAME_BYTES_MAX).contains(&name.len()))
    {
        format!("A name must have 1 to {NAME_BYTES_MAX} bytes.")
    } else {
        return Ok(());
    };
    Err(refuse_with(InvalidField, message))
}

/// Narrows a number of a request to the size of an Enumeration.
pub(crate) fn enumeration(number: i64) -> Result<u32, Failure> {
    u32::try_from(number).map_err(|_| refuse_with(InvalidField, "An enumeration exceeds 32 bits."))
}
