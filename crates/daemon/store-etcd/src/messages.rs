//! The messages of etcd's v3 API that the client uses, with the field numbers of `etcdserverpb` and `mvccpb`.
//!
//! Fields that the client neither sets nor reads are omitted; Protocol Buffers skips them.

use prost::{Message, Oneof};

/// A request of a unary gRPC method.
pub(crate) trait Method: Message {
    const PATH: &'static str;
    type Response: Message + Default;
}

impl Method for Range {
    const PATH: &'static str = "/etcdserverpb.KV/Range";
    type Response = RangeResponse;
}

impl Method for Delete {
    const PATH: &'static str = "/etcdserverpb.KV/DeleteRange";
    type Response = DeleteResponse;
}

impl Method for Txn {
    const PATH: &'static str = "/etcdserverpb.KV/Txn";
    type Response = TxnResponse;
}

impl Method for Compact {
    const PATH: &'static str = "/etcdserverpb.KV/Compact";
    type Response = ();
}

impl Method for Status {
    const PATH: &'static str = "/etcdserverpb.Maintenance/Status";
    type Response = StatusResponse;
}

impl Method for MemberList {
    const PATH: &'static str = "/etcdserverpb.Cluster/MemberList";
    type Response = MemberListResponse;
}

pub(crate) const WATCH_PATH: &str = "/etcdserverpb.Watch/Watch";

/// The value of `Compare.target` for the revision of a key's last write.
const TARGET_MOD_REVISION: i32 = 2;

/// The value of `Event.kind` for a deletion.
pub(crate) const EVENT_DELETE: i32 = 1;

#[derive(Message)]
pub(crate) struct Header {
    #[prost(uint64, tag = "1")]
    pub cluster_id: u64,
    #[prost(uint64, tag = "2")]
    pub member_id: u64,
    #[prost(int64, tag = "3")]
    pub revision: i64,
}

#[derive(Message)]
pub(crate) struct KeyValue {
    #[prost(bytes = "vec", tag = "1")]
    pub key: Vec<u8>,
    #[prost(int64, tag = "3")]
    pub mod_revision: i64,
    #[prost(bytes = "vec", tag = "5")]
    pub value: Vec<u8>,
}

#[derive(Message)]
pub(crate) struct Range {
    #[prost(bytes = "vec", tag = "1")]
    pub key: Vec<u8>,
    /// Empty for a single key.
    #[prost(bytes = "vec", tag = "2")]
    pub range_end: Vec<u8>,
    #[prost(int64, tag = "3")]
    pub limit: i64,
    #[prost(int64, tag = "4")]
    pub revision: i64,
    #[prost(bool, tag = "7")]
    pub serializable: bool,
}

#[derive(Message)]
pub(crate) struct RangeResponse {
    #[prost(message, optional, tag = "1")]
    pub header: Option<Header>,
    #[prost(message, repeated, tag = "2")]
    pub kvs: Vec<KeyValue>,
    #[prost(bool, tag = "3")]
    pub more: bool,
}

#[derive(Message)]
pub(crate) struct Put {
    #[prost(bytes = "vec", tag = "1")]
    pub key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    pub value: Vec<u8>,
}

#[derive(Message)]
pub(crate) struct Delete {
    #[prost(bytes = "vec", tag = "1")]
    pub key: Vec<u8>,
}

#[derive(Message)]
pub(crate) struct DeleteResponse {
    #[prost(message, optional, tag = "1")]
    pub header: Option<Header>,
}

#[derive(Message)]
pub(crate) struct RequestOp {
    #[prost(oneof = "Operation", tags = "1, 2, 3")]
    pub operation: Option<Operation>,
}

#[derive(Oneof)]
pub(crate) enum Operation {
    #[prost(message, tag = "1")]
    Range(Range),
    #[prost(message, tag = "2")]
    Put(Put),
    #[prost(message, tag = "3")]
    Delete(Delete),
}

#[derive(Message)]
pub(crate) struct ResponseOp {
    #[prost(message, optional, tag = "1")]
    pub range: Option<RangeResponse>,
}

/// A test for equality, which is the default of the omitted field `result`.
#[derive(Message)]
pub(crate) struct Compare {
    #[prost(int32, tag = "2")]
    pub target: i32,
    #[prost(bytes = "vec", tag = "3")]
    pub key: Vec<u8>,
    /// Part of a `oneof`, so it is sent even if it is zero.
    #[prost(int64, optional, tag = "6")]
    pub mod_revision: Option<i64>,
}

#[derive(Message)]
pub(crate) struct Txn {
    #[prost(message, repeated, tag = "1")]
    pub compare: Vec<Compare>,
    #[prost(message, repeated, tag = "2")]
    pub success: Vec<RequestOp>,
}

#[derive(Message)]
pub(crate) struct TxnResponse {
    #[prost(message, optional, tag = "1")]
    pub header: Option<Header>,
    #[prost(bool, tag = "2")]
    pub succeeded: bool,
    #[prost(message, repeated, tag = "3")]
    pub responses: Vec<ResponseOp>,
}

#[derive(Message)]
pub(crate) struct Compact {
    #[prost(int64, tag = "1")]
    pub revision: i64,
}

#[derive(Message)]
pub(crate) struct Status {}

#[derive(Message)]
pub(crate) struct StatusResponse {
    #[prost(string, tag = "2")]
    pub version: String,
    /// Includes the active alarms.
    #[prost(string, repeated, tag = "8")]
    pub errors: Vec<String>,
    #[prost(int64, tag = "9")]
    pub db_size_in_use: i64,
    /// Zero before etcd 3.6.
    #[prost(int64, tag = "12")]
    pub db_size_quota: i64,
}

#[derive(Message)]
pub(crate) struct MemberList {
    /// Ignored before etcd 3.5.
    #[prost(bool, tag = "1")]
    pub linearizable: bool,
}

#[derive(Message)]
pub(crate) struct MemberListResponse {
    /// Absent if etcd's gRPC proxy lists itself instead of the members.
    #[prost(message, optional, tag = "1")]
    pub header: Option<Header>,
    #[prost(message, repeated, tag = "2")]
    pub members: Vec<ListedMember>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct ListedMember {
    #[prost(uint64, tag = "1")]
    pub id: u64,
    #[prost(string, repeated, tag = "3")]
    pub peer_urls: Vec<String>,
    /// Empty until the member has started.
    #[prost(string, repeated, tag = "4")]
    pub client_urls: Vec<String>,
}

#[derive(Message)]
pub(crate) struct WatchRequest {
    #[prost(message, optional, tag = "1")]
    pub create: Option<WatchCreate>,
}

#[derive(Message)]
pub(crate) struct WatchCreate {
    #[prost(bytes = "vec", tag = "1")]
    pub key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    pub range_end: Vec<u8>,
    #[prost(int64, tag = "3")]
    pub start_revision: i64,
    /// Lets etcd split a long response, possibly within a revision.
    #[prost(bool, tag = "8")]
    pub fragment: bool,
}

#[derive(Message)]
pub(crate) struct WatchResponse {
    #[prost(bool, tag = "4")]
    pub canceled: bool,
    #[prost(int64, tag = "5")]
    pub compact_revision: i64,
    #[prost(string, tag = "6")]
    pub cancel_reason: String,
    /// The next response continues this one.
    #[prost(bool, tag = "7")]
    pub fragment: bool,
    #[prost(message, repeated, tag = "11")]
    pub events: Vec<Event>,
}

#[derive(Message)]
pub(crate) struct Event {
    #[prost(int32, tag = "1")]
    pub kind: i32,
    #[prost(message, optional, tag = "2")]
    pub kv: Option<KeyValue>,
}

impl Operation {
    /// Puts `value`, or deletes the key if there is none.
    pub(crate) fn write(key: Vec<u8>, value: Option<Vec<u8>>) -> Self {
        match value {
            Some(value) => Self::Put(Put { key, value }),
            None => Self::Delete(Delete { key }),
        }
    }
}

impl Txn {
    pub(crate) fn unguarded(operations: impl Iterator<Item = Operation>) -> Self {
        let success = operations
            .map(Some)
            .map(|operation| RequestOp { operation });
        Self {
            compare: Vec::new(),
            success: success.collect(),
        }
    }

    /// Runs `operations` if `key` was last written at `revision`. An absent key has revision zero.
    pub(crate) fn guarded(
        key: Vec<u8>,
        revision: i64,
        operations: impl Iterator<Item = Operation>,
    ) -> Self {
        let guard = Compare {
            target: TARGET_MOD_REVISION,
            key,
            mod_revision: Some(revision),
        };
        Self {
            compare: vec![guard],
            ..Self::unguarded(operations)
        }
    }
}
