//! A configuration as one document: planned against the cluster that it is of, it changes nothing; applied to
//! an empty one, it gives the same.

use std::fmt::Write;

use tandem_cluster::ids::TenantId;
use tandem_routing::settings::Entry;

use super::{current::Whole, text::fields};

/// What stands before everything.
const HEAD: &str = "# The configuration of a center: tandem config plan FILE shows what applying it would change.\n\
                    # Not in it: passwords of phones, and the callers of lists (tandem callers export).\n";

/// A configuration as text.
pub(super) fn text(tenant: TenantId, whole: &Whole) -> String {
    let mut text = String::from(HEAD);
    if tenant == TenantId::DEFAULT {
        whole.tenants.values().for_each(|row| entry(&mut text, row));
        whole.sites.values().for_each(|row| entry(&mut text, row));
        whole.trunks.values().for_each(|row| entry(&mut text, row));
    }
    whole.calendars.values().for_each(|row| entry(&mut text, row));
    whole.queues.values().for_each(|row| entry(&mut text, row));
    whole.flows.values().for_each(|row| entry(&mut text, row));
    whole.numbers.values().for_each(|row| entry(&mut text, row));
    whole.teams.values().for_each(|row| entry(&mut text, row));
    whole.agents.values().for_each(|row| entry(&mut text, row));
    whole.phones.values().for_each(|row| entry(&mut text, row));
    whole.campaigns.values().for_each(|row| entry(&mut text, row));
    whole.forms.values().for_each(|row| entry(&mut text, row));
    text
}

pub(super) fn entry<T: Entry>(text: &mut String, row: &T) {
    // Writing into a string cannot fail.
    writeln!(text, "\n[[{}]]", T::KIND.word()).ok();
    for (key, value) in fields(row) {
        match value {
            // Rules stand one on a line.
            toml::Value::Array(rows) if rows.first().is_some_and(toml::Value::is_table) => {
                writeln!(text, "{key} = [").ok();
                for row in rows {
                    writeln!(text, "    {row},").ok();
                }
                writeln!(text, "]").ok();
            }
            value => {
                writeln!(text, "{key} = {value}").ok();
            }
        }
    }
}
