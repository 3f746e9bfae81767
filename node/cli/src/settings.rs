//! `show` and `set` of anything that has settings, and what `put` says of the settings that it removes.

use std::collections::BTreeMap;

use tandem_proto::api::v1::{
    ChangeSettingsRequest, ConfigFieldChange, PutReply, SettingChange, ShowSettingsReply,
    ShowSettingsRequest, preview_change_request::Change as Previewed,
    setting_change::Edit as Asked,
};
use tandem_routing::{
    ids::TenantId,
    settings::{Change, Edit, Entry, Kind, Setting, Shape, Values, campaign},
    versions::FLOOR,
};

use super::{
    CliError, Form, Reading,
    connect::Session,
    options::{Put, Set, is_prefixes},
    output, warnings,
};
use tandem_node::{
    center_config::{
        notation::{Notation, notations, with_defaults},
        text,
    },
    rpc::settings_client::SettingsClient,
};

pub(super) async fn show(
    session: &Session,
    form: Form,
    (kind, name): (Kind, String),
    reading: Reading,
) -> Result<(), CliError> {
    let (consistency, tenant) = (reading.consistency.into(), owner(session, kind));
    let request = ShowSettingsRequest { consistency, kind: kind.word().to_owned(), name, tenant };
    let reply = read(session, request).await?;
    output::print(form, &reply, |reply: &ShowSettingsReply| {
        let values = values(kind, reply.settings.iter().map(|(key, text)| (key, Some(text))));
        let row = |notation: Notation| {
            [notation.option.name.to_owned(), output::or_dash(&notation.items(&values).join(", "))]
        };
        output::table(["setting", "value"], notations(kind).into_iter().map(row))
    })
}

pub(super) async fn read(
    session: &Session,
    request: ShowSettingsRequest,
) -> Result<ShowSettingsReply, CliError> {
    session.look(&request, SettingsClient::show).await
}

pub(super) async fn set<E: Entry>(
    session: &Session,
    form: Form,
    name: String,
    options: &Set<E>,
) -> Result<(), CliError> {
    if options.0.is_empty() {
        return Err(CliError::Local("name a setting to change: --help lists them".to_owned()));
    }
    let request = request(session, E::KIND, name, &options.0);
    let (changes, reply) = change(session, request).await?;
    output::print(form, &reply, |reply| {
        let lines = differences(E::KIND, &changes).into_iter().map(|it| it.line());
        lines.chain([done(reply)]).collect::<Vec<_>>().join("\n")
    })
}

/// `put` of a trunk, a phone, a team or a campaign. It resets each setting that it knows by name, so one of a later release
/// stays. So do a campaign's protections.
pub(super) async fn put<E: Entry>(
    session: &Session,
    form: Form,
    name: String,
    options: &Put<E>,
) -> Result<(), CliError> {
    let (values, _) = options.values()?;
    let assign = |setting: &Setting| Change {
        key: setting.key.to_owned(),
        edit: values.get(setting.key).cloned().map_or(Edit::Reset, Edit::Set),
    };
    let mut settings: Vec<&Setting> = E::KIND.settings().iter().skip(1).collect();
    if E::KIND == Kind::Campaign {
        let protects = |key| campaign::PROTECTIONS.iter().any(|setting| setting.key == key);
        settings.retain(|setting| !protects(setting.key) || values.contains_key(setting.key));
    }
    let is_new = |setting: &Setting| setting.since > FLOOR;
    if settings.iter().any(|setting| is_new(setting)) {
        // During an upgrade the cluster refuses even to reset a new setting. So it is reset only where it has a value.
        let (kind, tenant) = (E::KIND.word().to_owned(), owner(session, E::KIND));
        let request = ShowSettingsRequest {
            kind,
            name: name.clone(),
            tenant,
            ..ShowSettingsRequest::default()
        };
        let stored = match read(session, request).await {
            Ok(reply) => reply.settings,
            // It does not exist yet. The change itself gets any other refusal again.
            Err(CliError::Refused(_)) => BTreeMap::new(),
            Err(error) => return Err(error),
        };
        settings.retain(|setting| {
            !is_new(setting) || values.contains_key(setting.key) || stored.contains_key(setting.key)
        });
    }
    let changes: Vec<Change> = settings.into_iter().map(assign).collect();
    create::<E>(session, form, name, &changes).await
}

/// Creates a thing if it is missing, and changes it.
pub(super) async fn create<E: Entry>(
    session: &Session,
    form: Form,
    name: String,
    changes: &[Change],
) -> Result<(), CliError> {
    let request =
        ChangeSettingsRequest { create: true, ..request(session, E::KIND, name, changes) };
    let (changes, reply) = change(session, request).await?;
    tell_removed::<E>(&changes);
    output::print(form, &reply, done)
}

/// Warns, and makes a change. Returns the settings that it changes.
pub(super) async fn change(
    session: &Session,
    request: ChangeSettingsRequest,
) -> Result<(Vec<ConfigFieldChange>, PutReply), CliError> {
    let changes = warnings::warn(session, Previewed::ChangeSettings(request.clone())).await?;
    let reply = session.change(&request, SettingsClient::change).await?;
    Ok((changes, reply))
}

/// What a list shows of one setting: its items as they are typed.
pub(super) fn cell(kind: Kind, texts: &BTreeMap<String, String>, setting: &Setting) -> String {
    let values = values(kind, texts.iter().map(|(key, text)| (key, Some(text))));
    let own = notations(kind).into_iter().filter(|it| it.setting.key == setting.key);
    own.flat_map(|it| it.items(&values)).collect::<Vec<_>>().join(" ")
}

pub(super) fn request(
    session: &Session,
    kind: Kind,
    name: String,
    changes: &[Change],
) -> ChangeSettingsRequest {
    let change = |change: &Change| SettingChange {
        key: change.key.clone(),
        edit: Some(match &change.edit {
            Edit::Set(value) => Asked::Set(text::write(value)),
            Edit::Reset => Asked::Reset(true),
            Edit::Add(value) => Asked::Add(text::write(value)),
            Edit::Remove(value) => Asked::Remove(text::write(value)),
        }),
    };
    ChangeSettingsRequest {
        kind: kind.word().to_owned(),
        name,
        changes: changes.iter().map(change).collect(),
        idempotency_key: session.key(),
        tenant: owner(session, kind),
        create: false,
    }
}

/// The tenant that a request about this kind names: none for what is the cluster's.
fn owner(session: &Session, kind: Kind) -> String {
    let is_the_clusters = kind.owner(TenantId::DEFAULT) == TenantId::CLUSTER;
    if is_the_clusters { String::new() } else { session.tenant() }
}

/// What a change of configuration answers.
pub(super) fn done(reply: &PutReply) -> String {
    if reply.new_skills.is_empty() {
        return "done".to_owned();
    }
    format!("done; named here for the first time: {}", reply.new_skills.join(", "))
}

/// Tells what a `put` has taken away, in the options that bring it back.
pub(super) fn tell_removed<E: Entry>(changes: &[ConfigFieldChange]) {
    let blank = with_defaults(E::KIND, E::blank().values());
    let removed = differences(E::KIND, changes).into_iter().flat_map(|it| it.removed(&blank));
    let removed: Vec<String> = removed.collect();
    if !removed.is_empty() {
        let set = match E::KIND {
            Kind::Number => "queue set-number".to_owned(),
            kind => format!("{} set", kind.word()),
        };
        output::say(&format!(
            "removed: {}\n(put replaces all settings; `tandem {set}` changes only those that it names)",
            removed.join(" ")
        ));
    }
}

/// Settings that this program knows, of the API's texts.
fn values<'a>(kind: Kind, texts: impl Iterator<Item = (&'a String, Option<&'a String>)>) -> Values {
    let read = |(key, value): (&String, Option<&String>)| {
        Some((key.clone(), text::read(Setting::find(kind.settings(), key)?, value?).ok()?))
    };
    texts.filter_map(read).collect()
}

/// How the items of one option change.
struct Difference {
    notation: Notation,
    gone: Vec<String>,
    new: Vec<String>,
}

fn differences(kind: Kind, changes: &[ConfigFieldChange]) -> Vec<Difference> {
    let before = values(kind, changes.iter().map(|it| (&it.key, it.before.as_ref())));
    let after = values(kind, changes.iter().map(|it| (&it.key, it.after.as_ref())));
    let difference = |notation: Notation| {
        let (before, after) = (notation.items(&before), notation.items(&after));
        let only = |these: &[String], those: &[String]| -> Vec<String> {
            these.iter().filter(|item| !those.contains(item)).cloned().collect()
        };
        let (gone, new) = (only(&before, &after), only(&after, &before));
        (!gone.is_empty() || !new.is_empty()).then_some(Difference { notation, gone, new })
    };
    notations(kind).into_iter().filter_map(difference).collect()
}

impl Difference {
    fn line(&self) -> String {
        let name = self.notation.option.name;
        if !self.notation.is_repeated() {
            let [gone, new] = [&self.gone, &self.new].map(|items| output::or_dash(&items.concat()));
            return format!("{name}: {gone} -> {new}");
        }
        // As `set` takes them: the sign stands in place of a prefix's own plus.
        let signed = |sign, item: &String| match is_prefixes(self.notation.setting.shape) {
            true => format!("{sign}{}", item.trim_start_matches('+')),
            false => format!("{sign}{item}"),
        };
        let gone = self.gone.iter().map(|item| signed('-', item));
        let items: Vec<String> =
            gone.chain(self.new.iter().map(|item| signed('+', item))).collect();
        format!("{name}: {}", items.join(" "))
    }

    /// What is gone without something in its place.
    fn removed(&self, blank: &Values) -> Vec<String> {
        let key = |item: &str| item.split('=').next().map(str::to_owned);
        let is_replaced = |gone: &String| match self.notation.is_repeated() {
            true => self.new.iter().any(|new| key(new) == key(gone)),
            false => self.new != self.notation.items(blank),
        };
        let name = self.notation.option.name;
        let option = |item: &String| match self.notation.setting.shape {
            Shape::Flag if item == "no" => format!("--{name}=no"),
            Shape::Flag => format!("--{name}"),
            _ if item.contains(|sign: char| {
                !sign.is_ascii_alphanumeric() && !"=:,._+-".contains(sign)
            }) =>
            {
                format!("--{name} '{}'", item.replace('\'', "'\\''"))
            }
            _ => format!("--{name} {item}"),
        };
        self.gone.iter().filter(|gone| !is_replaced(gone)).map(option).collect()
    }
}
