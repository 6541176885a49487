//! Series of metrics in the store: what they measured in which hour or day, and which series there are.

use strongroom_base::id::{AccountId, Region};
use strongroom_store::{Cursor, Expect, Name, Table};

use super::{Changes, Listed, Repository};
use crate::failure::Failure;
use crate::storage::key::KeyName;
use crate::storage::records::{
    DimensionRecord, MetricDimension, MetricKind, Millis, SamplesRecord, SeriesRecord, Stored,
};

/// The time of one record of samples.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Span {
    /// An hour since the epoch, by the minute.
    Hour(i64),
    /// A day since the epoch, by the hour.
    Day(i64),
}

impl MetricKind {
    /// Every metric.
    pub(crate) const ALL: [Self; 9] = [
        Self::SuccessfulRequest,
        Self::SecondsUntilKeyMaterialExpiration,
        Self::HsmUnhealthy,
        Self::HsmKeysSessionOccupied,
        Self::HsmKeysTokenOccupied,
        Self::HsmSslCtxsOccupied,
        Self::HsmSessionCount,
        Self::HsmUsersAvailable,
        Self::HsmUsersMax,
    ];

    /// The namespace, as CloudWatch has it.
    pub(crate) fn namespace(self) -> &'static str {
        match self {
            Self::SuccessfulRequest | Self::SecondsUntilKeyMaterialExpiration => "AWS/KMS",
            Self::HsmUnhealthy
            | Self::HsmKeysSessionOccupied
            | Self::HsmKeysTokenOccupied
            | Self::HsmSslCtxsOccupied
            | Self::HsmSessionCount
            | Self::HsmUsersAvailable
            | Self::HsmUsersMax => "AWS/CloudHSM",
        }
    }

    /// The name, as CloudWatch has it.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::SuccessfulRequest => "SuccessfulRequest",
            Self::SecondsUntilKeyMaterialExpiration => "SecondsUntilKeyMaterialExpiration",
            Self::HsmUnhealthy => "HsmUnhealthy",
            Self::HsmKeysSessionOccupied => "HsmKeysSessionOccupied",
            Self::HsmKeysTokenOccupied => "HsmKeysTokenOccupied",
            Self::HsmSslCtxsOccupied => "HsmSslCtxsOccupied",
            Self::HsmSessionCount => "HsmSessionCount",
            Self::HsmUsersAvailable => "HsmUsersAvailable",
            Self::HsmUsersMax => "HsmUsersMax",
        }
    }
}

impl MetricDimension {
    const ALL: [Self; 8] = [
        Self::ClusterId,
        Self::DestinationKeyArn,
        Self::HsmId,
        Self::KeyArn,
        Self::KeyId,
        Self::Operation,
        Self::Region,
        Self::SourceKeyArn,
    ];

    /// The name, as CloudWatch has it.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::ClusterId => "ClusterId",
            Self::DestinationKeyArn => "DestinationKeyArn",
            Self::HsmId => "HsmId",
            Self::KeyArn => "KeyArn",
            Self::KeyId => "KeyId",
            Self::Operation => "Operation",
            Self::Region => "Region",
            Self::SourceKeyArn => "SourceKeyArn",
        }
    }

    /// The dimension with this name.
    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|one| one.name() == name)
    }
}

/// One metric of one key and operation, or of one HSM.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Series {
    /// The account that may see it.
    pub account: AccountId,
    /// The Region.
    pub region: Region,
    /// The metric.
    pub metric: MetricKind,
    /// The dimensions, each once and in their order.
    pub dimensions: Vec<DimensionRecord>,
}

impl Series {
    /// What the series is told apart by in its account and Region: metric, and dimensions with their lengths.
    pub(crate) fn id(&self) -> Vec<u8> {
        let mut id = self.metric.name().as_bytes().to_vec();
        for dimension in &self.dimensions {
            for part in [dimension.name.name(), &dimension.value] {
                id.extend(part.len().to_be_bytes());
                id.extend(part.as_bytes());
            }
        }
        id
    }

    /// The series that `record` tells of.
    pub(crate) fn of(record: &SeriesRecord) -> Self {
        Self {
            account: record.account,
            region: record.region.clone(),
            metric: record.metric,
            dimensions: record.dimensions.clone(),
        }
    }

    /// Its record before it measured anything.
    pub(crate) fn unmeasured(&self) -> SeriesRecord {
        SeriesRecord {
            account: self.account,
            region: self.region.clone(),
            metric: self.metric,
            dimensions: self.dimensions.clone(),
            last: Millis(i64::MIN),
            days_by_minute: Vec::new(),
            days_by_hour: Vec::new(),
        }
    }

    /// The series of `key`.
    pub(crate) fn new(key: &KeyName, metric: MetricKind, dimensions: Vec<DimensionRecord>) -> Self {
        Self {
            account: key.account,
            region: key.region.clone(),
            metric,
            dimensions,
        }
    }
}

impl Repository {
    /// When a series measured something, unless it never did.
    pub(crate) fn series(&self, series: &Series) -> Result<Option<Stored<SeriesRecord>>, Failure> {
        self.read(&series_store_name(series))
    }

    /// What a series measured in some time, if anything.
    pub(crate) fn samples(
        &self,
        series: &Series,
        span: Span,
    ) -> Result<Option<Stored<SamplesRecord>>, Failure> {
        self.read(&samples_store_name(series, span))
    }

    /// The place of a series in [`Repository::list_series`], which is the same on every node.
    pub(crate) fn place_of_series(&self, series: &Series) -> Result<Vec<u8>, Failure> {
        Ok(self.store.store_key(&series_store_name(series))?)
    }

    /// The series of an account in a Region.
    pub(crate) fn list_series(
        &self,
        account: &AccountId,
        region: &Region,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<SeriesRecord>, Failure> {
        let leading = [account.as_str().as_bytes(), region.as_str().as_bytes()];
        self.list(Table::Series, &leading, after, limit)
    }

    /// The series of all accounts and Regions, with their versions.
    pub(crate) fn list_all_series(
        &self,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Stored<SeriesRecord>>, Failure> {
        self.list_stored(Table::Series, &[], after, limit)
    }
}

impl Changes {
    /// Writes when a series measured something.
    pub(crate) fn put_series(self, series: &Series, expect: Expect, record: &SeriesRecord) -> Self {
        self.put(series_store_name(series), expect, record)
    }

    /// Forgets a series.
    pub(crate) fn delete_series(self, series: &Series, version: u64) -> Self {
        self.delete(series_store_name(series), version)
    }

    /// Writes what a series measured in some time.
    pub(crate) fn put_samples(
        self,
        series: &Series,
        span: Span,
        expect: Expect,
        record: &SamplesRecord,
    ) -> Self {
        self.put(samples_store_name(series, span), expect, record)
    }

    /// Forgets what a series measured in some time.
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
