//! Fills queues with work that never ends.

use std::future::pending;
use std::pin::{Pin, pin};
use std::task::{Context, Waker};

use strongroom_core::threads::queue::{Party, Queue};
use strongroom_core::threads::scope;
use tokio::sync::oneshot;

/// Work that has a turn until it is dropped.
pub type Occupant = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Polls `future` once, and returns whether it has to wait.
pub fn waits<F: Future + ?Sized>(future: Pin<&mut F>) -> bool {
    future
        .poll(&mut Context::from_waker(Waker::noop()))
        .is_pending()
}

/// Takes a turn for `party`, unless that has to wait.
pub fn occupy(queue: &Queue, party: Party) -> Option<Occupant> {
    let (queue, (sender, mut started)) = (queue.clone(), oneshot::channel());
    let mut occupant: Occupant = Box::pin(async move {
        let running = pin!(queue.run(async {
            sender.send(()).unwrap();
            pending::<()>().await;
        }));
        scope::run(party, running).await.unwrap();
    });
    assert!(waits(occupant.as_mut()));
    started.try_recv().is_ok().then_some(occupant)
}

/// Takes every free turn of `queue`, each for another account.
pub fn fill(queue: &Queue) -> Vec<Occupant> {
    let account = |number: u32| Party::Account(format!("9{number:011}").parse().unwrap());
    (0..)
        .map_while(|number| occupy(queue, account(number)))
        .collect()
}
