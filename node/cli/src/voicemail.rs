//! `tandem contact messages` and `tandem contact voicemail`.

use std::{
    fs,
    io::{self, Write},
    os::unix::fs::{OpenOptionsExt, PermissionsExt},
    path::Path,
};

use tandem_proto::api::v1::{ListContactsReply, ShowContactRequest};

use super::{
    CliError, Form, Reading,
    connect::Session,
    output::{self, duration, or_dash},
};
use tandem_node::{prompts, rpc::contacts_client::ContactsClient};

pub(super) fn table(reply: &ListContactsReply) -> String {
    let rows = reply.contacts.iter().map(|contact| {
        let length_ms = contact.visit.as_ref().and_then(|visit| visit.voicemail_ms);
        [
            contact.id.clone(),
            contact.queue.clone(),
            duration(contact.waited_ms),
            duration(length_ms.unwrap_or_default().next_multiple_of(1_000)),
            contact.caller.clone(),
            or_dash(&contact.agent),
        ]
    });
    let text = output::table(["contact", "queue", "waited", "length", "caller", "agent"], rows);
    if reply.more { format!("{text}\nthere are more: raise --limit") } else { text }
}

pub(super) async fn save(
    session: &Session,
    form: Form,
    id: String,
    to: &Path,
    reading: Reading,
) -> Result<(), CliError> {
    let (consistency, tenant) = (reading.consistency.into(), session.tenant());
    let request = ShowContactRequest { consistency, id, tenant };
    let reply = session.look(&request, ContactsClient::get_voicemail).await?;
    write_private(to, &prompts::wav(&reply.audio))
        .map_err(|error| CliError::Local(format!("{} cannot be written: {error}", to.display())))?;
    output::print(form, &reply, |reply| {
        let length = duration(reply.length_ms.next_multiple_of(1_000));
        let caller = if reply.caller.is_empty() { "a withheld number" } else { &reply.caller };
        format!("{} holds the message of {length} from {}", to.display(), caller.escape_debug())
    })
}

fn write_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file =
        fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    // A file that was there has kept its rights. Those of a pipe or device are not ours to change.
    if file.metadata()?.is_file() {
        file.set_permissions(fs::Permissions::from_mode(0o600))?;
    }
    file.write_all(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: nobody else can read a saved message, also where a readable file had its name.
    #[test]
    fn messages_are_private() {
        let dir = tempfile::tempdir().expect("a folder");
        let (new, old) = (dir.path().join("new.wav"), dir.path().join("old.wav"));
        fs::write(&old, b"something longer").expect("written");
        fs::set_permissions(&old, fs::Permissions::from_mode(0o644)).expect("changed");
        for path in [new, old] {
            write_private(&path, b"voice").expect("written");
            assert_eq!(fs::read(&path).expect("read"), b"voice");
            assert_eq!(fs::metadata(&path).expect("there").permissions().mode() & 0o777, 0o600);
        }
    }
}
