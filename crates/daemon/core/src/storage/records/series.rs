//! The stored form of CloudWatch metrics: a record of samples for each series and hour or day, and
//! an index record for each series.

use minicbor::{Decode, Encode};
use strongroom_base::id::{AccountId, Region};

use super::histogram::Histogram;
use super::{Millis, text};

/// A metric that the server publishes, or the marker for a custom metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[cbor(index_only)]
pub enum MetricKind {
    /// Successful cryptographic operations.
    #[n(1)]
    SuccessfulRequest,
    /// The time until the earliest material of a key expires.
    #[n(2)]
    SecondsUntilKeyMaterialExpiration,
    /// Whether an HSM that should be running is down.
    #[n(3)]
    HsmUnhealthy,
    /// The session keys in an HSM.
    #[n(4)]
    HsmKeysSessionOccupied,
    /// The token (persistent) keys in an HSM.
    #[n(5)]
    HsmKeysTokenOccupied,
    /// Connections of applications to an HSM.
    #[n(6)]
    HsmSslCtxsOccupied,
    /// Applications that use an HSM.
    #[n(7)]
    HsmSessionCount,
    /// The number of users that can still be created in a cluster.
    #[n(8)]
    HsmUsersAvailable,
    /// The maximum number of users in a cluster.
    #[n(9)]
    HsmUsersMax,
    /// Published with PutMetricData, and named by a [`CustomName`].
    #[n(30)]
    Custom,
    /// The duration of calls.
    #[n(31)]
    Latency,
    /// Calls that authorization denied.
    #[n(32)]
    DeniedCalls,
    /// Attempts to use a key that is pending deletion.
    #[n(33)]
    PendingDeletionKeyUse,
    /// The time until imported material expires, across all keys.
    #[n(34)]
    SecondsUntilAnyKeyMaterialExpiration,
    /// Secrets whose last rotation failed.
    #[n(35)]
    OverdueSecretRotations,
    /// The days until a certificate of Certificate Manager expires.
    #[n(36)]
    DaysToExpiry,
    /// All calls, whatever their outcome.
    #[n(37)]
    Calls,
}

/// The name of a custom metric.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct CustomName {
    #[n(0)]
    pub namespace: String,
    /// The metric name.
    #[n(1)]
    pub name: String,
    /// The names and values of the dimensions, sorted.
    #[n(2)]
    pub dimensions: Vec<(String, String)>,
}

/// A dimension of a metric. The variants are declared in alphabetical order, so dimensions sort by
/// name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[cbor(index_only)]
pub enum MetricDimension {
    /// A certificate of Certificate Manager.
    #[n(31)]
    CertificateArn,
    /// The cluster of an HSM.
    #[n(6)]
    ClusterId,
    /// The destination key of ReEncrypt.
    #[n(1)]
    DestinationKeyArn,
    /// The HSM.
    #[n(7)]
    HsmId,
    /// The key.
    #[n(2)]
    KeyArn,
    /// The bare id of the key.
    #[n(3)]
    KeyId,
    /// The operation, as the API names it.
    #[n(4)]
    Operation,
    /// The Region of an HSM.
    #[n(8)]
    Region,
    /// The signing name of a service.
    #[n(30)]
    Service,
    /// The source key of ReEncrypt.
    #[n(5)]
    SourceKeyArn,
}

/// A dimension with its value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct DimensionRecord {
    /// The dimension.
    #[n(0)]
    pub name: MetricDimension,
    #[n(1)]
    pub value: String,
}

/// A series, and the days for which it has samples.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SeriesRecord {
    /// The account that may see it.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    #[cbor(n(1), with = "text")]
    pub region: Region,
    #[n(2)]
    pub metric: MetricKind,
    /// The dimensions, in their order.
    #[n(3)]
    pub dimensions: Vec<DimensionRecord>,
    /// The start of the last hour that has samples.
    #[n(4)]
    pub last: Millis,
    /// The days that have per-minute samples, counted from the epoch. Each hour is one record.
    #[n(5)]
    pub days_by_minute: Vec<i64>,
    /// The days that have hourly samples, counted from the epoch. Each day is one record.
    #[n(6)]
    pub days_by_hour: Vec<i64>,
    /// The name, if the metric is [`MetricKind::Custom`].
    #[n(7)]
    pub custom: Option<CustomName>,
}

/// The statistics of the values in one period.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub struct Sample {
    /// The number of values.
    #[n(0)]
    pub count: u64,
    /// The sum of the values.
    #[n(1)]
    pub sum: f64,
    /// The smallest value.
    #[n(2)]
    pub min: f64,
    /// The largest value.
    #[n(3)]
    pub max: f64,
    /// The distribution of the values. Omitted if all are equal, or if it is unknown.
    #[n(4)]
    pub histogram: Option<Histogram>,
}

/// A sample with its period.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub struct SampleRecord {
    /// The minute of the hour, or the hour of the day.
    #[n(0)]
    pub at: u8,
    /// The statistics of that period.
    #[n(1)]
    pub sample: Sample,
}

/// The per-minute samples of one hour, or the hourly samples of one day.
#[derive(Clone, Debug, Default, PartialEq, Encode, Decode)]
pub struct SamplesRecord {
    /// The samples, in chronological order.
    #[n(0)]
    pub samples: Vec<SampleRecord>,
}
