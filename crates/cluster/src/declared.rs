//! What each table of the machine says about itself, and the work on all tables that follows from that.
//!
//! | answer | says |
//! |---|---|
//! | `alone` | what a lone site and its merge do with the table: [`tandem_routing::table::Alone`] |
//! | `erasure` | what erasing a caller does with it: [`tandem_routing::table::Erasing`] |
//! | `index` | [`Plain`], or [`Indexed`] |
//! | `call` | `None`, or for rows that belong to one call `Some(`[`Sent`]`,` [`Yielded`]`,` [`Owners`]`)` |

use std::collections::BTreeSet;

use tandem_routing::table::{Row, Table};

use crate::{
    ids::{ContactId, LegId, TenantId},
    index::Index,
    machine::Machine,
};

/// How a merge sends the rows of a call.
pub(crate) enum Sent<R> {
    /// They go with their call, and replace the cluster's.
    Whole,
    /// The same, but a row for which this is true no longer belongs to the call.
    Unless(fn(&R) -> bool),
    /// `alone/taken_call.rs` has rules of its own for them.
    Apart,
}

/// What becomes of the rows when the other side has their call.
#[derive(PartialEq, Eq)]
pub(crate) enum Yielded {
    Removed,
    /// They go with the legs, which may still have to be hung up, or by the rules of `alone/taken_call.rs`.
    Left,
}

/// Whether the owners of the call's legs are told when a row changes.
#[derive(PartialEq, Eq)]
pub(crate) enum Owners {
    Told,
    Untold,
}

impl<R> Sent<R> {
    pub(crate) const fn is_with_call(&self) -> bool {
        match self {
            Self::Whole | Self::Unless(_) => true,
            Self::Apart => false,
        }
    }

    pub(crate) fn belongs(&self, row: &R) -> bool {
        match self {
            Self::Unless(has_left) => !has_left(row),
            Self::Whole | Self::Apart => true,
        }
    }
}

/// Keeps [`Index`] true to the rows of one table.
pub(crate) trait Indexing<R: Row> {
    fn add_all(index: &mut Index, table: &Table<R>);
}

/// The same for single rows, which a merge puts and removes.
pub(crate) trait IndexingRows<R> {
    fn add(index: &mut Index, row: &R);
    fn remove(index: &mut Index, row: &R);
}

/// The table has no index.
pub(crate) struct Plain;
/// `index.rs` says how the rows are indexed.
pub(crate) struct Indexed;

impl<R: Row> Indexing<R> for Plain {
    fn add_all(_: &mut Index, _: &Table<R>) {}
}

impl<R> IndexingRows<R> for Plain {
    fn add(_: &mut Index, _: &R) {}
    fn remove(_: &mut Index, _: &R) {}
}

/// The key of a row that belongs to a call.
pub(crate) trait CallKey: Sized {
    fn rows_of<'a, R: Row<Key = Self>>(
        call: ContactId,
        table: &'a Table<R>,
        machine: &Machine,
    ) -> Vec<&'a R>;

    /// Adds the contact or the leg that the key names.
    fn add_to(&self, contacts: &mut BTreeSet<ContactId>, legs: &mut BTreeSet<LegId>);
}

impl CallKey for ContactId {
    fn rows_of<'a, R: Row<Key = Self>>(
        call: ContactId,
        table: &'a Table<R>,
        _: &Machine,
    ) -> Vec<&'a R> {
        table.get(&call).into_iter().collect()
    }

    fn add_to(&self, contacts: &mut BTreeSet<ContactId>, _: &mut BTreeSet<LegId>) {
        contacts.insert(*self);
    }
}

impl<Part: Default> CallKey for (ContactId, Part) {
    fn rows_of<'a, R: Row<Key = Self>>(
        call: ContactId,
        table: &'a Table<R>,
        _: &Machine,
    ) -> Vec<&'a R> {
        table.iter_from(&(call, Part::default())).take_while(|row| row.key().0 == call).collect()
    }

    fn add_to(&self, contacts: &mut BTreeSet<ContactId>, _: &mut BTreeSet<LegId>) {
        contacts.insert(self.0);
    }
}

impl CallKey for LegId {
    fn rows_of<'a, R: Row<Key = Self>>(
        call: ContactId,
        table: &'a Table<R>,
        machine: &Machine,
    ) -> Vec<&'a R> {
        machine.legs_of(call).filter_map(|leg| table.get(&leg.id)).collect()
    }

    fn add_to(&self, _: &mut BTreeSet<ContactId>, legs: &mut BTreeSet<LegId>) {
        legs.insert(*self);
    }
}

impl CallKey for (TenantId, LegId) {
    fn rows_of<'a, R: Row<Key = Self>>(
        call: ContactId,
        table: &'a Table<R>,
        machine: &Machine,
    ) -> Vec<&'a R> {
        machine.legs_of(call).filter_map(|leg| table.get(&(leg.tenant, leg.id))).collect()
    }

    fn add_to(&self, _: &mut BTreeSet<ContactId>, legs: &mut BTreeSet<LegId>) {
        legs.insert(self.1);
    }
}

/// [`tandem_routing::tables`], with the answers `index` and `call` besides.
macro_rules! machine_tables {
    (
        $(#[$attribute:meta])*
        pub struct $machine:ident {
            tables {$(
                $(#[$doc:meta])*
                $table:ident: $row:ty {
                    alone: $alone:ident,
                    erasure: $erasure:ident $(($eraser:path))?,
                    index: $index:ident,
                    call: $call:ident $(($sent:expr, $yielded:ident, $owners:ident))?
                },
            )+}
            $($fields:tt)*
        }
    ) => {
        tandem_routing::tables! {
            $(#[$attribute])*
            pub struct $machine {
                tables {$(
                    $(#[$doc])*
                    pub(crate) $table: $row { alone: $alone, erasure: $erasure $(($eraser))? },
                )+}
                $($fields)*
            }
        }

        const _: () = {
            use tandem_routing::table::{Alone, Row};
            use $crate::{
                alone::Rows,
                declared::{
                    CallKey, Indexed, Indexing, IndexingRows, Owners, Plain,
                    Sent::{self, Apart, Unless, Whole},
                    Yielded,
                },
                ids::ContactId,
            };

            $(
                let of_call: Option<Owners> = $call $((Owners::$owners))?;
                assert!(of_call.is_none() || matches!(Alone::$alone, Alone::Merged), "a table of a call must be merged");
            )+

            impl $machine {
                fn index_of_tables(&self) -> Index {
                    let mut index = Index::default();
                    $(<$index as Indexing<$row>>::add_all(&mut index, &self.$table);)+
                    index
                }

                /// Adds the contacts and legs whose owners must be told of the running entry.
                fn add_touched(&self, contacts: &mut BTreeSet<ContactId>, legs: &mut BTreeSet<LegId>) {
                    $($(if Owners::$owners == Owners::Told {
                        self.$table.touched().for_each(|key| key.add_to(contacts, legs));
                    })?)+
                }

                pub(crate) fn send_rows_of_call(&self, call: ContactId, rows: &mut Rows) {
                    $($(
                        let sent: Sent<$row> = $sent;
                        if sent.is_with_call() {
                            let own = CallKey::rows_of(call, &self.$table, self);
                            rows.put(own.into_iter().filter(|row| sent.belongs(row)));
                        }
                    )?)+
                }

                pub(crate) fn take_rows_of_call(&mut self, rows: &Rows) -> Result<(), Rejection> {
                    $($(if Sent::<$row>::is_with_call(&$sent) {
                        for row in rows.all::<$row>()? {
                            if let Some(known) = self.$table.get(&row.key()) {
                                $index::remove(&mut self.index, known);
                            }
                            $index::add(&mut self.index, &row);
                            self.$table.insert(row);
                        }
                    })?)+
                    Ok(())
                }

                pub(crate) fn yield_rows_of_call(&mut self, call: ContactId) {
                    $($(if Yielded::$yielded == Yielded::Removed {
                        let sent: Sent<$row> = $sent;
                        let own = CallKey::rows_of(call, &self.$table, self).into_iter();
                        for key in own.filter(|row| sent.belongs(row)).map(Row::key).collect::<Vec<_>>() {
                            let row = self.$table.remove(&key).expect("the row was just found");
                            $index::remove(&mut self.index, row);
                        }
                    })?)+
                }
            }
        };
    };
}

pub(crate) use machine_tables;
