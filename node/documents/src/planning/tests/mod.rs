mod answers;

use jiff::ToSpan;
use tandem_common::text::{UTF_8, encoding_named};
use tandem_planning::time::Quarter;

use super::{
    history::Past,
    shifts::{People, Roster},
    *,
};
use crate::calendar::{Source, days, time_zone};

fn reading() -> Reading {
    Reading {
        zone: time_zone("Europe/Berlin").unwrap().1,
        dates: None,
        now: "2027-01-04T12:00Z".parse().unwrap(),
        columns: Vec::new(),
        values: Vec::new(),
        handling_unit: None,
    }
}

fn utc(utc_ms: u64) -> String {
    Timestamp::from_millisecond(utc_ms as i64).unwrap().strftime("%m-%d %H:%M").to_string()
}

/// Bars stand for line ends.
fn read(file: &str) -> Result<Past, String> {
    history::read(&file.replace('|', "\n"), "sales", 0.0, &reading()).map_err(|why| why.to_string())
}

fn quarters(past: &Past) -> String {
    let shown = past.quarters.iter().map(|(at, came)| {
        format!(
            "{} {} {}",
            utc(at.utc_ms()),
            came.offered,
            came.handling_s / came.handled.max(1e-9)
        )
    });
    shown.collect::<Vec<_>>().join(", ")
}

// Goal: a table says the same however a program or a spreadsheet has saved it.
#[test]
fn spellings_of_history() {
    for file in [
        "time,offered,handling_s|2026-11-20 13:00,1200,215|2026-11-20 13:15,7,90",
        "time,language,offered,aht|2026-11-20 13:00,en,1000,215 s|2026-11-20 13:00,de,200,215.0 s|2026-11-20 13:15,de,7,90 s",
        "Calls by interval||Time;Calls Offered;AHT (s)|20.11.2026 13:00;1.200;215,0|20.11.2026 13:15;7;90,0|Total;1.207;",
        "Date\tInterval\tOffered\tAHT|11/20/2026\t1:00 PM\t1,200\t3:35|\t1:15 PM\t7\t0:01:30|Made by the reporting server",
        "date,time,calls,handling time|20/11/26,13:00-13:15,1200,215|20/11/26,13:15 - 13:30,7,90",
        "time,offered,aht|2026-11-20T12:15:00Z,7,90|2026-11-20T07:00:00.000-05:00,1200,215",
        "time,offered,aht|\"Fri, 20 Nov 2026 12:00:00 GMT\",1200,215|\"November 20th, 2026 1:15pm\",7,90",
        "Date,Time,,,ACD Calls,Aban Calls,Avg ACD Time,Avg ACW Time|11/20/2026,1:00,-,1:15PM,1150,50,3:00,:35|11/20/2026,1:15,-,1:30PM,7,0,1:30,",
        "Datum;Intervall;Angeboten;AHT|11/20/2026;1:00 - 1:15PM;1200;215|11/20/2026;1:15-1:30pm;7;90",
        "time,offered,aht|1795176000,1200,215|1795176900000,7,90",
        "time,offered,aht|46346.5416666667,1200,215|20261120T131500,7,90",
        "date,start,queue,offered,aht|20261120,1300,Sales,1200,215|20-Nov-26,1315,sales,7,90|20261120,1315,other,9,9",
        "time,offered,aht|2026/11/20 13:00,1200,215|time,offered,aht|2026/11/20 13:15,7,90|2026/11/20 13:30,,|2030/01/01 00:00,0,",
    ] {
        assert_eq!(
            read(file).map(|past| quarters(&past)).as_deref(),
            Ok("11-20 12:00 1200 215, 11-20 12:15 7 90"),
            "{file}"
        );
    }
}

// Goal: rows are shared out among the quarters that they cover, also where older days have longer steps. The hour that comes
// twice keeps both of its rows.
#[test]
fn steps_and_summer_time() {
    for (rows, expected) in [
        (
            "2026-11-20 13:00,1|2026-11-20 13:05,2|2026-11-20 13:15,4",
            "11-20 12:00 3 0, 11-20 12:15 4 0",
        ),
        (
            "2026-11-20 13:00,8|2026-11-20 13:20,4",
            "11-20 12:00 6 0, 11-20 12:15 4 0, 11-20 12:30 2 0",
        ),
        (
            "2026-10-25 02:00,2|2026-10-25 02:30,0|2026-10-25 02:00,4|2026-10-25 02:30,0",
            "10-25 00:00 1 0, 10-25 00:15 1 0, 10-25 01:00 2 0, 10-25 01:15 2 0",
        ),
        (
            "2026-03-29 01:45,1|2026-03-29 02:00,0|2026-03-29 03:00,2",
            "03-29 00:45 1 0, 03-29 01:00 2 0",
        ),
    ] {
        assert_eq!(quarters(&read(&format!("time,offered|{rows}")).unwrap()), expected, "{rows}");
    }
    let hours: String = (8..18).map(|hour| format!("|2026-11-19 {hour}:00,4")).collect();
    let mixed =
        read(&format!("time,offered{hours}|2026-11-20 08:00,1|2026-11-20 08:15,1")).unwrap();
    assert!(
        mixed.quarters.len() == 42 && mixed.quarters.values().all(|came| came.offered == 1.0),
        "{mixed:?}"
    );
}

// Goal: a file that could be misread is refused, with the line and the cause.
#[test]
fn refused_history() {
    for (rows, cause) in [
        ("03/04/2026 09:00,1|03/04/2026 09:15,1", "--dates day-first"),
        ("2026-11-20 09:00,1|2026-11-31 09:15,1", "line 3: \"2026-11-31 09:15\" is no date"),
        ("2026-11-20 09:00,1|2026-11-20 09:15,-1", "line 3: \"-1\" is no number"),
        ("2026-11-20 09:00,1|2026-11-20 09:15,many", "line 3: \"many\""),
        ("2026-11-20 09:00,1.234|2026-11-20 09:15,2.345", "a fraction or more than a thousand"),
        ("2026-11-20 09:00,1|2026-11-20 09:00,2", "lines 2 and 3 have the same time"),
        ("2026-03-29 01:45,1|2026-03-29 02:00,5", "line 3: clocks in Europe/Berlin skip"),
        ("2026-11-20,100|2026-11-21,200", "steps of 1440 minutes"),
        ("2026-11-20 09:00,1|2026-11-20 09:15,1|2026-11-20 09:17,1", "lines 3 and 4"),
        ("2026-11-20 09:00,1|2062-11-20 09:15,1", "line 3: its time is still to come"),
        ("2006-11-20 09:00,1|2026-11-20 09:00,1|2026-11-20 09:15,1", "check their years"),
        ("", "fewer than two rows"),
    ] {
        let said = read(&format!("time,offered|{rows}")).unwrap_err();
        assert!(said.contains(cause), "{rows}: {said}");
    }
    assert!(read("when,how many|1,2").unwrap_err().contains("no row names the columns"));
    assert!(
        read("time,queue,offered|2026-11-20 09:00,600,1")
            .unwrap_err()
            .contains("but \"600\"; say with --named")
    );
}

const LOG: &str = "176000|NONE|NONE|NONE|QUEUESTART|
1795176000|a|sales|NONE|ENTERQUEUE||+4930901820|1
1795176010|b|sales|NONE|ENTERQUEUE|||2
1795176020|c|other|NONE|ENTERQUEUE|||1
17951760
1795176030|b|sales|NONE|ABANDON|2|2|20
1795176910.25|d|sales|NONE|ENTERQUEUE|||1
1795177010|a|sales|SIP/1|COMPLETECALLER|10|1000|1
1795177020|d|sales|SIP/2|BLINDTRANSFER|200|office|10|100|1
";

// Goal: a queue log counts each caller once, and a talk where its caller came. Its table says the same, without numbers.
#[test]
fn queue_logs() {
    let past = history::read(LOG, "Sales", 5.0, &reading()).unwrap();
    assert_eq!(quarters(&past), "11-20 12:00 2 1005, 11-20 12:15 1 105");
    let table = queue_log::as_table(&past);
    assert_eq!(
        (quarters(&read(&table).unwrap()), table.contains("4930")),
        (quarters(&past), false)
    );
    assert!(
        history::read(LOG, "none", 0.0, &reading())
            .unwrap_err()
            .to_string()
            .contains("\"other\", \"sales\"")
    );
}

// Goal: a queue log is decoded like every other file, and the zero bytes that a crash has left cost only their line.
#[test]
fn queue_logs_as_they_are_saved() {
    let read = |bytes: &[u8], encoding| {
        let past = queue_log::read(bytes, encoding, "sales", 5.0, reading().now);
        past.map(|past| quarters(&past)).map_err(|why| why.to_string())
    };
    let clean = read(LOG.as_bytes(), UTF_8);
    assert!(clean.is_ok());
    let wide: Vec<u8> =
        format!("\u{feff}{LOG}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert!(queue_log::begins_queue_log(&wide, UTF_8).unwrap());
    assert_eq!(read(&wide, UTF_8), clean);
    assert_eq!(read(format!("{LOG}\0\0\0\n").as_bytes(), UTF_8), clean);
    let western = [LOG.as_bytes(), b"1795177030|NONE|sales|M\xfcller|PAUSE|\n"].concat();
    assert!(read(&western, UTF_8).unwrap_err().contains("--encoding"));
    assert_eq!(read(&western, encoding_named("windows-1252").unwrap()), clean);
}

fn roster(file: &str) -> Result<Roster, String> {
    roster_with(file, &reading())
}

fn roster_with(file: &str, reading: &Reading) -> Result<Roster, String> {
    let agents = [("amy", "Amy Lee"), ("bob", "Bo Diaz"), ("cy", "Twin"), ("di", "Twin")];
    let agents = agents.map(|(name, shown)| (name.parse().unwrap(), Some(shown.to_owned())));
    shifts::read(&file.replace('|', "\n"), &People::new(&agents, None), reading)
        .map_err(|why| why.to_string())
}

fn shifts_of(file: &str) -> String {
    shown(roster(file).expect(file))
}

fn shown(Roster { agents, away, .. }: Roster) -> String {
    let of_agent = |(name, shifts): (String, Vec<std::ops::Range<u64>>)| {
        let shifts = shifts
            .iter()
            .map(|shift| format!(" {}+{}", utc(shift.start), (shift.end - shift.start) / 60_000));
        format!("{name}{}", shifts.collect::<String>())
    };
    let agents = agents.into_iter().map(|(name, shifts)| (name.to_string(), shifts));
    let away = away
        .into_iter()
        .map(|(name, away)| (format!("{name} away"), [away.days, away.hours].concat()));
    agents.chain(away).map(of_agent).collect::<Vec<_>>().join(", ")
}

// Goal: shifts are read by the clock, through midnight and summer time, and without breaks and days off.
#[test]
fn shifts_in_tables() {
    for (file, expected) in [
        (
            "agent,date,start,end,activity|amy,2027-01-11,08:00,16:00,|AMY,2027-01-11,12:00,12:30,Lunch",
            "amy 01-11 07:00+240 01-11 11:30+210",
        ),
        (
            "Roster|Name;Day;From;To|Lee, Amy;13.01.2027;8.00;16|bo diaz;13.01.2027;off;",
            "amy 01-13 07:00+480, bob away 01-12 23:00+1440",
        ),
        ("agent,start,end|bob,1/13/2027 10:00 PM,1/14/2027 6:00 AM", "bob 01-13 21:00+480"),
        (
            "agent,date,start,end|bob,2027-03-27,22:00,06:00|amy,2026-10-24,22:00,06:00",
            "amy 10-24 20:00+540, bob 03-27 21:00+420",
        ),
        (
            "agent,date,start,end,activity|bob,2027-01-11,22:00,06:00,|bob,2027-01-11,02:00,03:00,break|bob,2027-01-12,,,sick",
            "bob 01-11 21:00+240 01-12 02:00+180",
        ),
        (
            "agent,date,start,end,activity|amy,2027-01-11,,,Annual Leave|bob,2027-01-11,10:00,11:00,Schulung",
            "amy away 01-10 23:00+1440, bob away 01-11 09:00+60",
        ),
        ("agent,date,start,end|amy,2027-01-11,16:00,24:00", "amy 01-11 15:00+480"),
        ("agent,date,start,end|amy,2027-01-11,22:00:00,30:00:00", "amy 01-11 21:00+480"),
        ("agent,date,start,end|bob,2027-03-27,22:00:00,30:00:00", "bob 03-27 21:00+420"),
        (
            "agent,date,start,end date,end|amy,2027-01-11,22:00,2027-01-12,30:00",
            "amy 01-11 21:00+480",
        ),
    ] {
        assert_eq!(shifts_of(file), expected, "{file}");
    }
    let found =
        roster("agent,date,start,end|amy,2027-01-11,22:00,06:00|zed,2027-01-20,08:00,09:00")
            .unwrap();
    assert_eq!([found.covers.start, found.covers.end].map(utc), ["01-10 23:00", "01-11 23:00"]);
    assert_eq!(Vec::from_iter(found.unknown), ["zed"]);
    for (row, cause) in [
        ("amy,2027-01-11,08:00,08:00,", "line 2 does not end after"),
        ("amy,2027-01-11,08:00,,", "both a start and an end"),
        ("amy,2027-01-11,9:00,5:00,", "would last 20 hours"),
        ("amy,,08:00,09:00,", "line 2 has no date"),
        ("amy,2027-01-11,08:00,09:00,yoga", "\"yoga\" is not known"),
        ("amy,2027-01-11,08:00,09:00,[yoga]", "\"[yoga]\" is not known"),
        ("amy,2027-01-11,08:00,09:00,?", "\"?\" is not known"),
        ("twin,2027-01-11,08:00,09:00,", "several agents"),
        ("amy,,2027-01-11 08:00,2027-01-13 09:00,", "more than a day"),
        ("zed,2027-01-11,08:00,09:00,", "names no agent, but \"zed\""),
    ] {
        let said = roster(&format!("agent,date,start,end,activity|{row}")).unwrap_err();
        assert!(said.contains(cause), "{row}: {said}");
    }
}

// Goal: a status in brackets or a tick is not taken for an empty cell, and a dash is.
#[test]
fn a_status_in_brackets() {
    let with = |status| {
        roster(&format!("agent,date,start,end,status|amy,2027-01-11,08:00,16:00,{status}"))
    };
    assert!(with("(unconfirmed)").unwrap_err().contains("\"(unconfirmed)\" is not known"));
    assert!(with("-").is_ok());
    let said = roster("agent,date,start,end,Cancelled|amy,2027-01-11,08:00,16:00,✓").unwrap_err();
    assert!(said.contains("\"✓\" in the column \"Cancelled\""), "{said}");
}

// Goal: a column with an unknown title is never dropped in silence.
#[test]
fn unknown_columns() {
    let said = roster("agent,date,start,end,Kind|amy,2027-01-11,08:00,16:00,Vacation").unwrap_err();
    assert!(said.contains("\"Vacation\" in the column \"Kind\""), "{said}");
    let said = read("Date,Slot,Calls|2026-11-20,13:00,5|2026-11-20,13:15,7").unwrap_err();
    assert!(said.contains("\"Slot\", \"Calls\" is known to hold the time of day"), "{said}");
    let said = read("Report|When,How many|2026-11-20 13:00,5").unwrap_err();
    assert!(said.ends_with("line 2 has \"When\", \"How many\""), "{said}");
    let past = read("time,calls,wrap|2026-11-20 13:00,5,30|2026-11-20 13:15,7,30").unwrap();
    assert_eq!(
        past.account.sentences(),
        ["column for time: \"time\"", "column for offered: \"calls\""]
    );
    assert_eq!(past.account.notes, ["these columns are left out: \"wrap\""]);
}

fn calendar(events: &[&str]) -> String {
    let zone = "BEGIN:VTIMEZONE|TZID:Eastern Standard Time\
        |BEGIN:STANDARD|DTSTART:16010101T020000|TZOFFSETTO:-0500|RRULE:FREQ=YEARLY;BYDAY=1SU;BYMONTH=11|END:STANDARD\
        |BEGIN:DAYLIGHT|DTSTART:16010101T020000|TZOFFSETTO:-0400|RRULE:FREQ=YEARLY;BYDAY=2SU;BYMONTH=3|END:DAYLIGHT\
        |END:VTIMEZONE";
    let events: String =
        events.iter().map(|event| format!("|BEGIN:VEVENT|{event}|END:VEVENT")).collect();
    format!("BEGIN:VCALENDAR|{zone}{events}|END:VCALENDAR")
}

// Goal: events become the shifts that a calendar program shows for them.
#[test]
fn shifts_in_calendars() {
    let series = "UID:a|SUMMARY:Early - Amy Lee|DTSTART;TZID=Europe/London:20270315T080000|DTEND;TZID=Europe/London:20270315T120000";
    for (events, expected) in [
        (&["SUMMARY:bob|DTSTART:20270111T080000Z|DURATION:PT8H"][..], "bob 01-11 08:00+480"),
        (
            &[
                "ATTENDEE;CN=\"Amy Lee\":mailto:a@example.net|ATTENDEE:mailto:bob@example.net|DTSTART;TZID=\"Eastern Standard Time\":20270111T020000|DTEND:20270111T090000",
            ],
            "amy 01-11 07:00+60, bob 01-11 07:00+60",
        ),
        (
            &[&format!("{series}|RRULE:FREQ=WEEKLY;UNTIL=20270329T070000Z")],
            "amy 03-15 08:00+240 03-22 08:00+240 03-29 07:00+240",
        ),
        (
            &[
                &format!("{series}|RRULE:FREQ=DAILY;COUNT=4|EXDATE:20270316T080000Z"),
                "UID:a|SUMMARY:amy|RECURRENCE-ID;TZID=Europe/London:20270317T080000|DTSTART:20270317T140000Z|DURATION:PT1H",
                "SUMMARY:amy|DTSTART;VALUE=DATE:20270318",
                "SUMMARY:Training: amy|DTSTART:20270315T110000Z|DURATION:PT2H",
                "SUMMARY:bob|STATUS:CANCELLED|DTSTART:20270315T110000Z|DURATION:PT2H",
            ],
            "amy 03-15 08:00+180 03-17 14:00+60, bob",
        ),
        (
            &[
                "SUMMARY:Late shift bob|DTSTART;TZID=Eastern Standard Time:20270313T080000|DTEND:20270313T140000Z|RRULE:FREQ=DAILY;COUNT=2",
            ],
            "bob 03-13 13:00+60 03-14 12:00+60",
        ),
        (&[&format!("{series}|RDATE:20270316T140000Z")], "amy 03-15 08:00+240 03-16 14:00+240"),
        (&[&format!("{series}|ATTENDEE;PARTSTAT=DECLINED:mailto:amy@example.net")], "amy"),
        (
            &[
                "SUMMARY:amy, Bo Diaz|DTSTART:20270111T080000Z|DURATION:PT1H",
                "SUMMARY:Amy Smith|DTSTART:20270112T080000Z|DURATION:PT1H",
            ],
            "amy 01-11 08:00+60, bob 01-11 08:00+60",
        ),
        (
            &["SUMMARY:amy|DTSTART:20270111T000000|DTEND:20270112T000000"],
            "amy away 01-10 23:00+1440",
        ),
    ] {
        assert_eq!(shifts_of(&calendar(events)), expected, "{events:?}");
    }
    for (event, cause) in [
        (
            "SUMMARY:amy|DTSTART;TZID=Pacific Standard Time:20270111T080000|DURATION:PT1H",
            "neither known nor described",
        ),
        ("SUMMARY:amy|DTSTART:20270111T080000+0100|DURATION:PT1H", "DTSTART cannot be read"),
        ("SUMMARY:amy|DTSTART:20270111T080000", "neither DTEND nor DURATION"),
        ("SUMMARY:amy|DTSTART:20270111T080000|DURATION:PT1H|RRULE:FREQ=HOURLY", "FREQ=HOURLY"),
    ] {
        let said = roster(&calendar(&[event])).unwrap_err();
        assert!(said.contains(cause), "{event}: {said}");
    }
}

// Goal: a file replaces the days that it speaks of, also those of cancelled shifts, and no others.
#[test]
fn days_that_a_file_covers() {
    let night = "agent,date,start,end,activity|bob,2027-01-11,22:00,06:00,|bob,2027-01-11,02:00,03:00,break";
    let series = "SUMMARY:amy|DTSTART:20270111T080000Z|DURATION:PT1H|RRULE:FREQ=DAILY;COUNT=3|EXDATE:20270113T080000Z";
    let long_ago = "SUMMARY:amy|DTSTART;VALUE=DATE:20260111";
    for (file, until) in [(night, "01-11 23:00"), (&calendar(&[series, long_ago]), "01-13 23:00")] {
        let covers = roster(file).unwrap().covers;
        assert_eq!([covers.start, covers.end].map(utc), ["01-10 23:00", until]);
        assert!(covers.end - covers.start <= 3 * 86_400_000);
    }
    let (night, bob) = (roster(night).unwrap(), "bob".parse().unwrap());
    assert_eq!(utc(night.shift_began(&bob, night.agents[&bob][1].start)), "01-11 21:00");
}

// Goal: days have the quarters that clocks show, and a calendar's hours and holidays.
#[test]
fn days_by_the_clock() {
    let source = Source::parse("zone Europe/Berlin; mon-sun 22:00-01:00; 10-26 closed").unwrap();
    let first: Timestamp = "2026-10-25T12:00Z".parse().unwrap();
    let [from, to] = [first, first + 48.hours()].map(|at| Quarter::at(utc_ms(at)));
    let found = days(source.zone(), Some(&source), &(from..to));
    let open =
        |day: &tandem_planning::time::Day| (0..96).filter(|slot| day.open.has(*slot)).count();
    let shown: Vec<_> =
        found.iter().map(|day| (day.slots.len(), open(day), day.is_holiday)).collect();
    assert_eq!(shown, [(100, 12, false), (96, 4, true), (96, 8, false)]);
    assert_eq!(found[0].slots[10..14], [10, 11, 8, 9]);
}

// Goal: a damaged file is read or refused.
#[test]
fn damaged_input() {
    let event = "SUMMARY:amy|DTSTART;TZID=Europe/London:20270315T080000|DURATION:PT8H|RRULE:FREQ=WEEKLY;UNTIL=20270329";
    for sample in [
        "Date;Time;Offered;AHT\n20.11.2026;1:00 PM;1.200;3:35\n20261120;2026-11-20T13:15:00+01:00;7;9,5",
        LOG,
        "calldate,dst,billsec,uniqueid\n2026-11-20 13:01:07,600,200,a\n2026-11-20 13:20:00,600,0,b",
        "Name,2027-01-11,2027-01-12\namy,08:00-12:00 / 13:00-17:00,off",
        "agent,date,start,end,status,break,tz\namy,2027-01-11,08:00,16:00,ok,30 min,UTC",
        "agent,date,start,end,activity\namy,2027-01-11,22:00,06:00,\namy,11 Jan 27,0200,3h00,break",
        &calendar(&[event]).replace('|', "\n"),
    ] {
        tandem_seed::survives_damage(sample.as_ref(), |bytes| {
            let text = String::from_utf8_lossy(bytes);
            history::read(&text, "sales", 0.0, &reading()).is_ok() || roster(&text).is_ok()
        });
    }
}
