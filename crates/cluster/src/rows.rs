//! Declares the rows of tables that have only their first version.

/// Each line has a row's type, its key's type, its tenant and key, and the bytes of the key on disk.
macro_rules! rows {
    ($($row:ident by $key:ty: |$it:ident| ($tenant:expr, $of:expr), |$id:pat_param| $bytes:expr;)+) => {$(
        impl tandem_routing::table::Row for $row {
            type Key = $key;
            type RowMap<V: Clone + std::fmt::Debug> = tandem_routing::row_map::Ordered<$key, V>;
            const TABLE: tandem_routing::table::TableTag = tandem_routing::table::TableTag::$row;
            const VERSION: u8 = 1;

            fn key(&self) -> $key {
                let $it = self;
                $of
            }
            fn tenant(&self) -> $crate::ids::TenantId {
                #[allow(unused_variables, reason = "some rows belong to the cluster")]
                let $it = self;
                $tenant
            }
            fn write_key($id: &$key, to: &mut Vec<u8>) {
                to.extend($bytes);
            }
        }
    )+};
}

pub(crate) use rows;
