//! The ordered maps in which tables keep their rows.
//!
//! Most keys are consecutive numbers, and such a row is found by its number without a search. Rows with other
//! keys go into a search tree.

use std::{collections::BTreeMap, fmt::Debug, marker::PhantomData, sync::Arc};

use crate::ids::{AgentId, CalendarId, ContactId, OfferNumber, QueueId, SiteId, SkillId, TenantId};

/// An ordered map, as far as tables need one.
pub trait RowMap<K, V>: Debug + Clone + Default {
    /// The value with this key.
    fn get(&self, key: &K) -> Option<&V>;
    /// The value with this key, to change it.
    fn get_mut(&mut self, key: &K) -> Option<&mut V>;
    /// Adds a value; the one that had this key.
    fn insert(&mut self, key: K, value: V) -> Option<V>;
    /// Takes a value out.
    fn remove(&mut self, key: &K) -> Option<V>;
    /// How many values.
    fn len(&self) -> usize;
    /// True when there is none.
    fn is_empty(&self) -> bool {
        self.len() == 0
    }
    /// All, in the order of their keys.
    fn values<'a>(&'a self) -> impl DoubleEndedIterator<Item = &'a V>
    where
        V: 'a;
    /// Those with this key or a later one, in their order.
    fn values_from<'a>(
        &'a self,
        start: &K,
    ) -> impl DoubleEndedIterator<Item = &'a V> + use<'a, Self, K, V>
    where
        V: 'a;
}

/// A search tree, which takes any keys.
#[derive(Debug, Clone)]
pub struct Ordered<K, V>(BTreeMap<K, V>);

impl<K, V> Default for Ordered<K, V> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord + Clone + Debug, V: Clone + Debug> RowMap<K, V> for Ordered<K, V> {
    fn get(&self, key: &K) -> Option<&V> {
        self.0.get(key)
    }
    fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        self.0.get_mut(key)
    }
    fn insert(&mut self, key: K, value: V) -> Option<V> {
        self.0.insert(key, value)
    }
    fn remove(&mut self, key: &K) -> Option<V> {
        self.0.remove(key)
    }
    fn len(&self) -> usize {
        self.0.len()
    }
    fn values<'a>(&'a self) -> impl DoubleEndedIterator<Item = &'a V>
    where
        V: 'a,
    {
        self.0.values()
    }
    fn values_from<'a>(
        &'a self,
        start: &K,
    ) -> impl DoubleEndedIterator<Item = &'a V> + use<'a, K, V>
    where
        V: 'a,
    {
        self.0.range(start..).map(|(_, value)| value)
    }
}

/// A key that is a number, given out one after the other within a group.
pub trait Serial: Copy + Debug {
    /// Sorts first.
    fn group(self) -> u16 {
        0
    }
    /// Sorts within the group.
    fn number(self) -> u64;
}

macro_rules! serial {
    ($($id:ident),*) => {
        $(impl Serial for $id {
            fn number(self) -> u64 {
                self.0.into()
            }
        })*
    };
}

serial!(AgentId, CalendarId, OfferNumber, QueueId, SiteId, SkillId, TenantId);

impl Serial for ContactId {
    fn group(self) -> u16 {
        self.group.0
    }
    fn number(self) -> u64 {
        self.ordinal.0
    }
}

/// Values of one page, and pages of one rack: powers of two.
const PAGE: usize = 64;
const RACK: usize = 512;

/// For keys that are numbers. Old numbers may have gone but for a few: pages and racks without values are not
/// kept. Copies share their pages until one of them changes something there.
#[derive(Debug, Clone)]
pub struct Numbered<K, V> {
    racks: BTreeMap<(u16, u64), Pages<V>>,
    len: usize,
    keys: PhantomData<K>,
}

#[derive(Debug, Clone)]
struct Pages<V> {
    /// The list ends with the last page that is needed.
    pages: Vec<Option<Arc<Page<V>>>>,
    /// Pages that are there.
    live: usize,
}

#[derive(Debug, Clone)]
struct Page<V> {
    slots: [Option<V>; PAGE],
    /// Values that are there.
    live: usize,
}

impl<K, V> Default for Numbered<K, V> {
    fn default() -> Self {
        Self { racks: BTreeMap::new(), len: 0, keys: PhantomData }
    }
}

/// Rack, page, slot.
fn place(key: impl Serial) -> ((u16, u64), usize, usize) {
    let number = key.number();
    let (page, slot) = (number / PAGE as u64, number % PAGE as u64);
    let (rack, page) = (page / RACK as u64, page % RACK as u64);
    ((key.group(), rack), page as usize, slot as usize)
}

impl<K: Serial, V: Clone + Debug> RowMap<K, V> for Numbered<K, V> {
    fn get(&self, key: &K) -> Option<&V> {
        let (rack, page, slot) = place(*key);
        self.racks.get(&rack)?.pages.get(page)?.as_ref()?.slots[slot].as_ref()
    }

    fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let (rack, page, slot) = place(*key);
        let page = self.racks.get_mut(&rack)?.pages.get_mut(page)?.as_mut()?;
        Arc::make_mut(page).slots[slot].as_mut()
    }

    fn insert(&mut self, key: K, value: V) -> Option<V> {
        let (rack, page, slot) = place(key);
        let rack = self.racks.entry(rack).or_insert_with(|| Pages { pages: Vec::new(), live: 0 });
        if rack.pages.len() <= page {
            rack.pages.resize_with(page + 1, || None);
        }
        let page = rack.pages.get_mut(page)?;
        if page.is_none() {
            rack.live += 1;
        }
        let new = || Arc::new(Page { slots: [const { None }; PAGE], live: 0 });
        let page = Arc::make_mut(page.get_or_insert_with(new));
        let before = page.slots[slot].replace(value);
        if before.is_none() {
            page.live += 1;
            self.len += 1;
        }
        before
    }

    fn remove(&mut self, key: &K) -> Option<V> {
        let (at, page, slot) = place(*key);
        let rack = self.racks.get_mut(&at)?;
        let kept = rack.pages.get_mut(page)?;
        let page = Arc::make_mut(kept.as_mut()?);
        let value = page.slots[slot].take()?;
        self.len -= 1;
        page.live -= 1;
        if page.live == 0 {
            *kept = None;
            rack.live -= 1;
            if rack.live == 0 {
                self.racks.remove(&at);
            }
        }
        Some(value)
    }

    fn len(&self) -> usize {
        self.len
    }

    fn values<'a>(&'a self) -> impl DoubleEndedIterator<Item = &'a V>
    where
        V: 'a,
    {
        let pages = self.racks.values().flat_map(|rack| rack.pages.iter().flatten());
        pages.flat_map(|page| page.slots.iter().flatten())
    }

    fn values_from<'a>(
        &'a self,
        start: &K,
    ) -> impl DoubleEndedIterator<Item = &'a V> + use<'a, K, V>
    where
        V: 'a,
    {
        let (first, first_page, first_slot) = place(*start);
        let racks = self.racks.range(first..);
        racks.flat_map(move |(at, rack)| {
            let begin = if *at == first { first_page } else { 0 };
            let pages = rack.pages.get(begin..).unwrap_or_default().iter().enumerate();
            pages.flat_map(move |(after, page)| {
                let is_first = *at == first && after == 0;
                let slots = page.as_ref().map_or(&[][..], |page| &page.slots[..]);
                let begin = if is_first { first_slot } else { 0 };
                slots.get(begin..).unwrap_or_default().iter().flatten()
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{GroupId, Ordinal};

    // Goal: rows by number are an ordered map: the same answers as a search tree's for any sequence of changes,
    // over pages, racks and groups; nothing empty is kept.
    #[test]
    fn numbers_are_an_ordered_map() {
        let key = |n: u64| ContactId {
            group: GroupId(u16::try_from(n % 3).unwrap()),
            ordinal: Ordinal([n, n * 61, n * 40_001][(n % 7 % 3) as usize]),
        };
        let (mut own, mut tree) = (Numbered::default(), Ordered::default());
        let mut dice = tandem_seed::Dice::new(tandem_seed::seed());
        for step in 0..20_000_u64 {
            let at = key(dice.below(300));
            match dice.below(16) {
                0..8 => assert_eq!(own.insert(at, step), tree.insert(at, step)),
                8..15 => assert_eq!(own.remove(&at), tree.remove(&at)),
                _ => {
                    if let Some(value) = own.get_mut(&at) {
                        *value += 1;
                    }
                    tree.get_mut(&at).into_iter().for_each(|value| *value += 1);
                    assert!(own.values().eq(tree.values()));
                    assert!(own.values().rev().eq(tree.values().rev()));
                    assert!(own.values_from(&at).eq(tree.values_from(&at)));
                    assert!(own.values_from(&at).rev().eq(tree.values_from(&at).rev()));
                }
            }
            assert_eq!((own.get(&at), own.len()), (tree.get(&at), tree.len()));
        }
        let all: Vec<u64> = (0..300).collect();
        all.iter().for_each(|n| assert_eq!(own.remove(&key(*n)), tree.remove(&key(*n))));
        assert!(own.racks.is_empty() && own.is_empty());
    }
}
