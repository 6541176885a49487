//! The filters of lists. A parameter must pass all, and passes one by matching any of its values.

use std::collections::BTreeSet;

use strongroom_aws::ssm::SsmException::{
    InvalidFilterKey, InvalidFilterOption, InvalidFilterValue, Validation,
};
use strongroom_aws::ssm::{
    DescribeParametersRequest, GetParametersByPathRequest, ParameterStringFilter, ParameterType,
    ParametersFilter, ParametersFilterKey,
};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};

use crate::index::Names;
use crate::name::{ParameterName, place, relative, trim};
use crate::records::{DATA_TYPE, ParameterRecord, Version};

pub(crate) const FILTERS_MAX: usize = 64;

/// The filters of one request.
#[derive(Default)]
pub(crate) struct Filters<'f> {
    /// Those that the index can answer.
    pub names: Vec<Vec<Names>>,
    /// Parts of names, in lower case.
    fragments: Vec<String>,
    labels: Vec<&'f str>,
    properties: Vec<Filter<'f>>,
}

struct Filter<'f> {
    key: &'f str,
    option: &'f str,
    values: Vec<&'f str>,
}

impl<'f> Filters<'f> {
    pub(crate) fn for_descriptions(
        call: &Call<'_>,
        input: &'f DescribeParametersRequest,
    ) -> Result<Self, Failure> {
        let old = input
            .filters
            .iter()
            .flat_map(|list| &list.0)
            .map(Filter::of_old);
        let new = input
            .parameter_filters
            .iter()
            .flat_map(|list| &list.0)
            .map(Filter::of);
        Self::parse(call, old.chain(new), |key| key != "Label")
    }

    pub(crate) fn for_path(
        call: &Call<'_>,
        input: &'f GetParametersByPathRequest,
    ) -> Result<Self, Failure> {
        let given = input
            .parameter_filters
            .iter()
            .flat_map(|list| &list.0)
            .map(Filter::of);
        let mut filters =
            Self::parse(call, given, |key| matches!(key, "Type" | "KeyId" | "Label"))?;
        let option = match input.recursive.is_some_and(|flag| flag.0) {
            true => "Recursive",
            false => "OneLevel",
        };
        filters.add(
            call,
            Filter {
                key: "Path",
                option,
                values: vec![input.path.as_str()],
            },
        )?;
        Ok(filters)
    }

    pub(crate) fn of_names_only(self) -> Self {
        Self {
            names: self.names,
            ..Self::default()
        }
    }

    pub(crate) fn admit_name(&self, path: &str) -> bool {
        let has_fragment = || {
            let name = format!("/{path}").to_ascii_lowercase();
            self.fragments
                .iter()
                .any(|fragment| name.contains(fragment))
        };
        self.names
            .iter()
            .all(|sets| sets.iter().any(|set| set.contains(path)))
            && (self.fragments.is_empty() || has_fragment())
    }

    /// Returns the newest version with one of the labels, or the latest if none is requested.
    pub(crate) fn select(&self, parameter: &ParameterRecord) -> Option<i64> {
        match self.labels.as_slice() {
            [] => Some(parameter.latest.number),
            labels => labels
                .iter()
                .filter_map(|label| parameter.labels.get(*label).copied())
                .max(),
        }
    }

    pub(crate) fn admit(&self, parameter: &ParameterRecord, version: &Version) -> bool {
        self.properties.iter().all(|filter| {
            property(filter.key, parameter, version).is_some_and(|own| filter.matches(own))
        })
    }

    fn parse(
        call: &Call<'_>,
        given: impl Iterator<Item = Filter<'f>>,
        is_supported: fn(&str) -> bool,
    ) -> Result<Self, Failure> {
        let (mut filters, mut seen) = (Self::default(), BTreeSet::new());
        for filter in given {
            let key = filter.key;
            if !is_supported(key) {
                return Err(refuse_with(
                    InvalidFilterKey,
                    format!("{} cannot filter by {key}.", call.op.name),
                ));
            }
            if !seen.insert(key) {
                return Err(refuse_with(
                    InvalidFilterKey,
                    format!("Only one filter can have the key {key}."),
                ));
            }
            if seen.len() > FILTERS_MAX {
                return Err(refuse_with(
                    Validation,
                    format!("A request can have at most {FILTERS_MAX} filters."),
                ));
            }
            filter.check_values()?;
            filters.add(call, filter)?;
        }
        Ok(filters)
    }

    fn add(&mut self, call: &Call<'_>, filter: Filter<'f>) -> Result<(), Failure> {
        let names = filter
            .values
            .iter()
            .map(|name| relative(trim(name)).to_owned());
        let below = |set: fn(String) -> Names| -> Result<Vec<Names>, Failure> {
            filter
                .values
                .iter()
                .map(|path| prefix(call, path).map(set))
                .collect()
        };
        match (filter.key, filter.option) {
            ("Name", "Equals") => self.names.insert(0, names.map(Names::One).collect()),
            ("Name", "BeginsWith") => self.names.push(names.map(Names::Prefixed).collect()),
            ("Name", "Contains") => {
                self.fragments = filter
                    .values
                    .iter()
                    .map(|part| part.to_ascii_lowercase())
                    .collect()
            }
            ("Path", "OneLevel") => self.names.push(below(Names::Children)?),
            ("Path", "Recursive") => self.names.push(below(Names::Prefixed)?),
            ("Label", "Equals") => self.labels = filter.values,
            (key, "Equals" | "BeginsWith") if !matches!(key, "Path" | "Label") => {
                self.properties.push(filter)
            }
            (key, _) => {
                let valid = match key {
                    "Name" => "Equals, BeginsWith or Contains",
                    "Path" => "OneLevel or Recursive",
                    "Label" => "Equals",
                    _ => "Equals or BeginsWith",
                };
                return Err(refuse_with(
                    InvalidFilterOption,
                    format!("The option of the filter {key} must be {valid}."),
                ));
            }
        }
        Ok(())
    }
}

impl<'f> Filter<'f> {
    fn of(filter: &'f ParameterStringFilter) -> Self {
        let key = filter.key.as_str();
        let default = if key == "Path" { "OneLevel" } else { "Equals" };
        let values = filter.values.iter().flat_map(|values| &values.0);
        Self {
            key,
            option: filter.option.as_ref().map_or(default, |it| it.as_str()),
            values: values.map(|value| value.as_str()).collect(),
        }
    }

    fn of_old(filter: &'f ParametersFilter) -> Self {
        let option = match filter.key {
            ParametersFilterKey::Name => "BeginsWith",
            ParametersFilterKey::Type | ParametersFilterKey::KeyId => "Equals",
        };
        Self {
            key: filter.key.as_str(),
            option,
            values: filter.values.0.iter().map(|value| value.as_str()).collect(),
        }
    }

    fn check_values(&self) -> Result<(), Failure> {
        let any = |is_invalid: fn(&str) -> bool| {
            self.option == "Equals" && self.values.iter().copied().any(is_invalid)
        };
        let expected = match self.key {
            key if self.values.is_empty() && !key.starts_with("tag:") => "a value",
            "Type" if any(|value| ParameterType::named(value).is_none()) => {
                "String, StringList or SecureString"
            }
            "Tier" if any(|value| !matches!(value, "Standard" | "Advanced")) => {
                "Standard or Advanced"
            }
            _ => return Ok(()),
        };
        Err(refuse_with(
            InvalidFilterValue,
            format!("The filter {} needs {expected}.", self.key),
        ))
    }

    /// A tag filter without values matches any.
    fn matches(&self, own: &str) -> bool {
        self.values.is_empty()
            || self.values.iter().any(|value| match self.option {
                "BeginsWith" => own.starts_with(value),
                _ => own == *value,
            })
    }
}

/// Returns the beginning of the names below `path`.
fn prefix(call: &Call<'_>, path: &str) -> Result<String, Failure> {
    let mut prefix = ParameterName::parse_path(&place(call), path)?.path;
    if !prefix.is_empty() && !prefix.ends_with('/') {
        prefix.push('/');
    }
    Ok(prefix)
}

fn property<'p>(
    key: &str,
    parameter: &'p ParameterRecord,
    version: &'p Version,
) -> Option<&'p str> {
    match key {
        "Type" => Some(version.kind.wire().as_str()),
        "KeyId" => version.key_id(),
        "Tier" => Some(version.tier.wire().as_str()),
        "DataType" => Some(DATA_TYPE),
        _ => {
            let key = key.strip_prefix("tag:")?;
            Some(&parameter.tags.iter().find(|tag| tag.key == key)?.value)
        }
    }
}
