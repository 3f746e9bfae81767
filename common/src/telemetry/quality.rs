//! An estimate of how good a call sounds, from loss and delay.

/// What packets and a phone's buffer add to the way, in milliseconds.
const PACKET_AND_BUFFER_MS: f64 = 40.0;

/// The mean opinion score, from 1 to 4.41, of G.711 with concealment of lost packets.
///
/// The E-model of ITU-T G.107 with its defaults (R = 93.2), the robustness of G.711 from G.113 (Bpl = 25.1), and Cole and
/// Rosenbluth's line for the delay ("Voice over IP performance monitoring", 2001).
#[must_use]
pub fn mos(arrived: u64, lost: u64, round_trip_us: u64, jitter_us: u64) -> f64 {
    let loss_percent = 100.0 * lost as f64 / arrived.saturating_add(lost).max(1) as f64;
    let delay_ms =
        PACKET_AND_BUFFER_MS + (round_trip_us as f64 / 2.0 + 2.0 * jitter_us as f64) / 1e3;
    let by_delay = 0.024 * delay_ms + 0.11 * (delay_ms - 177.3).max(0.0);
    let by_loss = 95.0 * loss_percent / (loss_percent + 25.1);
    let rating = (93.2 - by_delay - by_loss).max(0.0);
    (1.0 + 0.035 * rating + 7e-6 * rating * (rating - 60.0) * (100.0 - rating)).max(1.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a clean call is good, and loss and delay each make it worse as the E-model says.
    #[test]
    fn scores() {
        for (arrived, lost, round_trip_us, expected) in [
            (0, 0, 0, 4.39),
            (1_000, 0, 0, 4.39),
            (950, 50, 0, 3.88),
            (1_000, 0, 600_000, 3.47),
            (0, 1_000, 2_000_000, 1.0),
        ] {
            let score = mos(arrived, lost, round_trip_us, 0);
            assert!((score - expected).abs() < 0.02, "{score} instead of {expected}");
        }
    }
}
