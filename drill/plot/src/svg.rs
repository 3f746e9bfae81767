//! The elements of SVG. Places are in pixels, from the top left corner.

use crate::Point;

/// Where titles and legends begin.
pub(crate) const MARGIN: f64 = 28.0;
/// The height of a row of text.
pub(crate) const ROW: f64 = 16.0;

/// Makes text safe inside an element or a quoted attribute, in HTML and SVG.
#[must_use]
pub fn escape(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
        .replace('\'', "&#39;")
}

pub(crate) fn text(class: &str, (x, y): Point, words: &str) -> String {
    format!("<text class='{}' x='{x:.1}' y='{y:.1}'>{}</text>", escape(class), escape(words))
}

/// `hint` is shown while the pointer is on the shape.
pub(crate) fn shape(tag: &str, class: &str, geometry: &str, hint: &str) -> String {
    format!("<{tag} class='{}' {geometry}><title>{}</title></{tag}>", escape(class), escape(hint))
}

pub(crate) fn path(class: &str, places: impl IntoIterator<Item = Point>) -> String {
    let places: Vec<String> = places.into_iter().map(|(x, y)| format!("{x:.1},{y:.1}")).collect();
    if places.is_empty() {
        return String::new();
    }
    format!("<path class='{}' d='M{}'/>", escape(class), places.join(" "))
}

pub(crate) fn line(class: &str, places: impl IntoIterator<Item = Point>) -> String {
    path(&format!("line {class}"), places)
}
