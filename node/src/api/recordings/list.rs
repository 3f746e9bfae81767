//! Finds recordings in the catalog and in the state.

use std::{
    collections::BTreeMap,
    ops::{ControlFlow, Range},
    time::Instant,
};

use tandem_cluster::{
    access::Right,
    audit::Thing,
    ids::TenantId,
    recording::{
        Scene,
        catalog::{Entry, Made},
    },
};
use tandem_proto::api::v1 as api;
use tandem_raft_store::Order;
use tandem_routing::name::{CallerNumber, Name};
use tonic::Status;

use super::shown;
use crate::{
    api::{Api, HISTORY_PAGE_WITHIN, name_if_any, paging::Page, read::View},
    cluster::storage::{Store, catalog},
};

/// Recordings in a page at most. Each can have some hundred marks.
const PAGE_RECORDINGS_MAX: usize = 200;
/// A recording begins at most so long after its contact got its id: a caller may wait for a callback for days.
const BEGINS_WITHIN_MS: u64 =
    tandem_routing::limits::CALLBACK_WITHIN_MS_MAX + 2 * tandem_cluster::recording::DAY_MS;

struct Wanted {
    tenant: TenantId,
    utc_ms: Range<u64>,
    queue: Option<Name>,
    agent: Option<Name>,
    spellings: Option<Vec<CallerNumber>>,
    only_held: bool,
}

impl Wanted {
    fn fits(&self, Made { about, scenes, .. }: &Made, entry: &Entry) -> bool {
        let is_like =
            |wanted: &Name, name: &Name| wanted.as_str().eq_ignore_ascii_case(name.as_str());
        let has = |fits: &dyn Fn(&Scene) -> bool| scenes.iter().any(|(_, scene)| fits(scene));
        about.tenant == self.tenant
            && self.utc_ms.contains(&about.began.0)
            && (entry.is_held || !self.only_held)
            && self.spellings.as_ref().is_none_or(|spellings| spellings.contains(&about.caller))
            && self.agent.as_ref().is_none_or(|wanted| {
                has(&|scene| matches!(scene, Scene::Agent(Some(agent)) if is_like(wanted, agent)))
            })
            && self.queue.as_ref().is_none_or(|wanted| {
                is_like(wanted, &about.queue)
                    || has(&|scene| matches!(scene, Scene::Queue(queue) if is_like(wanted, queue)))
            })
    }
}

impl Api {
    pub(super) async fn find_recordings(
        &self,
        asked: api::ListRecordingsRequest,
    ) -> Result<api::ListRecordingsReply, Status> {
        let page = Page::asked(asked.page_size, &asked.page_token, |below| below.parse().ok())?;
        let (below, size) = (
            page.from.unwrap_or(u64::MAX),
            page.size.unwrap_or(usize::MAX).min(PAGE_RECORDINGS_MAX),
        );
        let (now, utc) = (self.core()?.clock.now(), self.core()?.utc());
        let live = |view: View<'_>| {
            let own = view.machine.recordings().iter().filter(|row| {
                row.about.tenant == view.tenant && row.about.contact.ordinal.0 < below
            });
            Ok((
                view.tenant,
                own.map(|row| (row.about.contact, row.made(now))).collect::<BTreeMap<_, _>>(),
            ))
        };
        let (as_of, (tenant, live)) = self.look(&asked.tenant, asked.consistency, live).await?;
        let wanted = Wanted {
            tenant,
            utc_ms: asked.from_utc_ms..if asked.to_utc_ms == 0 {
                u64::MAX
            } else {
                asked.to_utc_ms
            },
            queue: name_if_any("queue", &asked.queue)?,
            agent: name_if_any("agent", &asked.agent)?,
            spellings: (!asked.caller.is_empty())
                .then(|| self.spellings_of(&asked.caller))
                .transpose()?,
            only_held: asked.held,
        };
        if wanted.spellings.is_some() {
            self.require(Right::CallerNumbers)?;
            self.note_reading(
                tenant,
                Thing::named("recordings", "", [("caller_numbers", "of one caller".into())]),
            )
            .await?;
        }
        let search =
            move |store: &Store| {
                let (began, mut found, mut next) = (Instant::now(), BTreeMap::new(), None);
                catalog::scan(store, 0..below, Order::Falling, |id, entry| {
                    if entry.made.as_ref().is_some_and(|made| {
                        made.about.began.0 + BEGINS_WITHIN_MS < wanted.utc_ms.start
                    }) {
                        return ControlFlow::Break(());
                    }
                    if let Some(made) = entry
                        .made
                        .clone()
                        .filter(|made| wanted.fits(made, &entry) && !entry.is_expired(now, utc))
                    {
                        found.insert(id, (made, entry));
                    }
                    if found.len() < size && began.elapsed() < HISTORY_PAGE_WITHIN {
                        return ControlFlow::Continue(());
                    }
                    next = Some(id.ordinal.0);
                    ControlFlow::Break(())
                })?;
                for (id, made) in live.into_iter().filter(|(id, _)| Some(id.ordinal.0) >= next) {
                    let entry = catalog::entry(store, id)?;
                    if wanted.fits(&made, &entry) {
                        found.entry(id).or_insert((made, entry));
                    }
                }
                while found.len() > size {
                    found.pop_first();
                    next = found.first_key_value().map(|(id, _)| id.ordinal.0);
                }
                Ok((found, next))
            };
        let ((found, next), incomplete) = self.read_history(search).await?;
        let show = |view: View<'_>| {
            Ok(found
                .values()
                .rev()
                .map(|(made, entry)| shown::recording(view.machine, made, entry))
                .collect())
        };
        let (_, recordings) = self.look(&asked.tenant, 0, show).await?;
        let next_page_token = next.map(|below| below.to_string()).unwrap_or_default();
        Ok(api::ListRecordingsReply { as_of: Some(as_of), recordings, next_page_token, incomplete })
    }
}
