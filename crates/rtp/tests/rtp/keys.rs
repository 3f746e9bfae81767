//! Key presses: numbered, kept for the owner, counted once, and passed on to peers.

use crate::support::room::Room;
use tandem_rtp::{g711::Codec::Pcmu, limits::KEYS_KEPT_MAX};

fn told(room: &mut Room) -> Vec<(u64, char)> {
    room.run(40);
    std::mem::take(&mut room.parties[0].told)
}

fn take_over(room: &mut Room) {
    room.describe(0, |wanted| wanted.epoch.0 += 1);
}

// Goal: a new owner is told again, in order, exactly the presses that no owner has dealt with.
#[test]
fn presses_wait_for_their_owner() {
    let mut room = Room::new(&[(Pcmu, 20)]);
    room.describe(0, |wanted| (wanted.keys.done, wanted.keys.numbered) = (Some(3), 10));
    "100".chars().for_each(|key| room.press(0, key));
    room.signal(0, 0, '#');
    assert_eq!(told(&mut room), [(11, '1'), (12, '0'), (13, '0'), (14, '#')]);
    room.describe(0, |wanted| wanted.keys.done = Some(12));
    assert_eq!(told(&mut room), []);
    assert_eq!(room.parties[0].session.kept_events().count(), 2);
    take_over(&mut room);
    room.press(0, '5');
    assert_eq!(told(&mut room), [(13, '0'), (14, '#'), (15, '5')]);
    room.describe(0, |wanted| wanted.keys.done = Some(15));
    take_over(&mut room);
    assert_eq!(told(&mut room), []);
}

// Goal: an owner of the first release, which acknowledges nothing, is told each press once, also after a takeover.
#[test]
fn nothing_is_kept_unasked() {
    let mut room = Room::new(&[(Pcmu, 20)]);
    room.describe(0, |wanted| wanted.keys.done = Some(0));
    room.press(0, '1');
    room.describe(0, |wanted| (wanted.epoch.0, wanted.keys.done) = (2, None));
    room.press(0, '2');
    take_over(&mut room);
    assert_eq!(told(&mut room), [(1, '1'), (2, '2')]);
    assert_eq!(room.parties[0].session.kept_events().count(), 0);
}

// Goal: beyond the limit the oldest presses are forgotten, and new ones are still told.
#[test]
fn kept_presses_are_bounded() {
    let mut room = Room::new(&[(Pcmu, 20)]);
    room.describe(0, |wanted| wanted.keys.done = Some(0));
    (0..KEYS_KEPT_MAX + 2).for_each(|_| room.press(0, '7'));
    assert_eq!(told(&mut room).len(), KEYS_KEPT_MAX + 2);
    take_over(&mut room);
    let again = told(&mut room);
    assert_eq!((again.len(), again[0].0), (KEYS_KEPT_MAX, 3));
}

// Goal: keys of either way reach the owner and every peer once and in order, alone or in a mix; after many of them the
// peers still have their one stream, and audio.
#[test]
fn keys_reach_the_peers() {
    let keys = "1000#*D9".repeat(7);
    for (count, is_signalled, speaks) in
        [(2, true, true), (2, true, false), (3, true, true), (3, false, true)]
    {
        let mut room = Room::talking(count);
        if !speaks {
            room.parties[0].level = 0.0;
        }
        room.run(110);
        for (cseq, key) in (0..).zip(keys.chars()) {
            if is_signalled {
                room.signal(0, cseq, key)
            } else {
                room.press(0, key)
            }
            // Faster than they can be played.
            room.run(60);
        }
        room.run(5_000);
        let expected: Vec<_> = (1..).zip(keys.chars()).collect();
        assert_eq!(told(&mut room), expected);
        room.listen(200);
        for party in &room.parties[1..] {
            assert_eq!(party.heard_keys, keys, "{count} {is_signalled} {speaks}");
            assert_eq!(party.judge.sources().count(), 1);
            assert_eq!(party.share_of(0), f64::from(u8::from(speaks)));
        }
    }
}

// Goal: a phone that sends each press both ways, in either order, has pressed once; much later it is another press.
#[test]
fn both_ways_count_once() {
    let mut room = Room::talking(2);
    for cseq in [1, 2] {
        room.press(0, '4');
        room.signal(0, cseq, '4');
        room.run(200);
    }
    for cseq in [3, 4] {
        room.signal(0, cseq, '5');
        room.press(0, '5');
        room.run(200);
    }
    room.press(0, '6');
    room.run(2_100);
    room.signal(0, 5, '6');
    room.run(200);
    assert_eq!(told(&mut room), (1..).zip("445566".chars()).collect::<Vec<_>>());
    assert_eq!(room.parties[1].heard_keys, "445566");
}

// Goal: a signalled key does not reach a leg that was bridged after it was pressed.
#[test]
fn later_peers_hear_no_earlier_key() {
    let mut room = Room::talking(3);
    room.name(0, &[1]);
    room.signal(0, 1, '8');
    room.name(0, &[1, 2]);
    room.run(400);
    assert_eq!((&*room.parties[1].heard_keys, &*room.parties[2].heard_keys), ("8", ""));
}

// Goal: a leg that is bridged because of a key does not get the repeats of that key's end.
#[test]
fn the_last_key_of_a_secret_stays_unheard() {
    let mut room = Room::talking(2);
    room.name(0, &[]);
    room.press_and(0, '7', |room| room.name(0, &[1]));
    room.run(400);
    room.press(0, '8');
    assert_eq!(told(&mut room), [(1, '7'), (2, '8')]);
    assert_eq!(room.parties[1].heard_keys, "8");
}

// Goal: when two peers press at once, the listener gets one whole press, and not pieces of both in turn.
#[test]
fn one_press_at_a_time() {
    let mut room = Room::talking(3);
    room.run(100);
    room.signal(1, 1, '1');
    room.run(20);
    room.signal(2, 1, '2');
    room.run(600);
    assert_eq!(room.parties[0].heard_keys, "1");
}

// Goal: the owner gets all of an agent's keys. The peers get those that are no command, in their order.
#[test]
fn commands_stay_with_the_relay() {
    for (keys, heard) in [
        ("*2202#5*3*0", "5"),
        ("47*7#", "47#"),
        ("*512", "*512"),
        ("**1*4", "*1"),
        ("1*", "1*"),
        ("*120", ""),
    ] {
        for is_signalled in [false, true] {
            let mut room = Room::talking(2);
            room.describe(0, |wanted| wanted.keys.has_commands = true);
            for (cseq, key) in (0..).zip(keys.chars()) {
                if is_signalled {
                    room.signal(0, cseq, key)
                } else {
                    room.press(0, key)
                }
                room.run(100);
            }
            room.run(6_000);
            assert_eq!(told(&mut room).into_iter().map(|(_, key)| key).collect::<String>(), keys);
            room.press(0, '8');
            room.run(200);
            assert_eq!(room.parties[1].heard_keys, format!("{heard}8"), "{keys}, {is_signalled}");
        }
    }
}
