//! Prints every shape and error as JSON, in the words of botocore's models, which `conformance/python/test_shapes.py` compares
//! them with. What a shape does not have is null.

use std::collections::BTreeMap;
use std::io::Write;

use serde_json::{Map, Value, json};
use strongroom_aws::APIS;
use strongroom_aws::error::{
    CloudHsmException, CloudTrailException, KmsException, Origin, QueryException,
};
use strongroom_aws::s3::{shapes, wire};
use strongroom_aws::shape::{Bounds, Kind, Member, Model, OperationModel, Presence, Sensitivity};

fn main() -> std::io::Result<()> {
    let services = APIS
        .iter()
        .map(|(api, operations)| ((*api).to_owned(), service(operations)));
    let services: Map<_, _> = services.collect();
    let kms = KmsException::ALL.iter();
    let query = QueryException::ALL.iter();
    let cloudtrail = CloudTrailException::ALL.iter();
    let cloudhsm = CloudHsmException::ALL.iter();
    let errors = json!({
        "kms": modelled(kms.map(|error| (error.name(), error.status(), error.origin()))),
        "query": modelled(query.map(|error| (error.name(), error.status(), error.origin()))),
        "cloudhsmv2": cloudhsm.map(|error| (error.name(), error.status())).collect::<BTreeMap<_, _>>(),
        "cloudtrail": modelled(cloudtrail.map(|error| (error.name(), error.status(), error.origin()))),
    });
    let all = json!({ "services": services, "errors": errors, "s3": s3() });
    std::io::stdout().write_all(all.to_string().as_bytes())
}

/// The shapes of S3, and where their members stand.
fn s3() -> Value {
    json!({
        "model": service(shapes::OPERATIONS),
        "headers": wire::HEADERS,
        "parameters": wire::PARAMETERS,
        "answered": wire::RESPONSE_HEADERS,
        "renamed": wire::RENAMED,
        "lists": wire::LISTS,
    })
}

/// The HTTP status of each error that the model names.
fn modelled(errors: impl Iterator<Item = (&'static str, u16, Origin)>) -> Value {
    errors
        .filter(|(.., origin)| *origin == Origin::Modelled)
        .map(|(name, status, _)| (name.to_owned(), json!(status)))
        .collect::<Map<_, _>>()
        .into()
}

fn service(operations: &[OperationModel]) -> Value {
    let mut shapes = Map::new();
    let mut named = Map::new();
    for operation in operations {
        let sides = [operation.input, operation.output].map(|model| {
            reach(model, &mut shapes);
            model.name
        });
        named.insert(operation.name.to_owned(), json!(sides));
    }
    json!({ "operations": named, "shapes": shapes })
}

/// Adds `model` and all that it is made of.
fn reach(model: &Model, shapes: &mut Map<String, Value>) {
    // Within a recursive shape, a model without members stands for it.
    shapes.entry(model.name).or_insert_with(|| shape(model));
    match &model.kind {
        Kind::List(member, _) => reach(member, shapes),
        Kind::Map(key, value) => {
            reach(key, shapes);
            reach(value, shapes);
        }
        Kind::Structure(members) => members
            .iter()
            .for_each(|member| reach(member.model, shapes)),
        Kind::Text(..)
        | Kind::Enumeration(_)
        | Kind::Blob(..)
        | Kind::Integer(_)
        | Kind::Double
        | Kind::Boolean
        | Kind::Timestamp => {}
    }
}

fn shape(model: &Model) -> Value {
    match &model.kind {
        Kind::Text(bounds, pattern, sensitivity) => json!({
            "type": "string",
            "min": min(*bounds),
            "max": max(*bounds),
            "pattern": pattern.map(|pattern| pattern.text),
            "sensitive": is_secret(*sensitivity),
        }),
        Kind::Enumeration(names) => json!({ "type": "string", "enum": names }),
        Kind::Blob(bounds, sensitivity) => json!({
            "type": "blob",
            "min": min(*bounds),
            "max": max(*bounds),
            "sensitive": is_secret(*sensitivity),
        }),
        Kind::Integer(bounds) => {
            json!({ "type": "integer", "min": min(*bounds), "max": max(*bounds) })
        }
        Kind::Double => json!({ "type": "double" }),
        Kind::Boolean => json!({ "type": "boolean" }),
        Kind::Timestamp => json!({ "type": "timestamp" }),
        Kind::List(member, bounds) => json!({
            "type": "list",
            "min": min(*bounds),
            "max": max(*bounds),
            "member": member.name,
        }),
        Kind::Map(key, value) => json!({ "type": "map", "key": key.name, "value": value.name }),
        Kind::Structure(members) => structure(members),
    }
}

fn structure(members: &[Member]) -> Value {
    let required = members.iter();
    let required = required.filter(|member| member.presence == Presence::Required);
    let required: Vec<&str> = required.map(|member| member.name).collect();
    // Their order counts, which a JSON object would not keep.
    let members = members
        .iter()
        .map(|member| [member.name, member.model.name]);
    let members: Vec<[&str; 2]> = members.collect();
    json!({ "type": "structure", "required": required, "members": members })
}

fn min(bounds: Option<Bounds>) -> Option<i64> {
    bounds.map(|bounds| bounds.min)
}

fn max(bounds: Option<Bounds>) -> Option<i64> {
    let max = bounds.map(|bounds| bounds.max);
    max.filter(|max| *max != Bounds::NO_MAX)
}

fn is_secret(sensitivity: Sensitivity) -> Option<bool> {
    (sensitivity == Sensitivity::Secret).then_some(true)
}
