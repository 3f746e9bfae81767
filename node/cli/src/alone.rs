//! What commands say of a site that serves alone, from its side and from the majority's.

use tandem_proto::api::v1::{Alone, AwaySite, StatusReply};

use crate::events::clock;

/// The lines for a node's status. There are none while the cluster is whole.
pub(super) fn lines(status: &StatusReply) -> Vec<String> {
    let mut lines = sides(status);
    let site = &status.site_awaiting_order;
    if !site.is_empty() {
        lines.push(format!(
            "Site {site} serves no caller: it was stopped, drained or closed before the cut."
        ));
        lines.push(format!(
            "  To take callers now, send `tandem site serve-alone {site}` to this node."
        ));
    }
    lines
}

fn sides(status: &StatusReply) -> Vec<String> {
    let as_of = status.as_of.unwrap_or_default();
    let Some(alone) = as_of.alone else {
        return status.away_sites.iter().flat_map(away).collect();
    };
    let own = status.nodes.iter().find(|node| node.id == as_of.node);
    serving(own.map_or("of this node", |node| node.site.as_str()), alone).into()
}

fn serving(site: &str, alone: Alone) -> [String; 3] {
    let link = if alone.is_linked {
        "The link is back. The site merges when the link has been steady."
    } else {
        "No majority answers, so the STATE of nodes may be out of date."
    };
    [
        format!("Site {site} has served alone since {}.", clock(alone.since_utc_ms)),
        format!("  {link}"),
        format!(
            "  Unmerged contacts: {}. The figures are the site's own.",
            alone.unmerged_contacts
        ),
    ]
}

fn away(away: &AwaySite) -> [String; 5] {
    let AwaySite { site, since_utc_ms, agents, contacts } = away;
    [
        format!(
            "Site {site} has been away since {}. It may be serving alone.",
            clock(*since_utc_ms)
        ),
        format!("  Agents who are not rung: {agents}. Contested contacts: {contacts}."),
        "  `tandem agent release NAME` ends an agent's call, and lets them be rung again."
            .to_owned(),
        format!("  If the site is dead, `tandem site set {site} --when-cut-off refuse`"),
        "  releases all its agents and counts the withheld figures.".to_owned(),
    ]
}

#[cfg(test)]
mod tests {
    use tandem_proto::api::v1::{AsOf, Node};

    use super::*;

    // Goal: a lone node names its site and the state of its link; the majority names the away site and the ways out.
    #[test]
    fn each_side_says_what_it_knows() {
        let text = |alone, away_sites| {
            let as_of = Some(AsOf { node: 1, alone, ..AsOf::default() });
            let nodes = vec![Node { id: 1, site: "lon".into(), ..Node::default() }];
            lines(&StatusReply { as_of, nodes, away_sites, ..StatusReply::default() }).join("\n")
        };
        let alone =
            |is_linked| Some(Alone { since_utc_ms: 60_000, is_linked, unmerged_contacts: 7 });
        let away = AwaySite { site: "fra".into(), since_utc_ms: 60_000, agents: 4, contacts: 2 };
        assert_eq!(text(None, Vec::new()), "");
        for (said, parts) in [
            (
                text(alone(false), Vec::new()),
                ["lon has served alone", "No majority", "contacts: 7"],
            ),
            (
                text(alone(true), Vec::new()),
                ["1970-01-01T00:01:00Z", "link is back", "contacts: 7"],
            ),
            (
                text(None, vec![away]),
                ["not rung: 4", "contacts: 2", "set fra --when-cut-off refuse"],
            ),
        ] {
            assert!(parts.iter().all(|part| said.contains(part)), "{said}");
        }
    }
}
