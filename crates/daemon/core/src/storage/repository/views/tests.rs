//! The eviction of views.

use super::*;

#[derive(Default)]
struct Empty;

impl View for Empty {
    type Scope = usize;
    type Id = ();
    type Record = ();

    fn locate(_: Changed<'_>) -> Option<(usize, ())> {
        None
    }

    fn list(
        _: &Repository,
        _: &usize,
        _: Option<&Cursor>,
        _: usize,
    ) -> Result<Listed<()>, Failure> {
        Err(Failure::Conflict)
    }

    fn read(_: &Repository, _: &usize, (): &()) -> Result<Option<()>, Failure> {
        Ok(None)
    }

    fn insert(&mut self, (): ()) {}

    fn remove(&mut self, (): &()) {}
}

#[test]
fn the_largest_idle_views_are_evicted() {
    let views = Views::<Empty>(Mutex::default());
    let slots = [9000, 300, 800, 400].map(|bytes| {
        let slot = views.slot(&bytes);
        *slot.view.try_lock().unwrap() = Some(Empty);
        slot.measure(|| memory::note_allocated(bytes));
        slot
    });
    let reader = slots[0].view.try_lock().unwrap();
    evict_largest(views.slots(), 1000);
    drop(reader);
    assert_eq!(
        slots.map(|slot| slot.idle_bytes().is_some()),
        [true, true, false, true]
    );
}
