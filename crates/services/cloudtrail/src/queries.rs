//! Reads and writes trails, and the progress of their delivery, which is not cached.

mod trails;

use strongroom_base::id::Region;
use strongroom_core::failure::Failure;
use strongroom_core::state::State;
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::{Changes, Repository};
use strongroom_core::storage::scan::Listed;
use strongroom_store::{Cursor, Expect, Name, Table};

use super::name::TrailName;
use super::records::{StreamRecord, TrailDeliveryRecord};

pub(crate) use trails::{TRAILS_PER_ACCOUNT_MAX, TrailQueries, TrailWrites};

/// Reads the progress of delivery.
pub(crate) trait DeliveryQueries {
    /// How far the delivery of a trail is with the events of `region`; nothing when it has not begun.
    fn trail_delivery(
        &self,
        trail: &TrailName,
        region: &Region,
    ) -> Result<Option<Stored<TrailDeliveryRecord>>, Failure>;

    /// How far the delivery of a trail is with the events of each Region.
    fn list_trail_deliveries(
        &self,
        trail: &TrailName,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Stored<TrailDeliveryRecord>>, Failure>;

    /// How far the stream of events to the syslog receiver is; nothing when it has not begun.
    fn stream(&self) -> Result<Option<Stored<StreamRecord>>, Failure>;
}

impl DeliveryQueries for Repository {
    fn trail_delivery(
        &self,
        trail: &TrailName,
        region: &Region,
    ) -> Result<Option<Stored<TrailDeliveryRecord>>, Failure> {
        self.read(&delivery_store_name(trail, region))
    }

    fn list_trail_deliveries(
        &self,
        trail: &TrailName,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Stored<TrailDeliveryRecord>>, Failure> {
        self.list_stored(Table::TrailDeliveries, &trail.components(), after, limit)
    }

    fn stream(&self) -> Result<Option<Stored<StreamRecord>>, Failure> {
        self.read(&stream_store_name())
    }
}

/// Returns where the position of the syslog stream is kept. A single server backs it up, unless it
/// has a local one from its time as a node.
pub(crate) fn stream_records(state: &State) -> &Repository {
    let local = state.local_records();
    match state.nodes().is_some() || matches!(local.stream(), Ok(Some(_))) {
        true => local,
        false => &state.records,
    }
}

/// Writes the progress of delivery.
pub(crate) trait DeliveryWrites {
    /// Writes how far the stream of events is.
    fn put_stream(self, expect: Expect, record: &StreamRecord) -> Self;

    /// Forgets how far the stream of events is.
    fn delete_stream(self, version: u64) -> Self;

    /// Writes how far a delivery is.
    fn put_trail_delivery(self, expect: Expect, record: &TrailDeliveryRecord) -> Self;

    /// Forgets how far a delivery is.
    fn delete_trail_delivery(
        self,
        trail: &TrailName,
        delivery: &Stored<TrailDeliveryRecord>,
    ) -> Self;
}

impl DeliveryWrites for Changes {
    fn put_stream(self, expect: Expect, record: &StreamRecord) -> Self {
        self.put(stream_store_name(), expect, record)
    }

    fn delete_stream(self, version: u64) -> Self {
        self.delete(stream_store_name(), version)
    }

    fn put_trail_delivery(self, expect: Expect, record: &TrailDeliveryRecord) -> Self {
        let trail = TrailName {
            account: record.account,
            home: record.home.clone(),
            name: record.trail.clone(),
        };
        self.put(delivery_store_name(&trail, &record.region), expect, record)
    }

    fn delete_trail_delivery(
        self,
        trail: &TrailName,
        delivery: &Stored<TrailDeliveryRecord>,
    ) -> Self {
        let name = delivery_store_name(trail, &delivery.record.region);
        self.delete(name, delivery.version)
    }
}

fn delivery_store_name(trail: &TrailName, region: &Region) -> Name {
    let [account, home, name] = trail.components();
    let region = region.as_str().as_bytes();
    Name::new(Table::TrailDeliveries, &[account, home, name, region])
}

fn stream_store_name() -> Name {
    Name::new(Table::Stream, &[])
}
