//! Removes old copies, and then the pieces that no copy needs. The newest copy is never removed.

use std::collections::HashSet;
use std::io;

use super::format::{Id, parse_piece_file, piece_file};
use super::reserve::FILLER_PREFIX;
use super::{Archive, Plan, check_count};
use crate::schedule::folder::PARTIAL;

impl Archive {
    /// Removes the filler and drafts that a kill has left, and returns the pieces.
    pub(super) fn take_stock(&self) -> io::Result<HashSet<Id>> {
        let (mut pieces, mut leftovers) = (HashSet::new(), Vec::new());
        self.files()?.for_each_file(&self.name, &mut |file| {
            pieces.extend(parse_piece_file(file));
            if file.starts_with(FILLER_PREFIX) || file.ends_with(PARTIAL) {
                leftovers.push(file.to_owned());
            }
            check_count(pieces.len() + leftovers.len())
        })?;
        leftovers.iter().try_for_each(|file| self.remove(file))?;
        Ok(pieces)
    }

    /// `needed` has the pieces of the latest attempt, and `is_current` is whether that made a copy.
    pub(super) fn prune(
        &self,
        plan: &Plan,
        is_current: bool,
        mut needed: HashSet<Id>,
        may_remove: &dyn Fn() -> bool,
    ) -> io::Result<()> {
        if !may_remove() {
            return Ok(());
        }
        let (copies, now) = (self.copies()?, plan.env.clock.now());
        let age_max = plan
            .interval
            .saturating_mul(u32::try_from(plan.keep).unwrap_or(u32::MAX));
        let mut kept = Vec::new();
        for (newer, copy) in copies.into_iter().rev().enumerate() {
            // In a full target no copy displaces the old ones, so they must expire to make room.
            let has_expired = !is_current && now.since(copy.time) > age_max;
            match newer > 0 && (newer >= plan.keep || has_expired) {
                true => self.remove(&copy.file())?,
                false => kept.push(copy),
            }
        }
        // A piece of entries that is needed already has had its files added.
        for copy in kept {
            let root = self.open(copy)?.root;
            needed.extend(root.rows);
            for list in root.entries {
                if !needed.insert(list) {
                    continue;
                }
                for entry in self.entries(list)? {
                    entry.pieces().try_for_each(|(piece, ..)| {
                        needed.insert(piece);
                        check_count(needed.len())
                    })?;
                }
            }
        }
        let stored = self.take_stock()?;
        let mut unneeded = stored.difference(&needed).take_while(|_| may_remove());
        unneeded.try_for_each(|piece| self.remove(&piece_file(*piece)))
    }

    pub(super) fn remove(&self, file: &str) -> io::Result<()> {
        self.files()?.remove_file(&self.path(file))
    }
}
