//! Charts as SVG. A [`Chart`] goes into an HTML page, or with others into a [`picture`] that stands alone.
//!
//! What is drawn takes a `class`: one or more of the names in `style.css`, such as `"green dashed"`. All text is
//! escaped here, so callers pass it as it was typed.

mod axis;
mod chart;
mod legend;
mod svg;

pub use self::{
    axis::Axis,
    chart::{Chart, picture},
    legend::Legend,
    svg::escape,
};

/// The style sheet of a page that has charts.
pub const STYLE: &str = include_str!("style.css");
/// Follows [`STYLE`] in a page that turns dark when its reader prefers that.
pub const DARK_STYLE: &str = include_str!("dark.css");

/// An x and a y.
pub type Point = (f64, f64);
