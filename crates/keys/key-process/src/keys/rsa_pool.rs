//! Spare RSA key pairs, generated in idle time because finding primes can take seconds. A spare has
//! no owner until it is taken, and is never handed out twice.

use std::cell::Cell;
use std::sync::{Mutex, MutexGuard, PoisonError};

use strongroom_crypto::signature::{RsaKeyPair, RsaKeySize};

/// The number of spares of each size, chosen so that each size takes about as long to refill.
const SPARES: [(RsaKeySize, usize); 3] = [
    (RsaKeySize::Rsa2048, 4),
    (RsaKeySize::Rsa3072, 2),
    (RsaKeySize::Rsa4096, 1),
];

/// The spares of an engine.
pub struct RsaPool([Shelf; SPARES.len()]);

struct Shelf {
    size: RsaKeySize,
    spares_max: usize,
    content: Mutex<Content>,
}

#[derive(Default)]
struct Content {
    /// Whether [`RsaPairs::reserve`] was ever called for this size. No spares are generated until
    /// then. Taking a pair with [`RsaPairs::pair`] does not set it.
    asked: bool,
    spares: Vec<RsaKeyPair>,
}

impl Default for RsaPool {
    fn default() -> Self {
        Self(SPARES.map(|(size, spares_max)| Shelf {
            size,
            spares_max,
            content: Mutex::default(),
        }))
    }
}

impl RsaPool {
    /// Takes a spare of `size`, if there is one, and makes the pool keep spares of that size.
    fn ask(&self, size: RsaKeySize) -> Option<RsaKeyPair> {
        let mut content = self.shelf(size)?.lock();
        content.asked = true;
        content.spares.pop()
    }

    /// Takes a spare of `size`, if there is one. Unlike [`Self::ask`], it does not make the pool
    /// start keeping spares of that size.
    fn take(&self, size: RsaKeySize) -> Option<RsaKeyPair> {
        self.shelf(size)?.lock().spares.pop()
    }

    fn put(&self, pair: RsaKeyPair) {
        let Some(shelf) = self.shelf(pair.size()) else {
            return;
        };
        let mut content = shelf.lock();
        if content.spares.len() < shelf.spares_max {
            content.spares.push(pair);
        }
    }

    fn shelf(&self, size: RsaKeySize) -> Option<&Shelf> {
        self.0.iter().find(|shelf| shelf.size == size)
    }

    fn wanted(&self) -> Option<RsaKeySize> {
        self.0
            .iter()
            .find(|shelf| shelf.wants_one())
            .map(|shelf| shelf.size)
    }

    /// Returns whether the pool lacks a spare of a size for which [`RsaPairs::reserve`] has been
    /// called.
    pub fn wants_spare(&self) -> bool {
        self.wanted().is_some()
    }

    /// Makes one spare that is missing. Takes 0.1 to several seconds.
    pub fn make_spare(&self) {
        if let Some(size) = self.wanted() {
            self.put(RsaKeyPair::generate(size));
        }
    }
}

impl Shelf {
    fn lock(&self) -> MutexGuard<'_, Content> {
        self.content.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn wants_one(&self) -> bool {
        let content = self.lock();
        content.asked && content.spares.len() < self.spares_max
    }
}

/// The source of RSA key pairs for one command.
pub struct RsaPairs<'p> {
    pool: &'p RsaPool,
    reserved: Cell<Option<RsaKeyPair>>,
}

impl<'p> RsaPairs<'p> {
    /// Creates a source that uses a spare if there is one, and otherwise generates a pair.
    pub fn of(pool: &'p RsaPool) -> Self {
        Self {
            pool,
            reserved: Cell::new(None),
        }
    }

    /// Reserves a spare of `size`, so that the command need not generate one. Returns `None` if
    /// there is no spare. Either way, the pool keeps spares of this size from now on.
    pub fn reserve(pool: &'p RsaPool, size: RsaKeySize) -> Option<Self> {
        let reserved = Cell::new(Some(pool.ask(size)?));
        Some(Self { pool, reserved })
    }

    /// Returns an unused key pair of `size`.
    pub fn pair(&self, size: RsaKeySize) -> RsaKeyPair {
        self.reserved
            .take()
            .filter(|pair| pair.size() == size)
            .or_else(|| self.pool.take(size))
            .unwrap_or_else(|| RsaKeyPair::generate(size))
    }
}

impl Drop for RsaPairs<'_> {
    /// Returns an unused reservation to the pool, as after a rejected command.
    fn drop(&mut self) {
        if let Some(pair) = self.reserved.take() {
            self.pool.put(pair);
        }
    }
}
