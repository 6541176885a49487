//! Calls that one service makes to another on behalf of its caller. Each is authorized and audited
//! separately.

use std::net::Ipv4Addr;

use strongroom_aws::json::Json;
use strongroom_aws::shape::{self, Shape};
use strongroom_base::Secret;
use strongroom_base::id::{Region, uuid};

use super::Run;
use crate::call::{Call, Source, Via};
use crate::failure::{Cause, Failure};
use crate::operation::Input;

/// A request in AWS JSON.
pub struct Nested<'n> {
    /// The signing name of the service.
    pub service: &'static str,
    /// The name of the operation.
    pub operation: &'n str,
    /// The Region, unless it is that of the outer call.
    pub region: Option<Region>,
    /// The origin that policies and the audit record see.
    pub source: Source,
    /// The input.
    pub input: Json<'n>,
}

impl<'n> Nested<'n> {
    /// Returns a request to KMS with the kms:ViaService of the service `principal`.
    pub fn kms(principal: &str, operation: &'n str, input: Json<'n>) -> Self {
        Self {
            service: "kms",
            operation,
            region: None,
            source: source(principal),
            input,
        }
    }

    /// Runs the request for the caller of `outer`. Errors: those of the operation.
    pub async fn send<Response: Shape>(self, outer: &Call<'_>) -> Result<Response, Failure> {
        let request_id = uuid(&*outer.core.env.random);
        let (inner, run) = self.prepare(outer, &request_id)?;
        answer(outer, &inner, run).await
    }

    /// Returns the call and its handler, without running it.
    pub fn prepare(
        self,
        outer: &Call<'n>,
        request_id: &'n str,
    ) -> Result<(Call<'n>, Run), Failure> {
        let core = outer.core;
        let row = core
            .catalog
            .definition(self.service)
            .and_then(|definition| core.catalog.find(definition.service, self.operation))
            .ok_or(Cause::Invariant("a service lacks an operation"))?;
        let region = self.region.unwrap_or_else(|| outer.region.clone());
        let (caller, input) = (outer.caller.clone(), Input::Json(self.input));
        let inner = Call::new(
            core,
            &row.op,
            caller,
            region,
            request_id,
            self.source,
            input,
        );
        Ok((inner, row.run))
    }
}

/// Runs the prepared call `inner`. If it is denied, the reason is noted as the reason for the
/// denial of `outer` too.
pub async fn answer<Response: Shape>(
    outer: &Call<'_>,
    inner: &Call<'_>,
    run: Run,
) -> Result<Response, Failure> {
    let result = super::answer(inner, run).await;
    outer.adopt_denial(inner);
    let body = Secret::new(result?);
    shape::decode(body.expose()).map_err(|_| Cause::Encoding("the response of a service").into())
}

/// Returns the source of the calls that the service `principal` makes inside the server.
pub fn source(principal: &str) -> Source {
    Source {
        address: Ipv4Addr::LOCALHOST.into(),
        user_agent: principal.to_owned(),
        is_secure: true,
        tls: None,
        via: Some(Via {
            principal: principal.to_owned(),
            source_arn: None,
            source_account: None,
        }),
        condition_keys: Vec::new(),
    }
}
