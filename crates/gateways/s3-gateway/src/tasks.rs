//! Runs the tasks of the service: counts of the objects under KMS keys, and moves to another key. A
//! count reads only envelopes, and so needs no access to a key.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use strongroom_aws::s3::admission::{CountTask, ExchangeCounts, ObjectCounts};
use strongroom_aws::s3::moving::MoveTask;
use strongroom_base::hex;
use tokio::task::{AbortHandle, JoinSet};

use crate::gateway::Gateway;
use crate::moving;
use crate::store::count;

/// How often the service is asked for tasks.
const INTERVAL: Duration = Duration::from_secs(1);

/// The running moves. Dropping this stops them.
#[derive(Default)]
struct Moves {
    tasks: JoinSet<()>,
    by_id: BTreeMap<String, AbortHandle>,
}

impl Moves {
    /// Runs exactly the `wanted` moves. One that is wanted after its end has lost its last report.
    fn keep(&mut self, gateway: &Arc<Gateway>, wanted: Vec<MoveTask>) {
        while self.tasks.try_join_next().is_some() {}
        let mut former = std::mem::take(&mut self.by_id);
        for task in wanted {
            let id = task.id.clone();
            let running = former.remove(&id).filter(|handle| !handle.is_finished());
            let start = || self.tasks.spawn(moving::run(Arc::clone(gateway), task));
            self.by_id.insert(id, running.unwrap_or_else(start));
        }
        former.values().for_each(AbortHandle::abort);
    }
}

impl Gateway {
    /// Runs the counts and moves that the service asks for, until the future is dropped.
    pub async fn run_tasks(self: &Arc<Self>) {
        let mut moves = Moves::default();
        let gateway = hex::encode(&self.env.id::<16>());
        let mut tasks = JoinSet::new();
        let (mut running, mut finished) = (BTreeSet::new(), BTreeMap::new());
        loop {
            // If a report or its reply is lost, the service hands out the tasks again.
            let report = ExchangeCounts {
                gateway: gateway.clone(),
                running: running.clone(),
                finished: std::mem::take(&mut finished),
            };
            let wanted = self.service.call_quietly(&report).await.unwrap_or_default();
            moves.keep(self, wanted.moves);
            for task in wanted.counts {
                running.insert(task.id.clone());
                tasks.spawn(run(Arc::clone(self), task));
            }
            let joined = tokio::select! {
                Some(joined) = tasks.join_next() => joined,
                () = tokio::time::sleep(INTERVAL) => continue,
            };
            match joined {
                Ok((id, counts)) => {
                    running.remove(&id);
                    finished.insert(id, counts);
                }
                // One of the tasks has panicked.
                Err(_) => {
                    tasks = JoinSet::new();
                    finished.extend(
                        std::mem::take(&mut running)
                            .into_iter()
                            .map(|id| (id, None)),
                    );
                }
            }
        }
    }
}

async fn run(gateway: Arc<Gateway>, task: CountTask) -> (String, Option<ObjectCounts>) {
    // These come first, so that a write that ends meanwhile is found as an object.
    let writes = gateway.running_writes.count(&task.bucket);
    let mut counts = count(&*gateway.store, &task.bucket, task.key_arns).await;
    for (key_arn, count) in counts.iter_mut().flat_map(|counts| &mut counts.keys) {
        count.uploads += writes.get(key_arn).copied().unwrap_or_default();
    }
    if let Err(error) = &counts {
        let bucket = task.bucket.name.as_str();
        tracing::warn!(%error, bucket, "cannot count the objects under a KMS key");
    }
    (task.id, counts.ok())
}
