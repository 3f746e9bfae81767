//! What `campaign list`, `show`, `start` and `pause` print.

use tandem_proto::api::v1 as api;

use crate::{moments, output};

/// Rounded up, so that a share above the limit never looks like the limit.
fn abandoned_share(row: &api::Campaign) -> String {
    if row.answered == 0 {
        return "-".to_owned();
    }
    let tenths = (row.abandoned * 1_000).div_ceil(row.answered);
    format!("{}.{} %", tenths / 10, tenths % 10)
}

pub(super) fn table(reply: &api::ListCampaignsReply) -> String {
    let cells = |row: &api::Campaign| {
        [
            row.name.clone(),
            row.queue.clone(),
            row.mode.clone(),
            row.state.clone(),
            row.leads.to_string(),
            (row.fresh + row.waiting).to_string(),
            row.ringing.to_string(),
            row.talking.to_string(),
            abandoned_share(row),
            row.notice.clone(),
        ]
    };
    output::table_without_empty_end(
        [
            "campaign",
            "queue",
            "mode",
            "state",
            "leads",
            "to call",
            "ringing",
            "talking",
            "abandoned",
            "notice",
        ],
        reply.campaigns.iter().map(cells),
    )
}

pub(super) fn state(row: &api::Campaign) -> String {
    match row.notice.as_str() {
        "" => format!("{} is {}", row.name, row.state),
        notice => format!("{} is {}, but {notice}", row.name, row.state),
    }
}

pub(super) fn details(row: &api::Campaign) -> String {
    let mut lines = vec![
        state(row),
        format!("mode       {}, for queue {}", row.mode, row.queue),
        format!(
            "leads      {}, of which {} have had no turn and {} wait for another",
            row.leads, row.fresh, row.waiting
        ),
        format!(
            "now        {} in preview, {} ringing, {} talking",
            row.previewed, row.ringing, row.talking
        ),
        format!(
            "agents     {} logged in with a phone, {} with one that answers by itself",
            row.agents, row.automatic_agents
        ),
    ];
    if row.counted_since_utc_ms > 0 {
        lines.push(format!(
            "abandoned  {} of {} answered calls since {}: {}, with a limit of {} %",
            row.abandoned,
            row.answered,
            moments::in_utc(row.counted_since_utc_ms),
            abandoned_share(row),
            row.abandoned_percent_max
        ));
    }
    if row.mean_talk_ms > 0 {
        lines.push(format!(
            "pace       {} % of calls are answered, and a conversation lasts {}",
            row.answer_rate_ppm / 10_000,
            output::duration(row.mean_talk_ms)
        ));
    }
    if !row.results.is_empty() {
        let results = row.results.iter().map(|(result, count)| [result.clone(), count.to_string()]);
        lines.push(format!("\n{}", output::table(["result", "attempts"], results)));
    }
    lines.join("\n")
}
