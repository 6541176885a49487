//! The KMS calls behind a request. They are authorized and audited like those of any service, but
//! spend no request quota: anonymous clients must not throttle the account's other keys.

use strongroom_audit::Value;
use strongroom_aws::json::Json;
use strongroom_core::call::{Call, Source};
use strongroom_core::catalog::Row;
use strongroom_core::failure::{Cause, Failure, log_failure};
use strongroom_core::identity::Caller;
use strongroom_core::operation::Input;
use strongroom_core::request::record;
use strongroom_core::storage::key::Key;
use strongroom_core::unsealed::Core;

use crate::route::Route;
use crate::{PRINCIPAL, refusals};

/// A request that is being answered.
pub(crate) struct Request<'r> {
    pub(crate) core: &'r Core,
    pub(crate) route: &'r Route,
    pub(crate) source: Source,
    pub(crate) id: &'r str,
}

impl<'r> Request<'r> {
    /// Returns the KMS operation with this name.
    pub(crate) fn operation(&self, name: &str) -> Result<&'static Row, Failure> {
        let row = self
            .core
            .catalog
            .find(&strongroom_service_kms::SERVICE, name);
        Ok(row.ok_or(Cause::Invariant("the catalog lacks an operation of KMS"))?)
    }

    /// Starts a call on `key`, with these further members in its input.
    pub(crate) fn call(
        &self,
        row: &'static Row,
        key: &Key,
        members: [(&'static str, String); 2],
    ) -> Call<'r> {
        let members = members.into_iter().chain([("KeyId", key.arn.clone())]);
        let members = members.map(|(name, value)| (name.into(), Json::String(value.into())));
        let input = Input::Json(Json::Object(members.collect()));
        let caller = Caller::service(PRINCIPAL, self.route.account);
        let (region, source) = (self.route.region.clone(), self.source.clone());
        let call = Call::new(self.core, &row.op, caller, region, self.id, source, input);
        let name = self.route.name.as_str();
        call.note_parameters(Value::texts([("keyId", key.arn.as_str()), ("disk", name)]));
        call.note_key(key);
        call
    }
}

/// Writes the audit record of every success, and of refusals within their limits.
pub(crate) async fn audited(
    call: &Call<'_>,
    key: &Key,
    result: Result<Vec<u8>, Failure>,
) -> Result<Vec<u8>, Failure> {
    let refusal = match result {
        Err(Failure::Refused(refusal)) => refusal,
        other => return record(call, other).await,
    };
    if refusals::count(call.core, &key.name, call.source.address) {
        // The client gets the refusal in any case: another status would show that the key exists.
        if let Err(failure) = record(call, Err(refusal.clone().into())).await {
            log_failure(&failure, call.request_id, call.op.name);
        }
    }
    Err(refusal.into())
}
