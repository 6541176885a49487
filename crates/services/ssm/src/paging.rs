//! Page tokens, each of which continues only its own list.

use std::fmt::Debug;
use std::str::FromStr;

use strongroom_aws::ssm::NextToken;
use strongroom_aws::ssm::SsmException::InvalidNextToken;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::page_tokens;

/// Identifies a list.
pub(crate) struct List(String);

impl List {
    pub(crate) fn of(call: &Call<'_>, selection: &impl Debug) -> Self {
        let (account, region, operation) = (call.caller.account, &call.region, call.op.name);
        Self(format!("{account} {region} {operation} {selection:?}"))
    }

    /// Returns the last item of the previous page. Some clients begin with an empty token.
    pub(crate) fn position<T: FromStr + Default>(
        &self,
        token: Option<&NextToken>,
    ) -> Result<T, Failure> {
        let Some(token) = token.filter(|token| !token.as_str().trim().is_empty()) else {
            return Ok(T::default());
        };
        let position = page_tokens::position(&self.0, token.as_str());
        position.and_then(|text| text.parse().ok()).ok_or_else(|| {
            refuse_with(
                InvalidNextToken,
                "NextToken must come from the previous page of the same request.",
            )
        })
    }

    pub(crate) fn token(&self, position: &str) -> NextToken {
        page_tokens::issue(&self.0, position).into()
    }
}
