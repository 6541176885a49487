//! Counts the objects under KMS keys for the service, which decides whether a bucket still needs a
//! key. It reads only envelopes, and so needs no access to a key.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use strongroom_aws::s3::admission::{CountTask, ExchangeCounts, ObjectCounts};
use strongroom_base::hex;
use tokio::task::JoinSet;

use crate::gateway::Gateway;
use crate::store::{Store, count};

/// How often the service is asked for tasks.
const INTERVAL: Duration = Duration::from_secs(1);

impl Gateway {
    /// Runs the counts that the service asks for, until the future is dropped.
    pub async fn count_objects(&self) {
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
            for task in self.service.call_quietly(&report).await.unwrap_or_default() {
                running.insert(task.id.clone());
                tasks.spawn(run(Arc::clone(&self.store), task));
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

async fn run(store: Arc<dyn Store>, task: CountTask) -> (String, Option<ObjectCounts>) {
    let counts = count(&*store, &task.bucket, task.key_arns).await;
    if let Err(error) = &counts {
        let bucket = task.bucket.name.as_str();
        tracing::warn!(%error, bucket, "cannot count the objects under a KMS key");
    }
    (task.id, counts.ok())
}
