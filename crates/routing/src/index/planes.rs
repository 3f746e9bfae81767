//! Stores the levels of 64 agents as bits, so that a requirement is tested against all of them at once.
//!
//! A *column* is something that agents have at a level, such as a skill or membership of a queue. Four words,
//! one per binary digit, hold the levels of 64 slots (bit-slicing: O'Neil and Quass, SIGMOD 1997). Level 0
//! means that the agent lacks it. The caller assigns agents to slots.

/// A column number. It is local to this process and must never break a tie.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Column {
    /// Many agents have it, and filters test it often.
    Common(u32),
    /// Few agents have it. There can be one such column per agent, so it takes memory only where it is set.
    Rare(u32),
}

/// Columns per page. A page is allocated when one of its columns is first set.
const PAGE: usize = 8;

type Digits = [u64; 4];

/// The columns of 64 slots.
#[derive(Debug, Clone, Default)]
pub(crate) struct Planes {
    pages: Vec<Option<Box<[Digits; PAGE]>>>,
    /// The rare columns that are set in these slots, by number.
    rare: Vec<(u32, Digits)>,
}

impl Planes {
    /// Gives a slot (0-63) a level (1-15) in a column; the slot must have none there.
    pub(crate) fn set(&mut self, column: Column, slot: u32, level: u8) {
        let digits = match column {
            Column::Common(column) => {
                let (page, at) = place(column);
                if self.pages.len() <= page {
                    self.pages.resize_with(page + 1, || None);
                }
                &mut self.pages[page].get_or_insert_with(Box::default)[at]
            }
            Column::Rare(column) => {
                let at = self.rare.binary_search_by_key(&column, |(other, _)| *other);
                let at = at.unwrap_or_else(|at| {
                    self.rare.insert(at, (column, Digits::default()));
                    at
                });
                &mut self.rare[at].1
            }
        };
        let level = u64::from(level);
        let [one, two, four, eight] = digits;
        *one |= (level & 1) << slot;
        *two |= (level >> 1 & 1) << slot;
        *four |= (level >> 2 & 1) << slot;
        *eight |= (level >> 3 & 1) << slot;
    }

    pub(crate) fn clear(&mut self, column: Column, slot: u32) {
        match column {
            Column::Common(column) => {
                let (page, at) = place(column);
                if let Some(Some(digits)) = self.pages.get_mut(page) {
                    digits[at].iter_mut().for_each(|word| *word &= !(1 << slot));
                }
            }
            Column::Rare(column) => {
                let at = self.rare.binary_search_by_key(&column, |(other, _)| *other);
                if let Some((_, digits)) = at.ok().and_then(|at| self.rare.get_mut(at)) {
                    digits.iter_mut().for_each(|word| *word &= !(1 << slot));
                    self.rare.retain(|(_, digits)| *digits != Digits::default());
                }
            }
        }
    }

    /// The binary digits of a column's levels, the lowest first.
    pub(crate) fn digits(&self, column: Column) -> Digits {
        match column {
            Column::Common(column) => {
                let (page, at) = place(column);
                match self.pages.get(page) {
                    Some(Some(digits)) => digits[at],
                    _ => [0; 4],
                }
            }
            Column::Rare(column) => {
                let at = self.rare.binary_search_by_key(&column, |(other, _)| *other);
                at.map_or([0; 4], |at| self.rare[at].1)
            }
        }
    }

    /// The slots whose level in a column is `level_min` (1-15) or higher.
    pub(crate) fn at_least(&self, column: Column, level_min: u8) -> u64 {
        let mut reached = !0;
        for (digit, word) in self.digits(column).into_iter().enumerate() {
            reached = if level_min >> digit & 1 == 1 { reached & word } else { reached | word };
        }
        reached
    }

    /// Moves the slots `from..to` up by one; slot `to` must be empty, slot `from` is afterwards.
    pub(crate) fn move_up(&mut self, from: u32, to: u32) {
        let moved = span(from, to);
        let kept = !(moved | 1 << to);
        self.each_word(|word| *word = *word & kept | (*word & moved) << 1);
    }

    /// Moves the slots `from + 1..=to` down by one; slot `from` must be empty, slot `to` is afterwards.
    pub(crate) fn move_down(&mut self, from: u32, to: u32) {
        let moved = span(from, to) << 1;
        let kept = !(moved | 1 << from);
        self.each_word(|word| *word = *word & kept | (*word & moved) >> 1);
    }

    /// Removes the upper 32 slots and returns them as the lower 32 of a new value.
    pub(crate) fn split_off(&mut self) -> Self {
        let mut upper = self.clone();
        upper.each_word(|word| *word >>= 32);
        self.each_word(|word| *word &= u64::from(u32::MAX));
        upper
    }

    fn each_word(&mut self, change: impl Fn(&mut u64)) {
        let pages = self.pages.iter_mut().flatten().flat_map(|page| page.iter_mut());
        let rare = self.rare.iter_mut().map(|(_, digits)| digits);
        pages.chain(rare).flatten().for_each(change);
    }
}

fn place(column: u32) -> (usize, usize) {
    let column = column as usize;
    (column / PAGE, column % PAGE)
}

/// Bits `from..to`, both at most 63.
fn span(from: u32, to: u32) -> u64 {
    (1_u64 << to) - (1 << from)
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: levels are kept per slot and column, compared as numbers, and taken away.
    #[test]
    fn levels_are_compared() {
        for kind in [Column::Common, Column::Rare] {
            let mut planes = Planes::default();
            for slot in 0..64 {
                let level = u8::try_from(slot % 16).unwrap();
                if level > 0 {
                    planes.set(kind(9), slot, level);
                }
            }
            for least in 1..16_u8 {
                let expected = (0..64_u64).filter(|slot| slot % 16 >= u64::from(least));
                let expected = expected.fold(0, |mask, slot| mask | 1 << slot);
                assert_eq!(planes.at_least(kind(9), least), expected, "{least}");
            }
            assert_eq!(planes.at_least(kind(8), 1), 0);
            assert_eq!(planes.at_least(kind(1_000), 1), 0);
            (0..64).for_each(|slot| planes.clear(kind(9), slot));
            assert_eq!(planes.at_least(kind(9), 1), 0);
            assert!(planes.rare.is_empty(), "nothing is kept of a rare one that nobody has");
        }
    }

    // Goal: moving and splitting slots keeps every level with its slot, at the edges too.
    #[test]
    fn slots_move_with_their_levels() {
        for (from, to) in [(0, 63), (5, 9), (62, 63), (7, 7), (0, 1)] {
            let mut planes = Planes::default();
            let level = |slot: u32| u8::try_from(slot % 15 + 1).unwrap();
            (0..64).filter(|slot| *slot != to).for_each(|slot| {
                planes.set(COLUMN, slot, level(slot));
            });
            let before = planes.digits(COLUMN);
            planes.move_up(from, to);
            for slot in 0..64_u32 {
                let expected = match slot {
                    _ if slot == from => 0,
                    _ if slot > from && slot <= to => level(slot - 1),
                    _ => level(slot),
                };
                assert_eq!(level_of(&planes, slot), expected, "{from} {to} {slot}");
            }
            planes.move_down(from, to);
            assert_eq!(planes.digits(COLUMN), before, "{from} {to}");
            let upper = planes.split_off();
            for slot in 0..32 {
                assert_eq!(level_of(&upper, slot) == 0, slot + 32 == to);
                assert_eq!(level_of(&upper, slot + 32), 0);
                assert_eq!(level_of(&planes, slot + 32), 0);
            }
        }
    }

    const COLUMN: Column = Column::Common(0);

    fn level_of(planes: &Planes, slot: u32) -> u8 {
        (1..16).rev().find(|level| planes.at_least(COLUMN, *level) >> slot & 1 == 1).unwrap_or(0)
    }
}
