//! What the colours of a chart mean.

use crate::svg::{self, MARGIN, ROW};

/// The reader's font is unknown, so this is a generous mean.
const LETTER_WIDTH: f64 = 6.6;

/// Classes, each with its words.
#[derive(Debug, Default)]
pub struct Legend(Vec<(String, String)>);

impl Legend {
    /// With an entry for a curve.
    #[must_use]
    pub fn line(mut self, class: &str, words: &str) -> Self {
        self.0.push((class.to_owned(), words.to_owned()));
        self
    }

    /// With an entry for blocks or dots.
    #[must_use]
    pub fn block(self, class: &str, words: &str) -> Self {
        self.line(&format!("thick {class}"), words)
    }

    /// Returns the entries, in as many rows as they need, and the y at which they end.
    pub(crate) fn draw(&self, top: f64, width: f64) -> (String, f64) {
        let (mut svg, mut x, mut bottom) = (String::new(), width, top);
        for (class, words) in &self.0 {
            let length = 28.0 + words.chars().count() as f64 * LETTER_WIDTH;
            if x + length > width {
                x = MARGIN;
                bottom += ROW;
            }
            svg += &svg::line(class, [(x, bottom - 8.0), (x + 21.0, bottom - 8.0)]);
            svg += &svg::text("ink", (x + 28.0, bottom - 4.0), words);
            x += length + 18.0;
        }
        (svg, bottom)
    }
}
