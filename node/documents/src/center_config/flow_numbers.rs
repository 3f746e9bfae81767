//! Reads the numbers that flows transfer to by their tenant's dial region, so that rules and lists can compare them.

use tandem_numbers::{Plan, Reader};
use tandem_routing::{
    ids::TenantId,
    name::Name,
    settings::{Value, center, flow},
    state::State,
};

use super::{current::Whole, document::Said};

/// Only the flows that the documents name change. A number of the center, and one that cannot be read, stay as they are.
pub(super) fn read(state: &State, tenant: TenantId, said: &Said, target: &mut Whole) {
    let own = target.tenants.iter().find(|(name, _)| state.tenant_named(name) == Some(tenant));
    let region = match own {
        Some((_, entry)) => {
            entry.extras.get(center::DIAL_REGION.key).and_then(Value::as_text).map(str::to_owned)
        }
        None => state.regions(tenant, None).of_tenant,
    };
    let Some(reader) = region.as_deref().and_then(Plan::of_region).map(Reader::of) else { return };
    let named = target.flows.iter_mut().filter(|(name, _)| said.flows.contains_key(*name));
    for value in named.flat_map(|(_, entry)| entry.extras.values_mut()) {
        let Value::List(steps) = value else { continue };
        for step in steps {
            if let Value::Table(step) = step
                && let Some(Value::Text(to)) = step.get_mut(flow::TRANSFER.key)
                && !to.parse().is_ok_and(|number: Name| target.numbers.contains_key(&number))
                && let Ok(read) = reader.read_whole(to)
            {
                read.number.expose().clone_into(to);
            }
        }
    }
}
