//! Stretches of time, in milliseconds of UTC. A list of them is sorted, and its spans are apart from each other.

use std::ops::Range;

pub type Span = Range<u64>;

/// Sorts spans, and joins those that touch.
#[must_use]
pub fn joined(mut spans: Vec<Span>) -> Vec<Span> {
    spans.retain(|span| span.start < span.end);
    spans.sort_by_key(|span| span.start);
    spans.dedup_by(|next, last| {
        let touches = next.start <= last.end;
        if touches {
            last.end = last.end.max(next.end);
        }
        touches
    });
    spans
}

/// The parts of a list that lie within a stretch.
pub fn within<'a>(spans: &'a [Span], stretch: &Span) -> impl Iterator<Item = Span> + use<'a> {
    let Range { start, end } = *stretch;
    let later = &spans[spans.partition_point(|span| span.end <= start)..];
    let touching = later.iter().take_while(move |span| span.start < end);
    touching.map(move |span| span.start.max(start)..span.end.min(end))
}

/// How long those parts are together.
#[must_use]
pub fn overlap_ms(spans: &[Span], stretch: &Span) -> u64 {
    within(spans, stretch).map(|span| span.end - span.start).sum()
}

#[must_use]
pub fn without(spans: &[Span], holes: &[Span]) -> Vec<Span> {
    let mut rest = Vec::new();
    for span in spans {
        let mut start = span.start;
        for hole in within(holes, span) {
            rest.push(start..hole.start);
            start = hole.end;
        }
        rest.push(start..span.end);
    }
    rest.retain(|span| span.start < span.end);
    rest
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: spans are joined where they touch, and cut exactly at the edges of holes.
    #[test]
    fn joining_and_cutting() {
        let spans = joined(vec![20..30, 5..5, 0..10, 8..12, 12..15]);
        assert_eq!(spans, [0..15, 20..30]);
        assert_eq!(without(&spans, &[0..2, 5..6, 14..25]), [2..5, 6..14, 25..30]);
        assert_eq!(overlap_ms(&spans, &(10..22)), 7);
    }
}
