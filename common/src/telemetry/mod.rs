//! Metrics and health over HTTP, for the relay and for the node.
//!
//! Each metric is declared once ([`declare!`](crate::declare)), with the formula in its help text; `docs/metrics.md` is
//! generated from the declarations. A value is either *counted* when something happens ([`Metric::count`],
//! [`Metric::observe`]) or *read* when a scraper asks ([`Page::set`]). A series that is read disappears with the thing
//! that it describes.

mod http;
mod metric;
mod page;
mod process;
pub mod quality;

pub use http::{Health, Port, Source, StartError, current_page};
pub use metric::{Group, Kind, Metric, Scope, is_counting};
pub use page::Page;
pub use process::{AUTHORITY_EXPIRY, CERTIFICATE_EXPIRY, PROCESS};
