use super::*;

/// Queues `count` requests for a token with this speed, and returns the sizes of the first batches.
fn check(request_time: Duration, frame_bytes: usize, count: usize) -> Vec<usize> {
    let queue = Arc::new(Queue::new(Path::new("unused").into(), 4));
    locked(&queue.state).note_request_time(request_time);
    let (mut senders, mut receivers) = (Vec::new(), Vec::new());
    for _ in 0..count {
        let (reply, receiver) = oneshot::channel();
        let frame = Secret::new(vec![0; frame_bytes]);
        senders.extend(queue.push(Request { frame, reply }).unwrap());
        receivers.push(receiver);
    }
    let sizes = senders.iter_mut().map(|sender| {
        let mut batch = VecDeque::new();
        sender.take_batch(&mut batch);
        batch.len()
    });
    let sizes = sizes.collect();
    drop(senders);
    let state = locked(&queue.state);
    assert_eq!((state.senders, state.in_flight), (0, 0));
    sizes
}

#[test]
fn a_fast_token_gets_batches_and_a_slow_one_gets_connections() {
    let (fast, slow) = (BATCH_TIME / 10, BATCH_TIME * 10);
    assert_eq!(check(fast, 100, 8), [8]);
    assert_eq!(check(fast, 100, 25), [10, 10, 5]);
    assert_eq!(check(fast, BATCH_BYTES_MAX / 4, 8), [4]);
    assert_eq!(check(slow, 100, 3), [1, 1, 1]);
    assert_eq!(check(slow, 100, 9), [1, 1, 1, 1]);
}

#[test]
fn a_full_queue_refuses_at_once() {
    let queue = Arc::new(Queue::new(Path::new("unused").into(), 0));
    let accepted = (0..=WAITING_MAX).filter(|_| {
        let (frame, (reply, _)) = (Secret::new(Vec::new()), oneshot::channel());
        queue.push(Request { frame, reply }).is_ok()
    });
    assert_eq!(accepted.count(), WAITING_MAX);
}
