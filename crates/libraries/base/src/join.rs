//! Concatenates constant slices at compile time, for tables that are declared in parts.

/// Returns the total number of items in `parts`.
pub const fn count<T>(parts: &[&[T]]) -> usize {
    let (mut count, mut parts) = (0, parts);
    while let [part, rest @ ..] = parts {
        count += part.len();
        parts = rest;
    }
    count
}

/// Concatenates `parts`. The first part must not be empty, and `COUNT` must equal [`count`].
#[expect(
    clippy::indexing_slicing,
    reason = "the compiler evaluates this function, and with it every index"
)]
pub const fn join<T: Copy, const COUNT: usize>(parts: &[&[T]]) -> [T; COUNT] {
    let mut all = [parts[0][0]; COUNT];
    let (mut number, mut parts) = (0, parts);
    while let [part, rest @ ..] = parts {
        let mut items = *part;
        while let [item, others @ ..] = items {
            all[number] = *item;
            number += 1;
            items = others;
        }
        parts = rest;
    }
    all
}

#[cfg(test)]
mod tests {
    use super::{count, join};

    #[test]
    fn parts_follow_each_other() {
        const PARTS: &[&[u8]] = &[&[1, 2], &[], &[3]];
        const ALL: [u8; count(PARTS)] = join(PARTS);
        assert_eq!(ALL, [1, 2, 3]);
    }
}
