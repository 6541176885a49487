//! Locate. A name is looked up in the store; other filters scan the space's index.

use std::collections::BTreeMap;

use strongroom_aws::kmip::KmipException::{FeatureNotSupported, InvalidField};
use strongroom_aws::kmip::{
    Attribute, Count, LocateRequest, LocateResponse, Scalar, UniqueIdentifierList, Value,
};
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::threads::aside::aside;

use crate::authorization::{note_names, space_target};
use crate::index::{Entry, SpaceIndex, hash, terms};
use crate::records::name_value;
use crate::standard::{STORAGE_ONLINE, name};
use crate::{clients, protection, queries};

pub(crate) const RESULTS_MAX: usize = 10_000;
/// The number of entries after which a scan lets other work run.
const ENTRIES_AT_ONCE: usize = 1024;

/// KMIP 1.4 §4.9. The newest object comes first.
pub(crate) struct Locate;

impl Operation for Locate {
    type Input = LocateRequest;
    type Output = LocateResponse;

    fn targets(_: &LocateRequest) -> Vec<Target<'_>> {
        vec![space_target()]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<LocateResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let (records, space) = (&call.core.records, clients::space(call)?);
        if input
            .attributes
            .0
            .iter()
            .any(|attribute| attribute.name.as_str() == name::DIGEST)
        {
            let message = "Objects cannot be located by their Digest.";
            return Err(refuse_with(FeatureNotSupported, message));
        }
        let (filters, now) = (filters(input), call.core.env.clock.now());
        let first = input.offset_items.map_or(0, |offset| offset.0);
        let page = first
            ..input
                .maximum_items
                .map_or(i32::MAX, |items| first.saturating_add(items.0));
        let (mut ids, mut count) = (Vec::new(), 0);
        let mut visit = |id: &str, entry: &Entry| {
            if filters.iter().all(|filter| filter.matches(id, entry, now)) {
                if page.contains(&count) && ids.len() <= RESULTS_MAX {
                    ids.push(id.into());
                }
                count += 1;
            }
        };
        let name = input.attributes.0.iter().find_map(object_name);
        if let Some(name) = name {
            note_names(call, [name].into_iter());
            if let Some(id) = queries::named(records, &space, name)?
                && let Some(object) = queries::object(records, &space, &id)?
                && object.record.deletion.is_none()
            {
                visit(&id, &Entry::of(&object.record));
            }
        } else {
            let index = records.view::<SpaceIndex>(&space).await?;
            for (position, ((_, id), entry)) in (1..).zip(index.entries.iter().rev()) {
                visit(id, entry);
                if position % ENTRIES_AT_ONCE == 0 {
                    aside().await;
                }
            }
        }
        if ids.len() > RESULTS_MAX {
            let message =
                format!("Over {RESULTS_MAX} objects match. Use Maximum Items and Offset Items.");
            return Err(refuse_with(InvalidField, message));
        }
        Ok(LocateResponse {
            located_items: Some(Count(count)),
            ids: UniqueIdentifierList(ids),
        })
    }
}

fn object_name(attribute: &Attribute) -> Option<&str> {
    name_value(&attribute.value).filter(|_| attribute.name.as_str() == name::NAME)
}

enum Filter<'r> {
    Id(&'r str),
    State(u32),
    /// The object has at least these bits.
    UsageMask(i64),
    /// No object is archived.
    StorageMask(i32),
    /// The hash of a date's name, and its first and last value.
    Dates(u64, i64, i64),
    /// One instance of an attribute has all of these.
    Terms(Vec<u64>),
    /// An object matches a default unless it stores the other value.
    Not(Box<Filter<'r>>),
}

fn filters(input: &LocateRequest) -> Vec<Filter<'_>> {
    let mut filters = Vec::from_iter(
        input
            .storage_status_mask
            .map(|mask| Filter::StorageMask(mask.0)),
    );
    // A date that occurs twice is a range.
    let mut ranges = BTreeMap::new();
    for attribute in &input.attributes.0 {
        filters.push(match (attribute.name.as_str(), &attribute.value) {
            (name::UNIQUE_IDENTIFIER, Value::Scalar(Scalar::Text(id))) => Filter::Id(id),
            (name::STATE, Value::Scalar(Scalar::Enumeration(state))) => Filter::State(*state),
            (name::USAGE_MASK, Value::Scalar(Scalar::Integer(mask))) => {
                Filter::UsageMask(i64::from(*mask))
            }
            (name::STORAGE_STATUS_MASK, Value::Scalar(Scalar::Integer(mask))) => {
                Filter::StorageMask(*mask)
            }
            (name, &Value::Scalar(Scalar::DateTime(date))) => {
                let (first, last) = ranges.entry(hash(name)).or_insert((date, date));
                (*first, *last) = (date.min(*first), date.max(*last));
                continue;
            }
            (name, value) => match protection::opposite_of_default(name, value) {
                Some(other) => Filter::Not(Box::new(Filter::Terms(terms(name, &other)))),
                None => Filter::Terms(terms(name, value)),
            },
        });
    }
    for (name, (first, last)) in ranges {
        filters.push(Filter::Dates(name, first, last));
    }
    filters
}

impl Filter<'_> {
    fn matches(&self, id: &str, entry: &Entry, now: UnixMillis) -> bool {
        match *self {
            Self::Id(wanted) => id == wanted,
            Self::State(wanted) => {
                entry.state.at(now, |name| entry.dates(hash(name)).next()) as u32 == wanted
            }
            Self::UsageMask(mask) => entry.usage_mask & mask == mask,
            Self::StorageMask(mask) => mask == 0 || mask & STORAGE_ONLINE != 0,
            Self::Dates(name, first, last) => {
                entry.dates(name).any(|date| (first..=last).contains(&date))
            }
            Self::Not(ref filter) => !filter.matches(id, entry, now),
            Self::Terms(ref wanted) => entry
                .terms
                .chunk_by(|(_, position), (_, next)| position == next)
                .any(|instance| {
                    wanted
                        .iter()
                        .all(|term| instance.iter().any(|(own, _)| own == term))
                }),
        }
    }
}
