//! A chart, which turns the values of its axes into places, and a picture of several.

use crate::{
    Axis, DARK_STYLE, Legend, Point, STYLE, escape,
    svg::{self, MARGIN, ROW},
};

const WIDTH: f64 = 960.0;
/// The room around the plotted area, for the ticks and names of the axes.
const LEFT: f64 = 68.0;
const RIGHT: f64 = 22.0;
const TOP: f64 = 26.0;
const BOTTOM: f64 = 40.0;
/// Numbered marks that are nearer than this stand in two rows.
const MARK_ROOM: f64 = 20.0;
/// Those two rows, which push the plotted area away from the name of the y axis.
const MARK_ROWS: f64 = 18.0;

/// What is drawn later covers what was drawn before.
#[derive(Debug)]
pub struct Chart {
    /// What a screen reader says, as elements.
    spoken: String,
    width: f64,
    height: f64,
    /// The height that numbered marks add.
    headroom: f64,
    x: Axis,
    y: Axis,
    body: String,
}

impl Chart {
    /// An empty chart. A screen reader says `title` and `description`.
    #[must_use]
    pub fn new(title: &str, description: &str, height_px: f64, x: Axis, y: Axis) -> Self {
        let spoken =
            format!("<title>{}</title><desc>{}</desc>", escape(title), escape(description));
        Self { spoken, width: WIDTH, height: height_px, headroom: 0.0, x, y, body: String::new() }
    }

    /// Narrows an empty chart: for a narrow page, or to leave room in a picture for [`Self::end_labels`].
    #[must_use]
    pub fn narrowed(self, width_px: f64) -> Self {
        Self { width: width_px, ..self }
    }

    /// A line through the points.
    pub fn curve(&mut self, class: &str, points: &[Point]) {
        self.body += &svg::line(class, points.iter().map(|point| self.place(*point)));
    }

    /// A line, and the area between it and the x axis.
    pub fn area(&mut self, class: &str, points: &[Point]) {
        let ends = points.last().into_iter().chain(points.first());
        let outline = points.iter().copied().chain(ends.map(|(x, _)| (*x, self.y.range.0)));
        self.body += &svg::path(&format!("area {class}"), outline.map(|point| self.place(point)));
        self.curve(class, points);
    }

    /// A dot, with a hint that the pointer shows.
    pub fn dot(&mut self, class: &str, at: Point, hint: &str) {
        let (x, y) = self.place(at);
        self.body +=
            &svg::shape("circle", class, &format!("cx='{x:.1}' cy='{y:.1}' r='3.6'"), hint);
    }

    /// A box over a range of each axis. It is never too small to be seen.
    pub fn block(&mut self, class: &str, x: (f64, f64), y: (f64, f64), hint: &str) {
        let (left, top) = self.place((x.0, y.1));
        let (right, bottom) = self.place((x.1, y.0));
        let (width, height) = ((right - left).max(1.0), (bottom - top).max(1.0));
        let geometry =
            format!("x='{left:.1}' y='{top:.1}' width='{width:.1}' height='{height:.1}' rx='1.5'");
        self.body += &svg::shape("rect", class, &geometry, hint);
    }

    /// Shades a range of the x axis in which something is wrong.
    pub fn shade(&mut self, x: (f64, f64), hint: &str) {
        self.block("red shade", x, self.y.range, hint);
    }

    /// A dashed line over the whole width, with its name.
    pub fn limit(&mut self, value: f64, words: &str) {
        let (right, y) = self.place((self.x.range.1, value));
        self.body += &svg::line("red thin dashed", [(LEFT, y), (right, y)]);
        self.body += &svg::text("end", (right - 4.0, y - 5.0), words);
    }

    /// Dashed lines at rising values of the x axis, numbered from 1.
    pub fn marks(&mut self, values: impl IntoIterator<Item = f64>) {
        let mut free_from = 0.0;
        for (index, value) in values.into_iter().enumerate() {
            let (x, base) = self.place((value, self.y.range.0));
            self.headroom = MARK_ROWS;
            let is_raised = x < free_from;
            free_from = if is_raised { x } else { x + MARK_ROOM };
            let y = if is_raised { TOP - 16.0 } else { TOP - 6.0 };
            self.body += &svg::line("purple thin dashed", [(x, TOP - 3.0), (x, base)]);
            self.body += &svg::text("purple bold mid", (x, y), &(index + 1).to_string());
        }
    }

    /// Words that begin at a point, unless their class has `mid` or `end`.
    pub fn label(&mut self, class: &str, at: Point, words: &str) {
        self.body += &svg::text(class, self.place(at), words);
    }

    /// Words left of the y axis.
    pub fn row_label(&mut self, value: f64, words: &str) {
        let (left, y) = self.place((self.x.range.0, value));
        self.body += &svg::text("end ink", (left - 8.0, y + 4.0), words);
    }

    /// Labels right of the ends of curves. One that would cover another moves down.
    pub fn end_labels(&mut self, mut labels: Vec<(&str, Point, &str)>) {
        labels.sort_by(|(_, one, _), (_, other, _)| other.1.total_cmp(&one.1));
        let (mut free_from, (_, base)) = (0.0, self.place((self.x.range.1, self.y.range.0)));
        let rows_below = (0..labels.len()).rev();
        for ((class, end, words), rows_below) in labels.into_iter().zip(rows_below) {
            let (x, y) = self.place(end);
            // Below the axis stand its numbers.
            let y = y.min(base - rows_below as f64 * ROW).max(free_from);
            free_from = y + ROW;
            self.body += &svg::text(&format!("bold {class}"), (x + 10.0, y + 4.0), words);
        }
    }

    /// As an element of a page that has [`STYLE`]. The legend stands below.
    #[must_use]
    pub fn inline(&self, legend: &Legend) -> String {
        let (legend, height) = legend.draw(self.height + self.headroom, self.width);
        let (width, content) = (self.width, self.content());
        format!("<svg viewBox='0 0 {width} {height}' role='img'>{content}{legend}</svg>")
    }

    fn content(&self) -> String {
        let (right, base) = self.place((self.x.range.1, self.y.range.0));
        let mut svg = String::new();
        for (value, words) in &self.y.ticks {
            let (left, y) = self.place((self.x.range.0, *value));
            svg += &svg::line("thin grid", [(left, y), (right, y)]);
            svg += &svg::text("end", (left - 8.0, y + 4.0), words);
        }
        for (value, words) in &self.x.ticks {
            let (x, _) = self.place((*value, self.y.range.0));
            svg += &svg::line("thin", [(x, base), (x, base + 4.0)]);
            svg += &svg::text("mid", (x, base + 17.0), words);
        }
        svg += &svg::line("thin", [(LEFT, base), (right, base)]);
        svg += &svg::text("end ink", (right, base + 33.0), &self.x.name);
        let name = svg::text("ink", (MARGIN, 14.0), &self.y.name);
        let Self { spoken, headroom, body, .. } = self;
        format!("{spoken}{name}<g transform='translate(0 {headroom})'>{svg}{body}</g>")
    }

    fn place(&self, (x, y): Point) -> Point {
        let base = self.height - BOTTOM;
        (
            LEFT + self.x.share(x) * (self.width - LEFT - RIGHT),
            base - self.y.share(y) * (base - TOP),
        )
    }
}

/// An SVG file for light and dark pages: a title, a line about it, a legend, and charts below each other.
#[must_use]
pub fn picture(title: &str, about: &str, legend: &Legend, charts: &[Chart]) -> String {
    let (legend, legend_end) = legend.draw(58.0, WIDTH);
    let mut body = svg::text("ink bold title", (MARGIN, 28.0), title);
    body += &svg::text("", (MARGIN, 47.0), about);
    body += &legend;
    let mut height = legend_end + 10.0;
    for chart in charts {
        body += &format!("<g transform='translate(0 {height})' role='img'>{}</g>", chart.content());
        height += chart.height + chart.headroom;
    }
    format!(
        "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 {WIDTH} {height}' role='img' \
         aria-label='{}'><style>{STYLE}{DARK_STYLE}</style>\
         <rect class='paper' width='{WIDTH}' height='{height}'/>{body}</svg>\n",
        escape(title)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chart(words: &str) -> Chart {
        let axis = Axis::linear(words, (0.0, 10.0)).ticks([5.0], |_| words.to_owned());
        Chart::new(words, words, 200.0, axis.clone(), axis)
    }

    // Goal: the ends of the axes lie at the chart's edges, and what is beyond them stays inside.
    #[test]
    fn curves_stay_inside() {
        let mut chart = chart("").narrowed(700.0);
        chart.area("red", &[]);
        chart.curve("red", &[(0.0, 0.0), (10.0, 10.0), (99.0, f64::NAN)]);
        assert_eq!(chart.body, "<path class='line red' d='M68.0,160.0 678.0,26.0 678.0,160.0'/>");
    }

    // Goal: labels at one place, and a legend that is too long for one row, move into further rows.
    #[test]
    fn words_make_room() {
        let mut chart = chart("");
        chart.end_labels(vec![("", (9.0, 9.9), "low"), ("", (9.0, 10.0), "high")]);
        let long = "word ".repeat(15);
        let svg = chart.inline(&Legend::default().line("blue", &long).block("red", &long));
        assert!(svg.contains("y='30.0'>high<") && svg.contains("y='46.0'>low<"), "{svg}");
        assert!(svg.contains("viewBox='0 0 960 232'"), "{svg}");
    }

    // Goal: wherever typed text goes, it differs from a plain word only by its escapes.
    #[test]
    fn typed_text_stays_text() {
        let drawn = |words: &str| {
            let mut chart = chart(words);
            chart.dot(words, (0.0, 0.0), words);
            chart.label(words, (0.0, 0.0), words);
            let legend = Legend::default().line(words, words);
            chart.inline(&legend) + &picture(words, words, &legend, &[chart])
        };
        assert_eq!(drawn("<'&\">"), drawn("PLAIN").replace("PLAIN", "&lt;&#39;&amp;&quot;&gt;"));
    }
}
