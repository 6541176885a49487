//! Calls that meet: a second one comes while a first one is at one of its steps, which are its looks into the store and
//! its commits. Who tries every step leaves nothing to chance.

use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use strongroom_base::Secret;
use strongroom_store::{
    Anchor, Commit, Engine, Entry, Health, Measured, Memory, Page, Pending, Statement, StoreError,
};
use tokio::sync::oneshot;

/// A store in memory in which a guest can come between two steps of whoever uses it.
#[derive(Default)]
pub struct Crossing {
    memory: Memory,
    guest: Mutex<Option<Guest>>,
}

struct Guest {
    /// How many steps are taken before it begins.
    steps_before: usize,
    has_begun: bool,
    work: Pin<Box<dyn Future<Output = ()> + Send>>,
}

/// What came of two calls that met.
pub struct Met<H, G> {
    pub host: H,
    pub guest: G,
    /// Whether the guest began before the host had ended.
    pub in_time: bool,
}

impl Crossing {
    /// Carries out `host`, and `guest` from the host's step with this number on: as far as it gets without the host,
    /// the rest side by side.
    pub async fn meet<H, G: Send + 'static>(
        &self,
        step: usize,
        host: impl Future<Output = H>,
        guest: impl Future<Output = G> + Send + 'static,
    ) -> Met<H, G> {
        let (sender, mut receiver) = oneshot::channel();
        *self.guest.lock().unwrap() = Some(Guest {
            steps_before: step,
            has_begun: false,
            work: Box::pin(async move {
                assert!(sender.send(guest.await).is_ok());
            }),
        });
        let (mut host, mut ended, mut in_time) = (pin!(host), None, false);
        std::future::poll_fn(|context| {
            if ended.is_none()
                && let Poll::Ready(output) = host.as_mut().poll(context)
            {
                in_time = self.has_guest_begun();
                ended = Some(output);
            }
            let guest = self.go_on(context, ended.is_some());
            if ended.is_some() {
                guest
            } else {
                Poll::Pending
            }
        })
        .await;
        Met {
            host: ended.unwrap(),
            guest: receiver.try_recv().unwrap(),
            in_time,
        }
    }

    fn has_guest_begun(&self) -> bool {
        let guest = self.guest.lock().unwrap();
        guest.as_ref().is_none_or(|guest| guest.has_begun)
    }

    /// Lets the guest go on if it has begun, or has nobody left to wait for.
    fn go_on(&self, context: &mut Context<'_>, is_host_gone: bool) -> Poll<()> {
        let mut place = self.guest.lock().unwrap();
        let Some(guest) = &mut *place else {
            return Poll::Ready(());
        };
        guest.has_begun |= is_host_gone;
        if !guest.has_begun || guest.work.as_mut().poll(context).is_pending() {
            return Poll::Pending;
        }
        *place = None;
        Poll::Ready(())
    }

    fn step(&self) {
        // Somebody holds the guest while it takes steps of its own.
        let Ok(mut place) = self.guest.try_lock() else {
            return;
        };
        let Some(guest) = place.as_mut().filter(|guest| !guest.has_begun) else {
            return;
        };
        if let Some(left) = guest.steps_before.checked_sub(1) {
            guest.steps_before = left;
            return;
        }
        guest.has_begun = true;
        let mut context = Context::from_waker(Waker::noop());
        if guest.work.as_mut().poll(&mut context).is_ready() {
            *place = None;
        }
    }
}

impl Engine for Crossing {
    fn get(&self, key: &[u8]) -> Result<Option<Entry>, StoreError> {
        self.step();
        self.memory.get(key)
    }

    fn scan(&self, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Result<Page, StoreError> {
        self.step();
        self.memory.scan(prefix, after, limit)
    }

    fn commit(&self, commit: Commit) -> Pending {
        self.step();
        self.memory.commit(commit)
    }

    fn health(&self) -> Health {
        self.memory.health()
    }

    fn measure(&self, key: &Secret<[u8; 32]>) -> Result<Measured, StoreError> {
        self.memory.measure(key)
    }

    fn attach_anchor(&self, anchor: Arc<dyn Anchor>, statement: Statement) -> Pending {
        self.memory.attach_anchor(anchor, statement)
    }

    fn renew_statement(&self) -> Pending {
        self.memory.renew_statement()
    }
}
