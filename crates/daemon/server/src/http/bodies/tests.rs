use std::convert::Infallible;
use std::future::pending;
use std::iter::from_fn;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use hyper::body::{Body, Frame};
use strongroom_core::threads::queue::{Party, Queue, Resource, Throttled, body};
use strongroom_core::threads::scope;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::unconstrained;

use super::{Bodies, Fault, Held};

const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;

/// A body whose frames arrive when the test sends them.
struct Arriving(UnboundedReceiver<Bytes>);

impl Body for Arriving {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let part = self.0.poll_recv(context);
        part.map(|part| part.map(|part| Ok(Frame::data(part))))
    }
}

/// Returns a body of which `bytes` bytes have arrived, and the sender for more.
fn sent(bytes: usize) -> (UnboundedSender<Bytes>, Arriving) {
    let (sender, receiver) = unbounded_channel();
    send(&sender, bytes);
    (sender, Arriving(receiver))
}

fn send(sender: &UnboundedSender<Bytes>, bytes: usize) {
    sender.send(vec![b'a'; bytes].into()).unwrap();
}

type Received = Result<(Bytes, Held), Fault>;

/// Polls `receiving` once, and returns its result if it is ready.
fn now(receiving: Pin<&mut impl Future<Output = Received>>) -> Option<Received> {
    match receiving.poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(received) => Some(received),
        Poll::Pending => None,
    }
}

#[tokio::test]
async fn whoever_stops_halfway_holds_up_nobody() {
    let bodies = Bodies::with(MIB, MIB);
    let mut halves = Vec::new();
    for _ in 0..3 {
        let (sender, body) = sent(300 * KIB);
        let mut receiving = Box::pin(bodies.receive(body));
        assert!(now(receiving.as_mut()).is_none());
        halves.push((sender, receiving));
    }
    for bytes in [0, 100, 64 * KIB, 300 * KIB] {
        let (sender, body) = sent(bytes);
        drop(sender);
        let received = now(pin!(bodies.receive(body))).expect("there is room");
        assert_eq!(received.unwrap().0.len(), bytes);
    }
}

#[tokio::test]
async fn those_that_came_half_do_not_wait_for_each_other() {
    let bodies = Bodies::with(MIB, 512 * KIB);
    let (first, one) = sent(300 * KIB);
    let (second, other) = sent(300 * KIB);
    let (mut one, mut other) = (pin!(bodies.receive(one)), pin!(bodies.receive(other)));
    assert!(now(one.as_mut()).is_none() && now(other.as_mut()).is_none());
    for sender in [first, second] {
        send(&sender, 300 * KIB);
    }
    let (bytes, held) = now(one).expect("one goes on").unwrap();
    assert_eq!(bytes.len(), 600 * KIB);
    assert!(now(other.as_mut()).is_none());
    drop(held);
    let (bytes, _) = now(other).expect("then the other does").unwrap();
    assert_eq!(bytes.len(), 600 * KIB);
}

/// Receives a body, and starts a call of `party` that then waits for ever.
fn call(bodies: &Bodies, party: Party, bytes: usize) -> Result<impl Sized + use<>, Throttled> {
    let (_, arriving) = sent(bytes);
    // Without `unconstrained`, tokio's cooperative scheduling would return `Pending` after some
    // bodies.
    let received = now(pin!(unconstrained(bodies.receive(arriving)))).expect("there is room");
    let memory = bodies.memory(received.unwrap().1, bytes);
    let mut call = Box::pin(body::holding(memory, async move {
        let queue = Queue::new(Resource::Workers);
        scope::run(party, pin!(queue.run(pending::<Infallible>()))).await
    }));
    match call.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(Err(throttled)) => Err(throttled),
        Poll::Pending => Ok(call),
    }
}

#[tokio::test]
async fn waiting_calls_leave_room_for_other_accounts_and_revocations() {
    let [busy, quiet] = ["111122223333", "444455556666"].map(|id| id.parse().unwrap());
    let bodies = Bodies::with(3 * MIB, MIB);
    for bytes in [8 * KIB, 64 * KIB, 512 * KIB] {
        let calls = Vec::from_iter(from_fn(|| call(&bodies, Party::Account(busy), bytes).ok()));
        assert_eq!(calls.len() * bytes, 3 * MIB);
        assert!(call(&bodies, Party::Account(busy), KIB).is_ok());
        for party in [Party::Account(quiet), Party::Revocations(busy)] {
            assert!(call(&bodies, party, 512 * KIB).is_ok());
        }
    }
}

#[tokio::test]
async fn more_than_a_body_may_have_is_refused_as_soon_as_it_comes() {
    let bodies = Bodies::with(2 * MIB, 2 * MIB);
    let (sender, body) = sent(MIB);
    let mut receiving = pin!(bodies.receive(body));
    assert!(now(receiving.as_mut()).is_none());
    send(&sender, 1);
    let received = now(receiving).expect("it is not waited for");
    assert_eq!(received.err(), Some(Fault::TooLarge));
}
