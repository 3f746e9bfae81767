//! One run of a forecast of the next minutes: those who are here go on, and callers like the recent ones arrive.

use super::{
    Forecast, Traffic,
    stage::{Audience, Caller, Draw, Habits, Stage, USUAL_RING, is_on_the_line},
};
use crate::{
    command::{Command, Event, Rejection},
    entity::{Contact, EndReason, Queue},
    limits::EXPECTED_HANDLE_MS,
    state::State,
    time::{ClusterTime, Millis},
};

/// Adds one run to a forecast.
pub(super) fn play(
    state: &State,
    traffic: &Traffic,
    change: Option<&Command>,
    seed: u64,
    forecast: &mut Forecast,
) -> Result<(), Rejection> {
    let (mut at, end) = (state.now(), state.now() + forecast.horizon);
    let mut stage = Stage::new(state.clone(), seed, forecast);
    stage.habits = state.queues.iter().map(|row| (row.id, recent_habits(state, row))).collect();
    stage.meet_those_present();
    if let Some(command) = change {
        stage.command(at, command)?;
    }
    let gap_ms = traffic.within.0 as f64 / traffic.arrived.len() as f64;
    for caller in (0..).map(Caller).take_while(|_| !traffic.arrived.is_empty()) {
        at = at + stage.exponential(caller, Draw::Gap, gap_ms);
        if at > end {
            break;
        }
        stage.arrive(at, caller, &traffic.arrived);
    }
    stage.play_until(end);
    for contact in stage.state.contacts.iter().filter(|row| row.is_waiting()) {
        count_wait(stage.audience, contact, end);
    }
    Ok(())
}

fn recent_habits(state: &State, queue: &Queue) -> Habits {
    let lately = state.counted_lately(queue.id);
    let talk = lately.talk.0.checked_div(lately.handled.into());
    // Those who were answered would have waited longer, so their waits count too.
    let waited = lately.wait_answered.0 + lately.wait_abandoned.0;
    Habits {
        ring: lately.ring_time().unwrap_or(USUAL_RING),
        talk: Millis(talk.unwrap_or(EXPECTED_HANDLE_MS)),
        patience: waited.checked_div(lately.abandoned.into()).map(Millis),
        calm: Millis(0),
    }
}

impl Audience for &mut Forecast {
    fn notice(&mut self, state: &State, event: &Event, _: Option<Caller>) {
        match *event {
            Event::ContactConnected { contact, agent, .. } => {
                if let Some(row) = state.contacts.get(&contact) {
                    count_wait(self, row, state.now());
                }
                if let Some(row) = state.agents.get(&agent) {
                    self.sites.entry(row.site).or_default().answered += 1;
                }
            }
            Event::ContactEnded { ref contact, reason } if contact.is_waiting() => {
                count_wait(self, contact, state.now());
                let site = self.sites.entry(contact.serving).or_default();
                site.abandoned += u64::from(reason == EndReason::Abandoned);
            }
            _ => {}
        }
    }
}

fn count_wait(forecast: &mut Forecast, contact: &Contact, until: ClusterTime) {
    if is_on_the_line(contact) {
        let site = forecast.sites.entry(contact.serving).or_default();
        site.contacts += 1;
        site.waited += contact.waited(until);
    }
}
