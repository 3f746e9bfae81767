//! Which sites may show a page of Tandem in a frame: a number's widget, or a tenant's desks.

use super::{Kind, Value, center, number};
use crate::{ids::TenantId, name::Name, state::State};

/// What a number's settings say of its widget.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Widget<'a> {
    pub origins: Vec<&'a str>,
    /// Calls at one node.
    pub calls_max: usize,
}

impl State {
    /// `None` unless there is such a number, and it has a widget.
    #[must_use]
    pub fn widget(&self, called: &Name) -> Option<Widget<'_>> {
        let row = self.numbers().get(called)?;
        let setting = |setting| self.extra(Kind::Number, row.tenant, called, setting);
        let origins = texts(setting(&number::WIDGET_ORIGINS));
        let calls_max = setting(&number::WIDGET_CALLS_MAX).and_then(Value::as_whole);
        let calls_max = calls_max.unwrap_or(number::WIDGET_CALLS) as usize;
        (!origins.is_empty()).then_some(Widget { origins, calls_max })
    }

    #[must_use]
    pub fn desk_origins(&self, tenant: &Name) -> Vec<&str> {
        texts(self.extra(Kind::Tenant, TenantId::CLUSTER, tenant, &center::DESK_ORIGINS))
    }
}

fn texts(list: Option<&Value>) -> Vec<&str> {
    match list {
        Some(Value::List(items)) => items.iter().filter_map(Value::as_text).collect(),
        _ => Vec::new(),
    }
}
