//! Calls Secrets Manager as the user who sent a request.

use std::sync::Arc;

use strongroom_aws::json::{Json, Writer};
use strongroom_aws::time::iso8601;
use strongroom_base::id::Region;
use strongroom_core::call::{Call, Source};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::identity::Caller;
use strongroom_core::kms::Kms;
use strongroom_core::operation::Input;
use strongroom_core::request::{self, Run};
use strongroom_core::storage::secrets::{Secret, SecretName};
use strongroom_service_secretsmanager as secretsmanager;
use zeroize::Zeroizing;

use crate::services;

/// An authenticated request.
pub(super) struct Client<'c> {
    pub kms: &'c Kms,
    pub caller: Caller,
    pub region: Region,
    pub source: Source,
    pub request_id: &'c str,
}

impl Client<'_> {
    /// Calls an operation and returns its response. `run` replaces the operation's own code.
    pub(super) async fn call(
        &self,
        operation: &str,
        run: Option<Run>,
        members: Vec<(&'static str, Json<'_>)>,
    ) -> Result<Zeroizing<Vec<u8>>, Failure> {
        let row = services::find(&secretsmanager::SERVICE, operation)
            .ok_or(Cause::Invariant("Secrets Manager lacks an operation"))?;
        let members = members
            .into_iter()
            .map(|(name, value)| (name.into(), value));
        let input = Input::Json(Json::Object(members.collect()));
        let (caller, region, source) = (
            self.caller.clone(),
            self.region.clone(),
            self.source.clone(),
        );
        let call = Call::new(
            self.kms,
            &row.op,
            caller,
            region,
            self.request_id,
            source,
            input,
        );
        Ok(Zeroizing::new(
            request::answer(&call, run.unwrap_or(row.run)).await?,
        ))
    }

    /// Reads a secret without authorization. Use it only to prepare a call, or after one succeeded.
    pub(super) fn peek(&self, name: &str) -> Result<Option<Arc<Secret>>, Failure> {
        let place = (self.caller.account, self.region.clone());
        self.kms.records.secret(&SecretName::at(&place, name))
    }

    /// Writes Vault's metadata of the version that a `response` about the secret `name` names.
    pub(super) fn write_metadata(
        &self,
        name: &str,
        response: &Json<'_>,
        out: &mut Writer,
    ) -> Result<(), Failure> {
        let secret = self.peek(name)?.ok_or(Failure::Conflict)?;
        let version = string(response, "VersionId").and_then(|id| secret.record.version(id));
        let version = version.ok_or(Failure::Conflict)?;
        out.object(|out| {
            out.name("created_time");
            out.string(&iso8601(version.created.into()));
            out.name("custom_metadata");
            out.literal("null");
            out.name("deletion_time");
            out.string("");
            out.name("destroyed");
            out.literal(false);
            out.name("version");
            out.literal(version.number.unwrap_or(0));
        });
        Ok(())
    }

    /// Returns a response in Vault's envelope. `write` writes its `data`.
    pub(super) fn respond(
        &self,
        write: impl FnOnce(&mut Writer) -> Result<(), Failure>,
    ) -> Result<Vec<u8>, Failure> {
        let (mut out, mut result) = (Writer::new(), Ok(()));
        out.object(|out| {
            out.name("request_id");
            out.string(self.request_id);
            out.name("lease_id");
            out.string("");
            out.name("renewable");
            out.literal(false);
            out.name("lease_duration");
            out.literal(0);
            out.name("data");
            result = write(out);
            for name in ["wrap_info", "warnings", "auth"] {
                out.name(name);
                out.literal("null");
            }
        });
        result.map(|()| out.into_bytes())
    }
}

/// Returns a JSON string.
pub(super) fn text(text: &str) -> Json<'_> {
    Json::String(text.into())
}

/// Returns the member `name` of `object`, if it is a string.
pub(super) fn string<'j>(object: &'j Json<'_>, name: &str) -> Option<&'j str> {
    match object.get(name)? {
        Json::String(text) => Some(text),
        _ => None,
    }
}

/// Writes `json` without white space. The parser limits its depth.
pub(super) fn write_json(json: &Json<'_>, out: &mut Writer) {
    match json {
        Json::Null => out.literal("null"),
        Json::Bool(value) => out.literal(value),
        Json::Number(number) => out.literal(number),
        Json::String(text) => out.string(text),
        Json::Array(items) => out.array(|out| items.iter().for_each(|item| write_json(item, out))),
        Json::Object(members) => out.object(|out| {
            for (name, value) in members {
                out.name(name);
                write_json(value, out);
            }
        }),
    }
}
