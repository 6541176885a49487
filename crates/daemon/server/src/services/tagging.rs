//! The Resource Groups Tagging API: tags the caller's keys, secrets and parameters, and finds them by their tags.

use strongroom_aws::error::SecretsException;
use strongroom_aws::kms::CONTENT_TYPE;
use strongroom_aws::shape::NotShape;
use strongroom_aws::tagging::{self as wire, PaginationToken};
use strongroom_aws::text::tagging as text;
use strongroom_core::access::needs::Needs;
use strongroom_core::call::Call;
use strongroom_core::catalog::Definition;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::operation::{ErrorForm, JsonForm, Place, Service};
use strongroom_core::request::each_protocol;
use strongroom_core::{page_tokens, table};

mod changes;
mod index;
mod names;
mod resources;

/// The operations of the tagging API.
pub(super) static DEFINITION: Definition = Definition {
    needs: Needs {
        actions: &["tag:TagResources", "tag:UntagResources"],
        kms_actions: Some(&["kms:TagResource", "kms:UntagResource"]),
        ..Needs::NONE
    },
    ..Definition::new(&SERVICE, &[OPERATIONS])
};

/// The description of the service.
pub(super) static SERVICE: Service = Service {
    name: "tagging",
    title: "Resource Groups Tagging",
    action_prefix: "tag",
    json: Some(JsonForm {
        target_prefix: wire::TARGET_PREFIX,
        content_type: CONTENT_TYPE,
    }),
    query: None,
    cbor: Some(wire::TARGET_PREFIX),
    refuse_input: NotShape::json,
    errors: ErrorForm::PlainWith("InternalServiceException"),
    place: Place::Regions,
    changes_rights: false,
    serves_user_sessions: true,
    shapes: wire::OPERATIONS,
    differences: DIFFERENCES,
    limits: &[],
};

table! {
    "GetResources" each_protocol::<resources::GetResources>, Account ["tag:GetResources"], Read;
    "GetTagKeys" each_protocol::<names::GetTagKeys>, Account ["tag:GetTagKeys"], Read;
    "GetTagValues" each_protocol::<names::GetTagValues>, Account ["tag:GetTagValues"], Read;
    "TagResources" each_protocol::<changes::TagResources>, Account ["tag:TagResources"], Mutation, Noted => [];
    "UntagResources" each_protocol::<changes::UntagResources>, Account ["tag:UntagResources"], Mutation, Noted => [];
}

/// The known differences from AWS, by operation.
const DIFFERENCES: &[(&str, &str)] = &[
    (
        "GetResources",
        "Finds only KMS keys, secrets and parameters, and only while they have a tag. Other resource types are refused. There are no tag policies, so every resource is compliant.",
    ),
    (
        "GetTagKeys",
        "Covers only KMS keys, secrets and parameters.",
    ),
    (
        "GetTagValues",
        "Covers only KMS keys, secrets and parameters.",
    ),
    (
        "TagResources",
        "Covers only KMS keys, secrets and parameters; other resources are listed as failed.",
    ),
    (
        "UntagResources",
        "Covers only KMS keys, secrets and parameters; other resources are listed as failed.",
    ),
];

/// Identifies a list for its pagination tokens.
struct List(String);

impl List {
    fn of(call: &Call<'_>, parameters: &impl std::fmt::Debug) -> Self {
        let (account, region, operation) = (call.caller.account, &call.region, call.op.name);
        Self(format!("{account} {region} {operation} {parameters:?}"))
    }

    /// Returns the position in `token`. An empty token selects the first page.
    fn position(&self, token: Option<&PaginationToken>) -> Result<Option<String>, Failure> {
        let token = token
            .map(PaginationToken::as_str)
            .filter(|token| !token.is_empty());
        let position = token.map(|token| page_tokens::position(&self.0, token));
        position
            .map(|found| found.ok_or_else(|| invalid(text::INVALID_TOKEN)))
            .transpose()
    }

    /// Returns the token for the page after `position`. Without a position, as on the last page,
    /// the token is empty.
    fn token(&self, position: Option<&str>) -> Option<PaginationToken> {
        let token = position.map(|position| page_tokens::issue(&self.0, position));
        Some(token.unwrap_or_default().into())
    }
}

fn invalid(text: &str) -> Failure {
    refuse_with(SecretsException::InvalidParameter, text)
}

#[cfg(test)]
mod tests;
