//! The slot IDs of removed clusters. They are comments, because the PKCS#11 library refuses a
//! setting that it does not know, and precede the tables, so that none is removed with a table.

const START: &str = "# Slot ";
const MIDDLE: &str = " is reserved for the removed cluster ";

/// Returns `text` with `slot` reserved for `cluster`.
pub(super) fn reserve(text: &str, slot: u32, cluster: &str) -> String {
    format!("{START}{slot}{MIDDLE}{cluster:?}\n{}", release(text, slot))
}

/// Returns `text` without a reservation of `slot`.
pub(super) fn release(text: &str, slot: u32) -> String {
    release_if(text, |reserved| reserved == slot)
}

/// Returns `text` without reservations.
pub(super) fn release_all(text: &str) -> String {
    release_if(text, |_| true)
}

/// Returns the reserved slots.
pub(super) fn slots(text: &str) -> impl Iterator<Item = u32> {
    text.lines().filter_map(parse).map(|(slot, _)| slot)
}

/// Returns the slot that was last reserved for `cluster`.
pub(super) fn slot_of(text: &str, cluster: &str) -> Option<u32> {
    let quoted = format!("{cluster:?}");
    text.lines()
        .filter_map(parse)
        .find_map(|(slot, owner)| (owner == quoted).then_some(slot))
}

fn release_if(text: &str, is_released: impl Fn(u32) -> bool) -> String {
    text.split_inclusive('\n')
        .filter(|line| !parse(line).is_some_and(|(slot, _)| is_released(slot)))
        .collect()
}

/// Returns the slot and the quoted cluster of a reservation.
fn parse(line: &str) -> Option<(u32, &str)> {
    let (slot, cluster) = line.strip_prefix(START)?.split_once(MIDDLE)?;
    Some((slot.parse().ok()?, cluster.trim_end()))
}
