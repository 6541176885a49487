//! What CloudWatch's metrics are made of in the store: a record for each series and hour or day, and one that says
//! which there are.

use minicbor::{Decode, Encode};
use strongroom_base::id::{AccountId, Region};

use super::histogram::Histogram;
use super::{Millis, text};

/// A metric, of a key or of an HSM.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[cbor(index_only)]
pub enum MetricKind {
    /// Cryptographic operations that succeeded.
    #[n(1)]
    SuccessfulRequest,
    /// Until the first material of a key expires.
    #[n(2)]
    SecondsUntilKeyMaterialExpiration,
    /// Whether an HSM does not run that ought to.
    #[n(3)]
    HsmUnhealthy,
    /// Keys of sessions in an HSM.
    #[n(4)]
    HsmKeysSessionOccupied,
    /// Keys that last.
    #[n(5)]
    HsmKeysTokenOccupied,
    /// Connections of applications to an HSM.
    #[n(6)]
    HsmSslCtxsOccupied,
    /// Applications that use an HSM.
    #[n(7)]
    HsmSessionCount,
    /// How many users a cluster has room for.
    #[n(8)]
    HsmUsersAvailable,
    /// How many it may have in all.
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
    /// The namespace.
    #[n(0)]
    pub namespace: String,
    /// The metric name.
    #[n(1)]
    pub name: String,
    /// The names and values of the dimensions, sorted.
    #[n(2)]
    pub dimensions: Vec<(String, String)>,
}

/// A dimension of a metric, in the order of their names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[cbor(index_only)]
pub enum MetricDimension {
    /// A certificate of Certificate Manager.
    #[n(31)]
    CertificateArn,
    /// The cluster of an HSM.
    #[n(6)]
    ClusterId,
    /// Of ReEncrypt, the key that encrypts.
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
    /// Of ReEncrypt, the key that decrypts.
    #[n(5)]
    SourceKeyArn,
}

/// A dimension with its value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct DimensionRecord {
    /// The dimension.
    #[n(0)]
    pub name: MetricDimension,
    /// Its value.
    #[n(1)]
    pub value: String,
}

/// A series, and when it measured something.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SeriesRecord {
    /// The account that may see it.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The Region.
    #[cbor(n(1), with = "text")]
    pub region: Region,
    /// The metric.
    #[n(2)]
    pub metric: MetricKind,
    /// The dimensions, in their order.
    #[n(3)]
    pub dimensions: Vec<DimensionRecord>,
    /// When the last hour that has samples began.
    #[n(4)]
    pub last: Millis,
    /// Days since the epoch that have samples by the minute, a record for each hour.
    #[n(5)]
    pub days_by_minute: Vec<i64>,
    /// Days since the epoch that have samples by the hour, in one record.
    #[n(6)]
    pub days_by_hour: Vec<i64>,
    /// The name, if the metric is [`MetricKind::Custom`].
    #[n(7)]
    pub custom: Option<CustomName>,
}

/// What was measured in some time.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub struct Sample {
    /// How often.
    #[n(0)]
    pub count: u64,
    /// All together.
    #[n(1)]
    pub sum: f64,
    /// The least.
    #[n(2)]
    pub min: f64,
    /// The greatest.
    #[n(3)]
    pub max: f64,
    /// The distribution of the values. Omitted if all are equal, or if it is unknown.
    #[n(4)]
    pub histogram: Option<Histogram>,
}

/// A sample and when.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub struct SampleRecord {
    /// The minute of the hour, or the hour of the day.
    #[n(0)]
    pub at: u8,
    /// What was measured in it.
    #[n(1)]
    pub sample: Sample,
}

/// What a series measured in an hour by the minute, or in a day by the hour.
#[derive(Clone, Debug, Default, PartialEq, Encode, Decode)]
pub struct SamplesRecord {
    /// In the order of time.
    #[n(0)]
    pub samples: Vec<SampleRecord>,
}
