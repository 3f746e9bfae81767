//! `Callers`: lists of callers. Their numbers are personal data: shown in clear only to who asks for one list,
//! and named in no error.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::ControlFlow,
};

use tandem_cluster::audit::Thing;
use tandem_numbers::{NumberError, Plan, Reader, Scope};
use tandem_proto::api::v1 as api;
use tandem_routing::{
    command::{ListSpec, Rejection},
    entity::{ListedCaller, Matches},
    limits::{LIST_CHANGES_MAX, LISTED_CALLERS_MAX},
    name::{CallerNumber, Name},
    settings::{Value, campaign::OPTED_OUT},
};
use tonic::{Request, Response, Status};

use crate::{
    api::{Api, campaigns::only_opts_out, dialling::concerns::empty_list, files::Run, name},
    callers::entry,
    errors::rejections::refused,
    rpc::callers_server::Callers,
    view::{
        View,
        paging::{Cursor, Look},
    },
};

/// Callers in one answer, when nothing else is asked for.
const LIMIT: usize = 1_000;
/// Callers in one answer at most.
const LIMIT_MAX: usize = 10_000;
/// More than any file has, because an opt-out that the lists do not take is noted on the disk.
const ROOM_FOR_OPT_OUTS: u64 = 1_000_000_000;

#[tonic::async_trait]
impl Callers for Api {
    async fn list(
        &self,
        request: Request<api::ListCallerListsRequest>,
    ) -> Result<Response<api::ListCallerListsReply>, Status> {
        let asked = request.into_inner();
        let (as_of, lists) =
            self.survey(&asked.tenant, asked.consistency, lists(&self.numbers)).await?;
        let certain = certain_plan(&self.reader(&asked.tenant).await?);
        let dial_region = certain.map(|plan| plan.region.to_owned()).unwrap_or_default();
        Ok(Response::new(api::ListCallerListsReply { as_of: Some(as_of), lists, dial_region }))
    }

    async fn show(
        &self,
        request: Request<api::ShowCallersRequest>,
    ) -> Result<Response<api::ShowCallersReply>, Status> {
        let asked = request.into_inner();
        let list = name("list", &asked.list)?;
        let reader = self.reader(&asked.tenant).await?;
        let after = match asked.after.as_str() {
            "" => None,
            after => Some(
                as_stored(after)
                    .map_or_else(|| entry(&reader, after).map(|(caller, ..)| caller), Ok),
            ),
        };
        let after = after.transpose();
        let after = after.map_err(|error| Status::invalid_argument(format!("after {error}")))?;
        let limit = match asked.limit as usize {
            0 => LIMIT,
            limit => limit.min(LIMIT_MAX),
        };
        let (as_of, shown) =
            self.survey(&asked.tenant, asked.consistency, show(list.clone(), after, limit)).await?;
        let count = [("callers", Value::Whole(shown.callers.len() as u64))];
        self.note_reading(self.tenant(&asked.tenant).await?, Thing::named("list", list, count))
            .await?;
        Ok(Response::new(api::ShowCallersReply { as_of: Some(as_of), ..shown }))
    }

    async fn change(
        &self,
        request: Request<api::ChangeCallersRequest>,
    ) -> Result<Response<api::ChangeCallersReply>, Status> {
        let asked = request.into_inner();
        let read = match self.read_change(&asked).await? {
            Ok(read) => read,
            Err((at, error)) => {
                let (field, at) = match at.checked_sub(asked.add.len()) {
                    None => ("add", at),
                    Some(at) => ("remove", at),
                };
                return Err(Status::invalid_argument(format!("{field}: entry {} {error}", at + 1)));
            }
        };
        let tenant = self.tenant(&asked.tenant).await?;
        self.change_list(tenant, read.change, asked.idempotency_key).await?;
        self.forget_refusals(tenant, &read.noted).await?;
        Ok(Response::new(api::ChangeCallersReply { as_shown: read.as_shown }))
    }

    async fn check(
        &self,
        request: Request<api::ChangeCallersRequest>,
    ) -> Result<Response<api::CheckCallersReply>, Status> {
        Ok(Response::new(match self.read_change(&request.into_inner()).await? {
            Ok(Change { new, room, absent, .. }) => {
                api::CheckCallersReply { new, room, absent, ..<_>::default() }
            }
            Err((at, error)) => api::CheckCallersReply {
                problem: error.to_string(),
                problem_at: u32::try_from(at).unwrap_or(u32::MAX),
                ..<_>::default()
            },
        }))
    }

    async fn load_register(
        &self,
        request: Request<api::LoadRegisterRequest>,
    ) -> Result<Response<api::LoadRegisterReply>, Status> {
        self.load_step(request.into_inner()).await.map(Response::new)
    }

    async fn import(
        &self,
        request: Request<api::ImportCallersRequest>,
    ) -> Result<Response<api::FileReply>, Status> {
        self.take_callers(request.into_inner(), Run::Real).await.map(Response::new)
    }

    async fn plan(
        &self,
        request: Request<api::ImportCallersRequest>,
    ) -> Result<Response<api::FileReply>, Status> {
        self.take_callers(request.into_inner(), Run::Plan).await.map(Response::new)
    }

    async fn import_register(
        &self,
        request: Request<api::ImportRegisterRequest>,
    ) -> Result<Response<api::FileReply>, Status> {
        self.take_register(request.into_inner(), Run::Real).await.map(Response::new)
    }

    async fn plan_register(
        &self,
        request: Request<api::ImportRegisterRequest>,
    ) -> Result<Response<api::FileReply>, Status> {
        self.take_register(request.into_inner(), Run::Plan).await.map(Response::new)
    }

    async fn unload_register(
        &self,
        request: Request<api::UnloadRegisterRequest>,
    ) -> Result<Response<api::PutReply>, Status> {
        self.unload(request.into_inner()).await.map(|()| Response::new(api::PutReply::default()))
    }
}

/// The country by which numbers without `+` are read, unless they could be meant for another.
pub(super) fn certain_plan(reader: &Reader) -> Option<&'static Plan> {
    if reader.rivals.is_empty() { reader.plan } else { None }
}

/// A change of a list, as it was understood.
pub(super) struct Change {
    pub(super) change: ListSpec,
    /// Places of added numbers that mean only callers who are shown so.
    pub(super) as_shown: Vec<u32>,
    /// By how many callers the list grows.
    pub(super) new: u64,
    /// How many more all lists take.
    pub(super) room: u64,
    /// How many of the entries to remove the list does not have.
    absent: u64,
    /// Those to remove from `opted-out` whose refusal is only noted on the disk.
    noted: BTreeSet<CallerNumber>,
}

impl Api {
    /// Reads the numbers of a request; or says which is none, counting those to add first.
    pub(super) async fn read_change(
        &self,
        asked: &api::ChangeCallersRequest,
    ) -> Result<Result<Change, (usize, NumberError)>, Status> {
        let list = name("list", &asked.list)?;
        let texts = || asked.add.iter().chain(&asked.remove);
        if texts().count() > LIST_CHANGES_MAX {
            return Err(Status::invalid_argument(format!(
                "a change has at most {LIST_CHANGES_MAX} callers: send a longer list in parts"
            )));
        }
        let rules = |view: View<'_>| {
            Ok((
                view.reader(&self.numbers),
                view.machine.queue().do_not_call_lists(view.tenant).contains(&list),
            ))
        };
        let (_, (reader, must_protect)) =
            self.look(&asked.tenant, api::Consistency::Linearizable.into(), rules).await?;
        let read_one = |(at, text): (usize, &String)| {
            if must_protect && at < asked.add.len() {
                protecting_entry(&reader, text)
            } else {
                entry(&reader, text)
            }
        };
        let read: Vec<_> = texts().enumerate().map(read_one).collect();
        // Before the country was set, or by an earlier release, they were stored in other forms.
        let earlier = |text: &String| {
            let without_country = entry(&Reader::default(), text).ok();
            [without_country.map(|(caller, ..)| caller), as_stored(text)].into_iter().flatten()
        };
        let forms = read.iter().flatten().map(|(caller, ..)| caller.clone());
        let forms: BTreeSet<CallerNumber> = forms.chain(texts().flat_map(earlier)).collect();
        let (mut unseen, mut listed) = (forms.into_iter(), BTreeSet::new());
        let find = |view: View<'_>, look: &Look| {
            let all = view.machine.queue().listed();
            for caller in unseen.by_ref() {
                if all.contains(&(view.tenant, list.clone(), caller.clone())) {
                    listed.insert(caller);
                }
                if look.is_over() {
                    return Ok(None);
                }
            }
            Ok(Some(LISTED_CALLERS_MAX.saturating_sub(all.len()) as u64))
        };
        let (_, room) = self.survey(&asked.tenant, 0, find).await?;
        let (mut add, mut remove, mut as_shown) = (BTreeMap::new(), BTreeSet::new(), Vec::new());
        let mut absent = 0;
        let going = read.iter().skip(asked.add.len()).flatten().map(|(caller, ..)| caller.clone());
        let noted = if list.as_str() == OPTED_OUT && !asked.remove.is_empty() {
            self.refusals_among(self.tenant(&asked.tenant).await?, going.collect()).await?
        } else {
            BTreeSet::new()
        };
        for (at, (text, read)) in texts().zip(read).enumerate() {
            let stored: Vec<_> = earlier(text).filter(|caller| listed.contains(caller)).collect();
            match (read, at < asked.add.len()) {
                (Ok((caller, matches, scope)), true) => {
                    as_shown.extend(u32::try_from(at).ok().filter(|_| scope == Scope::AsShown));
                    add.insert(caller, matches);
                }
                (Ok((caller, ..)), false) => {
                    let is_known = listed.contains(&caller) || noted.contains(&caller);
                    absent += u64::from(stored.is_empty() && !is_known);
                    remove.insert(caller);
                }
                (Err(_), false) if !stored.is_empty() => {}
                // It stays as it is, so that an export can be imported.
                (Err(_), true) if !stored.is_empty() => continue,
                (Err(error), _) => return Ok(Err((at, error))),
            }
            remove.extend(stored.into_iter().filter(|caller| !add.contains_key(caller)));
        }
        let new = add.keys().filter(|caller| !listed.contains(*caller)).count() as u64;
        let change = ListSpec { list, add, remove };
        let can_note = self.core()?.view(|replica, _| replica.0.has_campaign_guards());
        let room = if can_note && only_opts_out(&change) { ROOM_FOR_OPT_OUTS } else { room };
        Ok(Ok(Change { change, as_shown, new, room, absent, noted }))
    }
}

/// A caller as `show` tells them, who is not read anew: the settings may have changed since they were stored.
fn as_stored(text: &str) -> Option<CallerNumber> {
    let number = text.strip_suffix('*').unwrap_or(text);
    let digits = number.strip_prefix('+').unwrap_or(number);
    let is_plain = digits.bytes().all(|byte| byte.is_ascii_digit() || b"*#".contains(&byte));
    (is_plain && !digits.is_empty()).then(|| CallerNumber::new(number))
}

/// The same for a do-not-call list. Only a whole number with its country keeps a call from being made.
fn protecting_entry(
    reader: &Reader,
    text: &str,
) -> Result<(CallerNumber, Matches, Scope), NumberError> {
    if let Some(start) = text.trim().strip_suffix('*') {
        let read = reader.read_global_beginning(start)?;
        return Ok((CallerNumber::new(read.number.expose()), Matches::Prefix, read.scope));
    }
    reader.read_whole(text)?;
    entry(reader, text)
}

/// Why an entry of a do-not-call list may protect nobody, or somebody else.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Doubt {
    NoNumber,
    /// It has the code of the node's country, and may have been written for this region.
    MeantFor(&'static str),
}

/// Before there were dial regions, the node's country was given to every entry.
fn doubt_of(row: &ListedCaller, node: &Reader, reader: &Reader) -> Option<Doubt> {
    let stored =
        Reader::default().read(row.caller.expose()).ok().filter(|read| read.number.is_global());
    let Some(stored) = stored else { return Some(Doubt::NoNumber) };
    if row.matches == Matches::Prefix {
        return None;
    }
    let own = node.plan.filter(|plan| stored.number.expose()[1..].starts_with(plan.code));
    let is_meant = |home: &&'static Plan| {
        own.is_some_and(|own| own.code != home.code)
            && node.spellings(&stored.number).iter().take(1).any(|written| {
                Reader::of(home)
                    .read(written)
                    .is_ok_and(|read| read.is_assigned() && read.number != stored.number)
            })
    };
    let home = reader.plan.into_iter().chain(reader.rivals.iter().copied()).find(is_meant);
    home.map(|plan| Doubt::MeantFor(plan.region))
        .or(stored.check_whole().err().map(|_| Doubt::NoNumber))
}

/// The entries are named by their last digits, as everywhere.
fn warning(list: &Name, doubt: Doubt, entries: &[String]) -> String {
    let (count, named) = (entries.len(), crate::drills::readiness::listed(entries));
    let what = match doubt {
        Doubt::NoNumber => "are no whole numbers with their country, and protect nobody".to_owned(),
        Doubt::MeantFor(region) => {
            format!("have the node's country code, but may have been written for {region}")
        }
    };
    format!(
        "{count} entries of the do-not-call list {list} {what} ({named}): find them with `tandem callers show {list}`, and \
         add them again with + and their country's code"
    )
}

/// A page of a list's callers.
pub(crate) fn show(
    list: Name,
    after: Option<CallerNumber>,
    limit: usize,
) -> impl FnMut(View<'_>, &Look) -> Result<Option<api::ShowCallersReply>, Status> {
    let (mut cursor, mut page) = (None, api::ShowCallersReply::default());
    move |view, look| {
        let listed = view.machine.queue().listed();
        let key = |caller| (view.tenant, list.clone(), caller);
        let of_list = |row: &ListedCaller| row.tenant == view.tenant && row.list == list;
        if !listed.iter_from(&key(CallerNumber::default())).next().is_some_and(of_list) {
            return Err(refused(Rejection::ListMustExist(list.clone())));
        }
        let cursor =
            cursor.get_or_insert_with(|| Cursor::At(key(after.clone().unwrap_or_default())));
        let ended = cursor.go_on(look, listed, |row| {
            if !of_list(row) || page.callers.len() == limit {
                page.more = of_list(row);
                return ControlFlow::Break(());
            }
            if after.as_ref() != Some(&row.caller) {
                page.callers.push(written(row));
            }
            ControlFlow::Continue(())
        });
        Ok(ended.then(|| std::mem::take(&mut page)))
    }
}

fn written(row: &ListedCaller) -> String {
    let star = match row.matches {
        Matches::Exactly => "",
        Matches::Prefix => "*",
    };
    format!("{}{star}", row.caller.expose())
}

/// A tenant's lists, with the numbers that go by them.
pub(crate) fn lists(
    node: &Reader,
) -> impl FnMut(View<'_>, &Look) -> Result<Option<Vec<api::CallerList>>, Status> {
    let mut lists: BTreeMap<Name, api::CallerList> = BTreeMap::new();
    let (mut callers, mut numbers) = (Cursor::Begin, Cursor::Begin);
    let mut doubts: BTreeMap<(Name, Doubt), Vec<String>> = BTreeMap::new();
    move |view, look| {
        let state = view.machine.queue();
        let (reader, protecting) = (view.reader(node), state.do_not_call_lists(view.tenant));
        let seen = callers.each(look, state.listed(), |row| {
            if row.tenant == view.tenant {
                let list = lists.entry(row.list.clone()).or_default();
                list.callers += 1;
                list.prefixes += u64::from(row.matches == Matches::Prefix);
                if protecting.contains(&row.list)
                    && let Some(doubt) = doubt_of(row, node, &reader)
                {
                    doubts
                        .entry((row.list.clone(), doubt))
                        .or_default()
                        .push(row.caller.to_string());
                }
                let today = entry(&reader, &written(row));
                list.outdated += u64::from(today.is_ok_and(|(caller, ..)| caller != row.caller));
            }
        }) && numbers.each(look, state.numbers(), |number| {
            // Also those that a number goes by, and that are empty now.
            for (list, _) in number.lists.iter().filter(|_| number.tenant == view.tenant) {
                let list = lists.entry(list.clone()).or_default();
                let number = number.number.to_string();
                if list.numbers.last() != Some(&number) {
                    list.numbers.push(number);
                }
            }
        });
        if !seen {
            return Ok(None);
        }
        for row in view.machine.registers_of(view.tenant).filter(|row| row.next.is_none()) {
            let list = lists.entry(row.list.clone()).or_default();
            if list.registered == 0 || row.date.0 < list.oldest_register_date_utc_ms {
                list.oldest_register_date_utc_ms = row.date.0;
            }
            list.registered += row.numbers;
            list.register_date_utc_ms = list.register_date_utc_ms.max(row.date.0);
        }
        for name in protecting {
            let list = lists.entry(name.clone()).or_default();
            list.do_not_call = true;
            list.warnings.extend((list.callers + list.registered == 0).then(|| empty_list(&name)));
        }
        for ((name, doubt), entries) in std::mem::take(&mut doubts) {
            lists.entry(name.clone()).or_default().warnings.push(warning(&name, doubt, &entries));
        }
        let named = |(name, list): (Name, _)| api::CallerList { name: name.to_string(), ..list };
        Ok(Some(std::mem::take(&mut lists).into_iter().map(named).collect()))
    }
}
