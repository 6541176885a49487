use super::*;

fn name(id: &str) -> ResourceName {
    ResourceName::of_arn(&format!(
        "arn:aws:cloudhsm:us-east-1:111122223333:cluster/{id}"
    ))
    .unwrap()
}

async fn waited(queues: &Queues, cluster: &str, hsm: &str) -> Duration {
    let start = Instant::now();
    queues.wait_for_turn(&name(cluster), hsm).await;
    start.elapsed()
}

#[tokio::test(start_paused = true)]
async fn overtaken_hsms_go_first_in_their_order() {
    let (queues, cluster) = (Queues::default(), name("cluster-1"));
    queues.reserve(&cluster, "far");
    queues.reserve(&cluster, "farther");
    assert_eq!(waited(&queues, "cluster-1", "far").await, Duration::ZERO);
    assert_eq!(waited(&queues, "cluster-2", "near").await, Duration::ZERO);
    let ending = async { queues.end_turn(&cluster, "far") };
    let (waited, ()) = tokio::join!(waited(&queues, "cluster-1", "farther"), ending);
    assert_eq!(waited, Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn unused_reservations_expire() {
    let (queues, cluster) = (Queues::default(), name("cluster-1"));
    for hsm in ["far", "farther", "far"] {
        queues.reserve(&cluster, hsm);
    }
    assert_eq!(waited(&queues, "cluster-1", "near").await, 2 * RESERVATION);
    assert!(queues.lock().is_empty());
}
