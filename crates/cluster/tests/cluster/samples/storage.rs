//! Samples of what machine version 22 has brought: storages, and what lies in them.

use serde::{Serialize, de::DeserializeOwned};
use tandem_cluster::{
    command::Command,
    ids::Ordinal,
    recording::{
        Stretch,
        catalog::{Fact, Stored},
        sent::{News, Note, Phase, Sent},
        storage::{
            Addressing, ErasureNote, Refounded, Storage, StorageCommand, Takes, UnsentErasure,
        },
    },
};
use tandem_routing::{
    name::CallerNumber,
    time::{ClusterTime, UtcMillis},
};

use super::{Samples, hex, recording::made};
use crate::{
    common::{TENANT, name},
    storage::{STORAGE, edition, sent, settings},
};

fn check<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(label: &str, value: &T) {
    let now = postcard::to_stdvec(value).unwrap();
    let kept = Samples::read("storage-since-22.hex").expect(label, &now);
    assert_eq!(postcard::from_bytes::<T>(&kept).as_ref(), Ok(value), "{label} is read differently");
    assert_eq!(hex(&kept), hex(&now), "{label} is written differently");
}

// Goal: these commands, rows, facts and notes are read and written as they always were.
#[test]
fn storages_keep_their_encoding() {
    let (storage, id, contact) = (STORAGE, Ordinal(9), made().about.contact);
    let sent = Sent { erased: vec![Stretch::WHOLE], is_held: true, ..sent(3) };
    let note = ErasureNote {
        tenant: name("acme"),
        spellings: vec![CallerNumber::new("+441632960001")],
        asked: ClusterTime(7),
        asked_utc: UtcMillis(8),
    };
    let commands = [
        StorageCommand::Put(settings()),
        StorageCommand::Remove { storage, name: name("main") },
        StorageCommand::Report { contact, news: News::Tidied(edition(4)) },
        StorageCommand::ReportErasureSent { storage, id },
        StorageCommand::RepeatErasure { storage, edition: Some(edition(5)), note: note.clone() },
        StorageCommand::SkipOrdinals(id),
    ];
    let commands = commands.map(Command::from);
    assert!(commands.iter().all(|command| command.since() == tandem_routing::versions::FLOOR));
    check("commands", &commands);
    let refounded = Some(Refounded { time: ClusterTime(1), ordinal: Ordinal(2) });
    check("storage", &Storage { settings: settings(), refounded, repeated: edition(6) });
    check("unsent_erasure", &UnsentErasure { storage, id, tenant: TENANT, note });
    check("note", &Note { tenant: Some(name("acme")), made: made(), sent: sent.clone() });
    let news = [
        News::Sent { follows: Some(edition(1)), sent: sent.clone() },
        News::Found { follows: None, sent },
        News::Tidied(edition(1)),
        News::Recalled(edition(1), Stored::default()),
        News::Left(edition(1)),
        News::Expired(edition(1)),
    ];
    check("facts", &news.map(Fact::Storage));
    let phases = [Phase::Untidy, Phase::Tidy, Phase::Recalled, Phase::Expired];
    let takes = [Takes::Both, Takes::Recordings, Takes::Backups];
    check("states", &(phases, takes, [Addressing::Path, Addressing::Host]));
}
