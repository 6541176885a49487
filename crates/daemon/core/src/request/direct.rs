//! Requests that an operation sends exactly as if its caller had sent them. Unlike a [`Nested`]
//! call of a service, they keep the caller's own source address, and no calling service is
//! asserted.

use serde_json::Value;
use strongroom_aws::error::KmsException;
use strongroom_aws::json;
use strongroom_base::id::{KeyId, Region, uuid};

use super::Run;
use super::nested::Nested;
use crate::call::{Call, Precondition};
use crate::failure::{Cause, Failure, refuse_with};

/// A request in AWS JSON.
pub struct Request<'r> {
    /// The signing name of the service.
    pub service: &'static str,
    /// The name of the operation.
    pub operation: &'static str,
    /// The input. Members that are null are omitted.
    pub input: Value,
    /// The Region, unless it is that of the outer call.
    pub region: Option<Region>,
    /// Replaces the operation's handler. Policies and the audit log still see that operation.
    pub handler: Option<Run>,
    /// A check that runs before each commit of the request, and can refuse it: see
    /// [`Call::precondition`].
    pub precondition: Option<&'r Precondition<'r>>,
    /// For `CreateKey`, the ID that the new key must get: see [`Call::reserve_key_id`].
    pub key_id: Option<KeyId>,
}

impl Request<'_> {
    /// Returns an ordinary request.
    pub fn new(service: &'static str, operation: &'static str, input: Value) -> Self {
        Self {
            service,
            operation,
            input,
            region: None,
            handler: None,
            precondition: None,
            key_id: None,
        }
    }

    /// Returns the response, which is null for an operation without one. With `is_rehearsal`, the
    /// request is a dry run and commits nothing.
    pub async fn send(mut self, outer: &Call<'_>, is_rehearsal: bool) -> Result<Value, Failure> {
        if let Value::Object(members) = &mut self.input {
            members.retain(|_, value| !value.is_null());
        }
        let (body, request_id) = (self.input.to_string(), uuid(&*outer.core.env.random));
        let nested = Nested {
            service: self.service,
            operation: self.operation,
            region: self.region,
            source: outer.source.clone(),
            input: json::parse(body.as_bytes()).map_err(|_| Cause::Encoding("a request"))?,
        };
        let (mut inner, run) = nested.prepare(outer, &request_id)?;
        (inner.is_dry_run, inner.precondition) = (is_rehearsal, self.precondition);
        if let Some(id) = self.key_id {
            inner.reserve_key_id(id);
        }
        let response = super::answer(&inner, self.handler.unwrap_or(run)).await?;
        match response.is_empty() {
            true => Ok(Value::Null),
            false => serde_json::from_slice(&response)
                .map_err(|_| Cause::Encoding("the response of a service").into()),
        }
    }
}

/// Fails unless `is_unchanged`, with the error that a [`Precondition`] should return.
pub fn require_unchanged(is_unchanged: bool) -> Result<(), Failure> {
    match is_unchanged {
        true => Ok(()),
        false => Err(refuse_with(
            KmsException::KmsInvalidState,
            "Somebody else has changed it meanwhile.",
        )),
    }
}
