//! Finds where the last span of a closed store ended. A restore or a move changes the store's counters,
//! and so leaves the former value in a file.

use std::io::ErrorKind;
use std::path::Path;

use strongroom_core::failure::{Cause, Failure, skip_damage};
use strongroom_core::storage::records::lineage::Progress;
use strongroom_core::storage::repository::spans::PendingEnd;
use strongroom_store::{Commit, Engine, Outcome, Table, read_file, remove_file, replace_file};

const FILE: &str = "store-progress";
const FILE_BYTES_MAX: u64 = 64;

/// Notes how far the store in the folder `data` is. Call it just before it enters or leaves a cluster.
pub async fn note_move(data: &Path, engine: &dyn Engine, is_node: bool) -> Result<(), Failure> {
    if noted(data, engine)?.is_some() {
        return Ok(());
    }
    let counted = count(engine).await?;
    note(
        data,
        engine,
        match counted.index.filter(|_| is_node) {
            Some(index) => Progress::of_cluster(index),
            None => counted,
        },
    )
}

/// The note holds until the lineage is next written.
pub(crate) fn note(data: &Path, engine: &dyn Engine, progress: Progress) -> Result<(), Failure> {
    let Some(version) = version_of(engine, Table::Journal)? else {
        return Ok(());
    };
    let bytes =
        minicbor::to_vec(PendingEnd { version, progress }).map_err(|_| Cause::Encoding(FILE))?;
    replace_file(data, FILE, &bytes).map_err(|error| unusable(error.kind()))
}

pub(crate) fn noted(data: &Path, engine: &dyn Engine) -> Result<Option<PendingEnd>, Failure> {
    let Some(bytes) =
        read_file(&data.join(FILE), FILE_BYTES_MAX).map_err(|error| unusable(error.kind()))?
    else {
        return Ok(None);
    };
    let end: PendingEnd = minicbor::decode(&bytes).map_err(|_| {
        Cause::Inconsistent(
            "the file store-progress is damaged; move the data folder aside, and run `strongroom \
             restore`",
        )
    })?;
    if version_of(engine, Table::Journal)? == Some(end.version) {
        return Ok(Some(end));
    }
    remove_file(data, FILE).map_err(|error| unusable(error.kind()))?;
    Ok(None)
}

/// Returns the end for a single server, unless it has no lineage.
pub(crate) async fn of_closed_store(
    data: &Path,
    engine: &dyn Engine,
) -> Result<Option<PendingEnd>, Failure> {
    Ok(
        match (noted(data, engine)?, version_of(engine, Table::Journal)?) {
            (None, Some(version)) => Some(PendingEnd {
                version,
                progress: count(engine).await?,
            }),
            (noted, _) => noted,
        },
    )
}

/// Returns both counters, because the backup of a node is restored as a single server.
async fn count(engine: &dyn Engine) -> Result<Progress, Failure> {
    let Outcome::Committed { sequence } = engine.commit(Commit::default()).await? else {
        return Err(Failure::Conflict);
    };
    Ok(Progress {
        index: version_of(engine, Table::Head)?,
        ..Progress::of_server(sequence)
    })
}

/// Returns the version of the only row of `table`, which needs no key.
fn version_of(engine: &dyn Engine, table: Table) -> Result<Option<u64>, Failure> {
    let entry = skip_damage(engine.get(&[table.number()]).map_err(Failure::from))?;
    Ok(entry.flatten().map(|entry| entry.version))
}

fn unusable(kind: ErrorKind) -> Failure {
    Cause::File(FILE, kind).into()
}
