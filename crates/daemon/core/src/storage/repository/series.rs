//! Stores metric series: the index of series, and their samples by hour or day.

use strongroom_base::id::{AccountId, Region};
use strongroom_store::{Cursor, Expect, Name, Table};

use super::{Changes, Listed, Repository};
use crate::failure::Failure;
use crate::storage::key::KeyName;
use crate::storage::records::{
    CustomName, DimensionRecord, MetricDimension, MetricKind, Millis, SamplesRecord, SeriesRecord,
    Stored,
};

/// The namespace of the metrics that AWS does not have.
pub const OWN_NAMESPACE: &str = "Strongroom";

/// The period that one record of samples covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Span {
    /// An hour, counted from the epoch, with per-minute samples.
    Hour(i64),
    /// A day, counted from the epoch, with hourly samples.
    Day(i64),
}

impl MetricKind {
    /// Every metric that the server publishes.
    pub const ALL: &[Self] = &[
        Self::Latency,
        Self::Calls,
        Self::DeniedCalls,
        Self::PendingDeletionKeyUse,
        Self::OverdueSecretRotations,
        Self::SecondsUntilAnyKeyMaterialExpiration,
        Self::SuccessfulRequest,
        Self::SecondsUntilKeyMaterialExpiration,
        Self::HsmUnhealthy,
        Self::HsmKeysSessionOccupied,
        Self::HsmKeysTokenOccupied,
        Self::HsmSslCtxsOccupied,
        Self::HsmSessionCount,
        Self::HsmUsersAvailable,
        Self::HsmUsersMax,
        Self::DaysToExpiry,
    ];

    /// Returns the CloudWatch namespace.
    pub fn namespace(self) -> &'static str {
        match self {
            Self::Custom => "",
            Self::Latency
            | Self::Calls
            | Self::DeniedCalls
            | Self::PendingDeletionKeyUse
            | Self::OverdueSecretRotations
            | Self::SecondsUntilAnyKeyMaterialExpiration => OWN_NAMESPACE,
            Self::SuccessfulRequest | Self::SecondsUntilKeyMaterialExpiration => "AWS/KMS",
            Self::HsmUnhealthy
            | Self::HsmKeysSessionOccupied
            | Self::HsmKeysTokenOccupied
            | Self::HsmSslCtxsOccupied
            | Self::HsmSessionCount
            | Self::HsmUsersAvailable
            | Self::HsmUsersMax => "AWS/CloudHSM",
            Self::DaysToExpiry => "AWS/CertificateManager",
        }
    }

    /// Returns the CloudWatch metric name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Custom => "",
            Self::Latency => "Latency",
            Self::Calls => "Calls",
            Self::DeniedCalls => "DeniedCalls",
            Self::PendingDeletionKeyUse => "PendingDeletionKeyUse",
            Self::OverdueSecretRotations => "OverdueSecretRotations",
            Self::SecondsUntilAnyKeyMaterialExpiration => "SecondsUntilKeyMaterialExpiration",
            Self::SuccessfulRequest => "SuccessfulRequest",
            Self::SecondsUntilKeyMaterialExpiration => "SecondsUntilKeyMaterialExpiration",
            Self::HsmUnhealthy => "HsmUnhealthy",
            Self::HsmKeysSessionOccupied => "HsmKeysSessionOccupied",
            Self::HsmKeysTokenOccupied => "HsmKeysTokenOccupied",
            Self::HsmSslCtxsOccupied => "HsmSslCtxsOccupied",
            Self::HsmSessionCount => "HsmSessionCount",
            Self::HsmUsersAvailable => "HsmUsersAvailable",
            Self::HsmUsersMax => "HsmUsersMax",
            Self::DaysToExpiry => "DaysToExpiry",
        }
    }
}

impl MetricDimension {
    const ALL: &[Self] = &[
        Self::CertificateArn,
        Self::ClusterId,
        Self::DestinationKeyArn,
        Self::HsmId,
        Self::KeyArn,
        Self::KeyId,
        Self::Operation,
        Self::Region,
        Self::Service,
        Self::SourceKeyArn,
    ];

    /// Returns the CloudWatch dimension name.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::CertificateArn => "CertificateArn",
            Self::ClusterId => "ClusterId",
            Self::DestinationKeyArn => "DestinationKeyArn",
            Self::HsmId => "HsmId",
            Self::KeyArn => "KeyArn",
            Self::KeyId => "KeyId",
            Self::Operation => "Operation",
            Self::Region => "Region",
            Self::Service => "Service",
            Self::SourceKeyArn => "SourceKeyArn",
        }
    }

    /// The dimension with this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|one| one.name() == name)
    }
}

/// One metric with one set of dimension values, in an account and Region.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Series {
    /// The account that may see it.
    pub account: AccountId,
    pub region: Region,
    pub metric: MetricKind,
    /// The dimensions, sorted and without duplicates.
    pub dimensions: Vec<DimensionRecord>,
    /// The name, if the metric is [`MetricKind::Custom`].
    pub custom: Option<CustomName>,
}

impl Series {
    /// Returns the id of the series within its account and Region: the metric, followed by the
    /// length-prefixed dimensions.
    pub fn id(&self) -> Vec<u8> {
        // The id of a metric in an AWS namespace omits the namespace, because samples are already
        // stored under such ids.
        let (mut id, names) = match self.metric.namespace().starts_with("AWS/") {
            true => (self.name().as_bytes().to_vec(), Vec::new()),
            false => (Vec::new(), vec![(self.namespace(), self.name())]),
        };
        for (name, value) in names.into_iter().chain(self.dimensions()) {
            for part in [name, value] {
                id.extend(part.len().to_be_bytes());
                id.extend(part.as_bytes());
            }
        }
        id
    }

    pub fn namespace(&self) -> &str {
        (self.custom.as_ref()).map_or(self.metric.namespace(), |custom| &custom.namespace)
    }

    /// Returns the metric name.
    pub fn name(&self) -> &str {
        (self.custom.as_ref()).map_or(self.metric.name(), |custom| &custom.name)
    }

    /// Returns the names and values of the dimensions.
    pub fn dimensions(&self) -> impl Iterator<Item = (&str, &str)> {
        let own = self.dimensions.iter();
        let custom = self.custom.iter().flat_map(|custom| &custom.dimensions);
        own.map(|it| (it.name.name(), it.value.as_str()))
            .chain(custom.map(|(name, value)| (name.as_str(), value.as_str())))
    }

    /// Returns the series that `record` describes.
    pub fn of(record: &SeriesRecord) -> Self {
        Self {
            account: record.account,
            region: record.region.clone(),
            metric: record.metric,
            dimensions: record.dimensions.clone(),
            custom: record.custom.clone(),
        }
    }

    /// Returns the record of this series without any samples.
    pub fn unmeasured(&self) -> SeriesRecord {
        SeriesRecord {
            account: self.account,
            region: self.region.clone(),
            metric: self.metric,
            dimensions: self.dimensions.clone(),
            last: Millis(i64::MIN),
            days_by_minute: Vec::new(),
            days_by_hour: Vec::new(),
            custom: self.custom.clone(),
        }
    }

    /// Returns the series of `metric` with these `dimensions` in the account and Region of `key`.
    pub fn new(key: &KeyName, metric: MetricKind, dimensions: Vec<DimensionRecord>) -> Self {
        Self::in_region(key.account, &key.region, metric, dimensions)
    }

    /// Returns the series of a metric that the server publishes.
    pub fn in_region(
        account: AccountId,
        region: &Region,
        metric: MetricKind,
        dimensions: Vec<DimensionRecord>,
    ) -> Self {
        Self {
            account,
            region: region.clone(),
            metric,
            dimensions,
            custom: None,
        }
    }
}

impl Repository {
    /// Returns the index record of a series, if it has one.
    pub fn series(&self, series: &Series) -> Result<Option<Stored<SeriesRecord>>, Failure> {
        self.read(&series_store_name(series))
    }

    /// Returns the samples of a series in `span`, if there are any.
    pub fn samples(
        &self,
        series: &Series,
        span: Span,
    ) -> Result<Option<Stored<SamplesRecord>>, Failure> {
        self.read(&samples_store_name(series, span))
    }

    /// Returns the position of a series in [`Repository::list_series`], which is the same on every
    /// node.
    pub(crate) fn place_of_series(&self, series: &Series) -> Result<Vec<u8>, Failure> {
        Ok(self.store.store_key(&series_store_name(series))?)
    }

    /// Lists the series of an account in a Region.
    pub fn list_series(
        &self,
        account: &AccountId,
        region: &Region,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<SeriesRecord>, Failure> {
        let leading = [account.as_str().as_bytes(), region.as_str().as_bytes()];
        self.list(Table::Series, &leading, after, limit)
    }

    /// Lists the readable series of all accounts and Regions, with their versions.
    pub(crate) fn list_all_series(
        &self,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Stored<SeriesRecord>>, Failure> {
        Ok(self
            .list_readable(Table::Series, &[], after, limit)?
            .with_versions())
    }
}

impl Changes {
    /// Writes the index record of a series.
    pub(crate) fn put_series(self, series: &Series, expect: Expect, record: &SeriesRecord) -> Self {
        self.put(series_store_name(series), expect, record)
    }

    /// Deletes the index record of a series.
    pub(crate) fn delete_series(self, series: &Series, version: u64) -> Self {
        self.delete(series_store_name(series), version)
    }

    /// Writes the samples of a series in `span`.
    pub(crate) fn put_samples(
        self,
        series: &Series,
        span: Span,
        expect: Expect,
        record: &SamplesRecord,
    ) -> Self {
        self.put(samples_store_name(series, span), expect, record)
    }

    /// Deletes the samples of a series in `span`.
    pub(crate) fn delete_samples(self, series: &Series, span: Span, version: u64) -> Self {
        self.delete(samples_store_name(series, span), version)
    }
}

fn series_store_name(series: &Series) -> Name {
    let (account, region) = (series.account.as_str(), series.region.as_str());
    let components = [account.as_bytes(), region.as_bytes(), &series.id()];
    Name::new(Table::Series, &components)
}

fn samples_store_name(series: &Series, span: Span) -> Name {
    let (account, region) = (series.account.as_str(), series.region.as_str());
    let span = match span {
        Span::Hour(hour) => format!("hour {hour}"),
        Span::Day(day) => format!("day {day}"),
    };
    let components = [
        account.as_bytes(),
        region.as_bytes(),
        &series.id(),
        span.as_bytes(),
    ];
    Name::new(Table::Samples, &components)
}
