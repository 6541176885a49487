//! Token labels. Applications store them in PKCS#11 URIs, so a restore must not change them.
//!
//! A cluster without a row has its id as its label. A row outlives its cluster, because backups do.

use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::storage::repository::{Changes, Repository};
use strongroom_store::{Expect, Name, Table};

use crate::records::HsmLabelRecord;

/// Returns the label of a cluster. A damaged row must not make its keys unreachable.
pub(crate) fn of(records: &Repository, cluster: &str) -> Result<String, Failure> {
    let stored = skip_damage(records.read::<HsmLabelRecord>(&row(cluster)))?.flatten();
    Ok(stored.map_or_else(|| cluster.to_owned(), |stored| stored.record.label))
}

/// Returns the change that gives a new cluster the label of its `original`.
pub(crate) fn inherit(
    records: &Repository,
    cluster: &str,
    original: &str,
) -> Result<Changes, Failure> {
    let label = of(records, original)?;
    Ok(Changes::default().put(row(cluster), Expect::Absent, &HsmLabelRecord { label }))
}

fn row(cluster: &str) -> Name {
    Name::new(Table::HsmLabels, &[cluster.as_bytes()])
}
