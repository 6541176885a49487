//! Puts the questions of both operations to the evaluator, and maps its errors to those of the API.

use std::collections::BTreeSet;
use std::net::IpAddr;

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::strongroom::{ContextEntry, ContextEntryList, Text, TextList};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::{Bound, bound};
use strongroom_policy::folded;

use super::permissions;
use crate::explain::{
    ExplainQuestion, Explainer, Explanation, PAIR_PREFIXES, Resource, Unexplained,
};

/// A question without its principal and action.
pub(super) struct Question<'c> {
    call: &'c Call<'c>,
    asked: ExplainQuestion,
    explainer: Explainer,
}

impl<'c> Question<'c> {
    pub(super) fn new(
        call: &'c Call<'c>,
        resource: &str,
        context: Option<&ContextEntryList>,
    ) -> Self {
        let pairs = entries(context).flat_map(|entry| {
            let values = entry.values.0.iter();
            values.map(|value| (entry.key.as_str().to_owned(), value.as_str().to_owned()))
        });
        let asked = ExplainQuestion {
            principal: String::new(),
            action: String::new(),
            resource: Some(resource.to_owned()),
            region: call.region.as_str().to_owned(),
            context: pairs.collect(),
        };
        Self {
            call,
            asked,
            explainer: Explainer::default(),
        }
    }

    /// Evaluates `action` for `principal`. Returns `None` if the principal does not exist.
    pub(super) fn ask(
        &mut self,
        principal: &str,
        action: &str,
    ) -> Result<Option<(Explanation, Resource)>, Failure> {
        principal.clone_into(&mut self.asked.principal);
        action.clone_into(&mut self.asked.action);
        match self.explainer.explain(self.call.core, &self.asked) {
            Ok((explanation, resource)) => {
                let reference = self.asked.resource.as_deref().unwrap_or_default();
                permissions::require_on_resource(self.call, reference, &resource)?;
                Ok(Some((explanation, resource)))
            }
            Err(Unexplained::Question(_)) if self.is_absent(principal)? => Ok(None),
            Err(Unexplained::Question(text)) => Err(refuse_with(KmsException::Validation, text)),
            Err(Unexplained::Refused(refusal)) => Err(refusal.into()),
            Err(Unexplained::Failed(failure)) => Err(failure),
        }
    }

    fn is_absent(&self, principal: &str) -> Result<bool, Failure> {
        let partition = self.call.region.partition();
        let is_unknown = |kind| {
            let found = bound(self.call.core, kind, principal, partition);
            found.map(|found| matches!(found, Bound::Absent))
        };
        Ok(is_unknown("AWS")? && is_unknown("Service")?)
    }
}

/// Rejects condition keys that no request could have.
pub(super) fn check_context(context: Option<&ContextEntryList>) -> Result<(), Refusal> {
    let mut seen = BTreeSet::new();
    for entry in entries(context) {
        let (key, folded) = (entry.key.as_str(), folded(entry.key.as_str()));
        let is_pair = PAIR_PREFIXES.iter().any(|it| folded.starts_with(it));
        let mut values = entry.values.0.iter();
        let problem = if !key.contains(':') {
            "is not a condition key such as aws:SourceIp"
        } else if is_pair && entry.values.0.len() > 1 {
            "can have only one value"
        } else if folded == "aws:sourceip"
            && values.any(|it| it.as_str().parse::<IpAddr>().is_err())
        {
            "must be an IP address"
        // The keys of a map may differ only in case.
        } else if !seen.insert(if is_pair { key.to_owned() } else { folded }) {
            "is listed twice; list all of its values in one entry"
        } else {
            continue;
        };
        let text = format!("The context key '{key}' {problem}.");
        return Err(Refusal::new(KmsException::Validation, text));
    }
    Ok(())
}

pub(super) fn text_list(texts: impl IntoIterator<Item = impl Into<Text>>) -> TextList {
    TextList(texts.into_iter().map(Into::into).collect())
}

fn entries(context: Option<&ContextEntryList>) -> impl Iterator<Item = &ContextEntry> {
    context.into_iter().flat_map(|list| &list.0)
}
