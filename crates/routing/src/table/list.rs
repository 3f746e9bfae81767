//! The one list of a state's tables, from which everything follows that must reach all of them.

use crate::{ids::TenantId, name::CallerNumber};

/// What a site that serves alone, and its merge, do with a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Alone {
    /// The site gets the rows, and changes none. The simulation checks that.
    Read,
    /// The site gets the rows, and the merge brings its changes to the cluster.
    Merged,
    /// The site gets the rows, and changes them for itself. The merge drops those changes.
    Local,
    /// The site counts from zero, and the merge adds its sums to the cluster's.
    Added,
    /// The site does not get the rows, because only the cluster may act on them. The merge brings none.
    LeftOut,
}

impl Alone {
    #[must_use]
    pub const fn is_copied(self) -> bool {
        match self {
            Self::Read | Self::Merged | Self::Local => true,
            Self::Added | Self::LeftOut => false,
        }
    }
}

/// What erasing a caller does with a table of the state `S`.
#[derive(Debug)]
pub enum Erasing<S> {
    /// The rows say nothing about a caller.
    NoCaller,
    /// The rows go when their call or their time is over. What the history keeps of them is erased there.
    Passing,
    /// The rows stay. A comment at the table says why.
    Kept,
    /// This function removes the caller, given all spellings of their number.
    By(fn(&mut S, TenantId, &[CallerNumber])),
}

/// Declares a struct of tables and other fields, with the methods that go through all its tables.
///
/// The line `name: Row { alone: …, erasure: … }` declares the field `name: Table<Row>`, with its answers of [`Alone`] and
/// [`Erasing`]. That is enough for the table to be committed, undone, written, converted, loaded and copied.
///
/// The tables must be listed in the order of their numbers
/// ([`TableTag`](crate::table::TableTag)), because every program must convert rows in the same order.
#[macro_export]
macro_rules! tables {
    (
        $(#[$attribute:meta])*
        pub struct $state:ident {
            tables {$(
                $(#[$table_doc:meta])*
                $table_vis:vis $table:ident: $row:ty { alone: $alone:ident, erasure: $erasure:ident $(($eraser:path))? },
            )+}
            $($(#[$field_doc:meta])* $field_vis:vis $field:ident: $type:ty,)*
        }
    ) => {
        $(#[$attribute])*
        pub struct $state {
            $($(#[$table_doc])* $table_vis $table: $crate::table::Table<$row>,)+
            $($(#[$field_doc])* $field_vis $field: $type,)*
        }

        const _: () = {
            use $crate::{
                digest::Digest,
                ids::{GroupId, TenantId},
                name::CallerNumber,
                table::{Alone, Erasing, Pass, Row, RowChange, RowError},
            };

            let numbers = [$(<$row>::TABLE as u8),+];
            let mut at = 1;
            while at < numbers.len() {
                assert!(numbers[at - 1] < numbers[at], "list the tables in the order of their numbers");
                at += 1;
            }

            impl $state {
                /// What a lone site does with the table of this number, if it is one of these.
                #[must_use]
                pub const fn declared_alone(tag: u8) -> Option<Alone> {
                    $(if tag == <$row>::TABLE as u8 {
                        return Some(Alone::$alone);
                    })+
                    None
                }

                /// Removes a caller from these tables, as each has declared.
                pub fn erase_in_tables(&mut self, tenant: TenantId, spellings: &[CallerNumber]) {
                    for erasing in [$(Erasing::<Self>::$erasure $(($eraser))?),+] {
                        if let Erasing::By(erase) = erasing {
                            erase(self, tenant, spellings);
                        }
                    }
                }

                pub(crate) fn commit_tables(&mut self) {
                    $(self.$table.commit();)+
                }

                pub(crate) fn undo_tables(&mut self) {
                    $(self.$table.undo();)+
                }

                pub(crate) fn take_table_changes(
                    &mut self,
                    group: GroupId,
                    machine_version: u16,
                    digest: &mut Digest,
                    changes: &mut Vec<RowChange>,
                ) {
                    $(self.$table.take_changes(group, machine_version, digest, changes);)+
                }

                pub(crate) fn convert_tables(
                    &mut self,
                    group: GroupId,
                    pass: &mut Pass,
                    digest: &mut Digest,
                    changes: &mut Vec<RowChange>,
                ) {
                    $(self.$table.convert(group, pass, digest, changes);)+
                }

                /// Returns `None` when none of these tables has the number `tag`.
                pub(crate) fn load_into_table(
                    &mut self,
                    tag: u8,
                    key: &[u8],
                    value: &[u8],
                    digest: &mut Digest,
                ) -> Option<Result<(), RowError>> {
                    $(if tag == <$row>::TABLE as u8 {
                        return Some(self.$table.load(key, value, digest));
                    })+
                    None
                }

                pub(crate) fn forget_journals(&mut self) {
                    $(self.$table.forget_journal();)+
                }

                pub(crate) fn rows_of_tables(
                    &self,
                    group: GroupId,
                ) -> impl Iterator<Item = (Vec<u8>, Vec<u8>)> {
                    // A chain of so many iterators would be a type too deep for the compiler.
                    [$(Box::new(self.$table.stored_rows(group)) as Box<dyn Iterator<Item = _> + Send>),+]
                        .into_iter()
                        .flatten()
                }
            }
        };
    };
}
