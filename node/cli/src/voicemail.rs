//! `tandem contact messages` and `tandem contact voicemail`.

use std::{io::Write, path::Path};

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
    output::private_file(to)
        .and_then(|mut file| file.write_all(&prompts::wav(&reply.audio)))
        .map_err(|error| CliError::Local(format!("{} cannot be written: {error}", to.display())))?;
    output::print(form, &reply, |reply| {
        let length = duration(reply.length_ms.next_multiple_of(1_000));
        let caller = if reply.caller.is_empty() { "a withheld number" } else { &reply.caller };
        format!("{} holds the message of {length} from {}", to.display(), caller.escape_debug())
    })
}
