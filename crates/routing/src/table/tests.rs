//! What tables do with commands, entries and versions.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::*;
use crate::{encode, row_map::Ordered};

/// The machine version with which accounts have an amount.
const AMOUNT_SINCE: u16 = 5;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Account {
    id: u32,
    amount: u64,
}

impl Table<Account> {
    fn plain(&self) -> Vec<Account> {
        self.iter().cloned().collect()
    }
}

impl Row for Account {
    type Key = u32;
    type RowMap<V: Clone + Debug> = Ordered<u32, V>;
    const TABLE: TableTag = TableTag::Counters;
    const VERSION: u8 = 2;

    fn key(&self) -> u32 {
        self.id
    }
    fn tenant(&self) -> TenantId {
        // An amount of 77 is another tenant's.
        TenantId(if self.amount == 77 { 8 } else { 7 })
    }
    fn write_key(key: &u32, to: &mut Vec<u8>) {
        to.extend_from_slice(&key.to_be_bytes());
    }
    fn version_under(machine_version: u16) -> u8 {
        if machine_version < AMOUNT_SINCE { 1 } else { 2 }
    }
    fn encode_as(&self, version: u8, to: &mut Vec<u8>) -> Option<()> {
        match version {
            1 => encode::append(&self.id, to),
            2 => encode::append(self, to),
            _ => return None,
        }
        Some(())
    }
    fn decode_older(version: u8, body: &[u8]) -> Option<Self> {
        // Version 1 had no amount.
        (version == 1).then_some(())?;
        let (id, []) = postcard::take_from_bytes::<u32>(body).ok()? else { return None };
        Some(Self { id, amount: 0 })
    }
}

const GROUP: GroupId = GroupId(1);

fn changes(table: &mut Table<Account>, digest: &mut Digest) -> Vec<RowChange> {
    changes_under(AMOUNT_SINCE, table, digest)
}

fn changes_under(
    machine_version: u16,
    table: &mut Table<Account>,
    digest: &mut Digest,
) -> Vec<RowChange> {
    let mut out = Vec::new();
    table.take_changes(GROUP, machine_version, digest, &mut out);
    out
}

// Goal: undo restores inserted, changed and removed rows, and leaves no change behind.
#[test]
fn an_undone_command_never_happened() {
    let (mut table, mut digest) = (Table::default(), Digest::default());
    table.insert(Account { id: 1, amount: 10 });
    table.insert(Account { id: 2, amount: 20 });
    table.commit();
    assert_eq!(changes(&mut table, &mut digest).len(), 2);
    let before = (table.plain(), digest);

    table.insert(Account { id: 3, amount: 30 });
    table.update(&1, |row| row.amount = 11);
    table.update(&1, |row| row.amount = 12);
    assert_eq!(table.remove(&2).map(|row| row.amount), Some(20));
    table.remove(&3);
    table.undo();
    assert_eq!(changes(&mut table, &mut digest), vec![]);
    assert_eq!((table.plain(), digest), before);
}

// Goal: an entry of several commands writes each row once, with its last value; the digest
// equals that of a table loaded from the written rows.
#[test]
fn an_entry_writes_last_values_and_the_digest_follows() {
    let (mut table, mut digest) = (Table::default(), Digest::default());
    let mut disk = BTreeMap::new();
    let mut step = |table: &mut Table<Account>, digest: &mut Digest, count: usize| {
        let out = changes(table, digest);
        assert_eq!(out.len(), count);
        for RowChange { key, value, was } in out {
            assert_eq!(was == Was::Present, disk.contains_key(&key));
            match value {
                Some(value) => disk.insert(key, value),
                None => disk.remove(&key),
            };
        }
        let (mut loaded, mut fresh) = (Table::<Account>::default(), Digest::default());
        for (key, value) in &disk {
            loaded.load(key, value, &mut fresh).unwrap();
        }
        assert_eq!((loaded.plain(), fresh), (table.plain(), *digest));
    };
    for id in 0..4 {
        table.insert(Account { id, amount: 1 });
        table.commit();
    }
    step(&mut table, &mut digest, 4);
    table.update(&0, |row| row.amount = 5);
    table.commit();
    table.update(&0, |row| row.amount = 1); // back again: no change
    table.commit();
    table.update(&1, |row| row.amount = 6);
    table.commit();
    table.remove(&2);
    table.commit();
    table.insert(Account { id: 9, amount: 1 });
    table.commit();
    table.remove(&9); // came and went within the entry
    table.commit();
    step(&mut table, &mut digest, 2);
    table.remove(&3);
    table.commit();
    table.insert(Account { id: 3, amount: 77 }); // belongs to another tenant now: two keys change
    table.commit();
    step(&mut table, &mut digest, 2);
}

// Goal: older versions are converted, newer ones and damage are refused with their reason.
#[test]
fn versions_and_damage() {
    assert_eq!(decode_row::<Account>(&[1, 5]), Ok(Account { id: 5, amount: 0 }));
    assert_eq!(decode_row::<Account>(&[2, 5, 6]), Ok(Account { id: 5, amount: 6 }));
    assert!(matches!(
        decode_row::<Account>(&[3, 5, 6]),
        Err(RowError::NewerVersion { version: 3, known: 2, .. })
    ));
    for bad in [&[][..], &[2], &[2, 5], &[2, 5, 6, 7]] {
        assert!(matches!(decode_row::<Account>(bad), Err(RowError::Damaged { .. })), "{bad:?}");
    }
}

type Disk = BTreeMap<Vec<u8>, Vec<u8>>;

fn write(disk: &mut Disk, changes: Vec<RowChange>) {
    for RowChange { key, value, was } in changes {
        assert_eq!(was == Was::Present, disk.contains_key(&key));
        match value {
            Some(value) => disk.insert(key, value),
            None => disk.remove(&key),
        };
    }
}

/// The digest as whoever wrote the rows had it.
fn digest_of(disk: &Disk) -> Digest {
    let mut digest = Digest::default();
    disk.iter().for_each(|(key, value)| digest.add(row_hash(key, value)));
    digest
}

fn open(disk: &Disk) -> (Table<Account>, Digest) {
    let (mut table, mut digest) = (Table::default(), Digest::default());
    disk.iter().for_each(|(key, value)| table.load(key, value, &mut digest).unwrap());
    (table, digest)
}

/// Accounts as the program before this one has written them.
fn old_disk(ids: std::ops::Range<u32>) -> Disk {
    let row = |id: u32| {
        let key = row_key(GROUP, TableTag::Counters, TenantId(7), &id.to_be_bytes());
        (key, [&[1][..], &encode::to_bytes(&id)].concat())
    };
    ids.map(row).collect()
}

// Goal: a program with a new row format opens what the one before has written: the digest is that of the stored bytes, and
// rows are shown as they are stored.
#[test]
fn old_rows_count_as_they_are_stored() {
    let disk = old_disk(0..3);
    let (table, digest) = open(&disk);
    assert_eq!(digest, digest_of(&disk));
    assert_eq!(table.plain(), [0, 1, 2].map(|id| Account { id, amount: 0 }));
    assert_eq!(table.stored_rows(GROUP).collect::<Disk>(), disk);
}

// Goal: while the old machine version is in force, rows are written as its programs write them; from the new one on in the
// new form.
#[test]
fn rows_are_written_in_the_version_in_force() {
    let (mut table, mut digest) = open(&Disk::new());
    let mut disk = Disk::new();
    for id in 0..3 {
        table.insert(Account { id, amount: 0 });
        table.commit();
    }
    write(&mut disk, changes_under(AMOUNT_SINCE - 1, &mut table, &mut digest));
    assert_eq!(disk, old_disk(0..3));
    table.update(&1, |row| row.amount = 9);
    table.commit();
    write(&mut disk, changes(&mut table, &mut digest));
    let versions: Vec<u8> = disk.values().map(|value| value[0]).collect();
    assert_eq!(versions, [1, 2, 1]);
    assert_eq!(digest, digest_of(&disk));
}

// Goal: a row that was touched and is as it was stays as it is stored, so that programs which touch different rows agree;
// one of which the old version cannot tell what has changed is written.
#[test]
fn touched_rows_of_an_old_version_stay() {
    let mut disk = old_disk(0..3);
    let (mut table, mut digest) = open(&disk);
    table.update(&0, |row| row.amount = 0);
    table.commit();
    table.remove(&1);
    table.commit();
    table.insert(Account { id: 1, amount: 0 });
    table.commit();
    assert_eq!(changes(&mut table, &mut digest), []);
    assert_eq!(table.stored_rows(GROUP).collect::<Disk>(), disk);
    table.update(&2, |row| row.amount = 1);
    table.commit();
    let out = changes(&mut table, &mut digest);
    assert_eq!(out.len(), 1);
    write(&mut disk, out);
    assert_eq!((open(&disk).1, open(&disk).0.plain()), (digest, table.plain()));
}

/// A pass over so many rows; where the next one goes on.
fn pass(
    table: &mut Table<Account>,
    digest: &mut Digest,
    disk: &mut Disk,
    next: Place,
    (rows, bytes): (usize, usize),
) -> Option<Place> {
    let mut pass = Pass::new(AMOUNT_SINCE - 1, AMOUNT_SINCE, next, rows, bytes);
    let mut changes = Vec::new();
    table.convert(GROUP, &mut pass, digest, &mut changes);
    assert!(changes.len() <= rows);
    write(disk, changes);
    assert_eq!((*digest, &*disk), (digest_of(disk), &table.stored_rows(GROUP).collect()));
    pass.rest()
}

// Goal: a conversion looks at so many rows an entry and no more, by count and by bytes, rows that are new already
// included; it ends, and leaves no old row.
#[test]
fn a_conversion_goes_in_bounded_steps() {
    let mut disk = old_disk(0..10);
    let (mut table, mut digest) = open(&disk);
    table.update(&4, |row| row.amount = 1);
    table.commit();
    write(&mut disk, changes(&mut table, &mut digest));
    let is_new = |disk: &Disk| disk.values().filter(|value| value[0] == 2).count();
    let mut next = Some(Place::default());
    // The limit in bytes lets the row through that reaches it.
    for (room, new) in [((3, 99), 4), ((3, 99), 6), ((3, 4), 8), ((2, 99), 10)] {
        next = pass(&mut table, &mut digest, &mut disk, next.unwrap(), room);
        assert_eq!(is_new(&disk), new);
    }
    assert_eq!(next, None);
    assert_eq!(open(&disk).0.plain(), table.plain());
}

// Goal: nothing is looked at where the version of the rows is the same under both machine versions.
#[test]
fn other_tables_are_skipped() {
    let mut disk = old_disk(0..3);
    let (mut table, mut digest) = open(&disk);
    let before = disk.clone();
    for (from, to) in [(AMOUNT_SINCE, AMOUNT_SINCE + 1), (0, AMOUNT_SINCE - 1)] {
        let mut pass = Pass::new(from, to, Place::default(), 0, 0);
        table.convert(GROUP, &mut pass, &mut digest, &mut Vec::new());
        assert_eq!(pass.rest(), None);
    }
    // As for a state that is written anew.
    let (mut whole, mut changes) = (Pass::whole(AMOUNT_SINCE + 1), Vec::new());
    table.convert(GROUP, &mut whole, &mut digest, &mut changes);
    write(&mut disk, changes);
    assert_eq!((whole.rest(), digest), (None, digest_of(&disk)));
    assert!(disk != before && disk.values().all(|value| value[0] == 2));
}
