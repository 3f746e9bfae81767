use super::*;

fn hints(columns: &[&str], values: &[&str]) -> Hints {
    let owned = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect();
    Hints { zone: TimeZone::UTC, dates: None, columns: owned(columns), values: owned(values) }
}

fn read_with(bytes: &[u8], columns: &[&str]) -> Result<(Vec<api::Lead>, Vec<String>), FileError> {
    read_by(bytes, hints(columns, &[]))
}

/// The leads and remarks of a file that these answers leave in no doubt.
fn read_answered(bytes: &[u8], values: &[&str]) -> (Vec<api::Lead>, Vec<String>) {
    assert_eq!(LeadFile::check(bytes, hints(&[], values)).unwrap().doubt, None);
    read_by(bytes, hints(&[], values)).unwrap()
}

/// It goes on in spite of unknown values, as a plan does.
fn read_by(bytes: &[u8], hints: Hints) -> Result<(Vec<api::Lead>, Vec<String>), FileError> {
    let reading = LeadFile::check(bytes, hints.clone())?;
    let (mut file, mut report, mut leads) =
        (LeadFile::open(bytes, hints, &reading)?, Report::default(), Vec::new());
    while let Some(batch) = file.next_batch(&mut report)? {
        if batch.part == Part::Rows {
            leads.extend(batch.leads);
        }
    }
    let remarks = report.into_reply(Reading::default()).remarks.into_iter();
    Ok((leads, remarks.map(|remark| format!("{} {}", remark.line, remark.reason)).collect()))
}

fn numbers(text: &str, columns: &[&str]) -> Result<String, FileError> {
    let (leads, _) = read_with(text.as_bytes(), columns)?;
    Ok(leads.iter().map(|lead| lead.numbers.join("&")).collect::<Vec<_>>().join(" "))
}

// Goal: the numbers are found under any separator, below headings, and beside other columns with many digits.
#[test]
fn numbers_are_found() {
    for text in [
        "+441000001\n+441000002\n",
        "Phone\n'+441000001\n\"+441000002\"",
        "Phone campaign\nPhone\n+441000001\n+441000002",
        "sep=;\nPhone list, May;;\nExported 2027-01-04;;\n\nKundennummer;Name;TELEFON\n1000234;A;+441000001\n1000235;B;+441000002",
        "Account\tMobile phone\tPhone type\tFax\n1000234\t+441000001\tcell\t+449000001\n1000235\t+441000002\tcell\t+449000002",
        "Ann,1000234,+441000001\nBob,1000235,+441000002",
        "Who|Home\nAnn|+441000001\nWho|Home\nBob|+441000002",
        "#,Hotel,Phone,Phone ID\n1,1000234,+441000001,7000001\n2,1000235,+441000002,7000002",
    ] {
        assert_eq!(numbers(text, &[]).as_deref(), Ok("+441000001 +441000002"), "{text}");
    }
    assert_eq!(
        numbers("Phone 1,Phone 2\n0201000001,0201000002\n,0201000003", &[]).as_deref(),
        Ok("0201000001&0201000002 0201000003")
    );
    assert_eq!(
        numbers("Home,Work\n0201000001,0201000002", &["number=work"]).as_deref(),
        Ok("0201000002")
    );
    assert_eq!(numbers("0201000001,0201000002", &["number=1"]).as_deref(), Ok("0201000001"));
}

// Goal: a file that would call the wrong numbers is refused with its cause.
#[test]
fn faults_are_named() {
    for (text, columns, cause) in [
        ("", &[][..], "empty"),
        ("Name,Phone\n", &[], "no lead below"),
        ("Name,Account\nAnn,2025550143", &[], "--column number=TITLE"),
        ("2025550143,2025550144", &[], "--column number=TITLE"),
        ("Name,Phone\nAnn,2025550143", &["zone=Region"], "no column \"Region\""),
        ("Name,Phone\nAnn,2025550143", &["Phone"], "ROLE=TITLE"),
        ("Phone,Consent ends\n2025550143,03/04/2028", &[], "--dates"),
        ("Phone,OK to call\n2025550143,N", &[], "--column consent=TITLE"),
        ("Phone,Consent requested\n2025550143,yes", &[], "--column consent=TITLE"),
    ] {
        let said = numbers(text, columns).unwrap_err().to_string();
        assert!(said.contains(cause), "{text}: {said}");
    }
}

// Goal: a lead has all that its row says, and a row that forbids a call gives none.
#[test]
fn rows_become_leads() {
    let text = "Last name,First name,ID,Phone,Time zone,Consent,Consent ends,DNC,Note\n\
                Doe,Ann,7,2025550143,Eastern,web form,1.7.2028,no,'=1+1\n\
                Roe,Bob,8,2025550144,,Withdrawn in May,,,\n\
                Poe,Cy,9,2025550145,,yes,,opted out,\n\
                Loe,Di,10,2025550146,,yes,soon,,\n\
                Moe, Jr.,Ed,11,2025550147,,yes,,,note\n\
                Poe,C.,12,1 202 555 0145,,yes,,,\n";
    let (leads, remarks) = read_with(text.as_bytes(), &[]).unwrap();
    let ends: jiff::Timestamp = "2028-07-01T04:00Z".parse().unwrap();
    let ann = api::Lead {
        numbers: vec!["2025550143".into()],
        name: "Ann Doe".into(),
        reference: "7".into(),
        has_opted_out: false,
        refusal: String::new(),
        shares_reference: false,
        unclear_mark: String::new(),
        is_notice: false,
        time_zone: "Eastern".into(),
        consent_source: "web form".into(),
        consent_ends_utc_ms: utc_ms(ends),
        attributes: vec![api::LeadAttribute { title: "Note".into(), value: "=1+1".into() }],
    };
    let cy = api::Lead {
        numbers: vec!["2025550145".into()],
        name: "Cy Poe".into(),
        reference: "9".into(),
        has_opted_out: true,
        ..api::Lead::default()
    };
    let bob = api::Lead {
        numbers: vec!["2025550144".into()],
        name: "Bob Roe".into(),
        reference: "8".into(),
        refusal: "Withdrawn in May".into(),
        ..cy.clone()
    };
    let di = api::Lead {
        numbers: vec!["2025550146".into()],
        name: "Di Loe".into(),
        reference: "10".into(),
        consent_ends_utc_ms: 1,
        ..api::Lead::default()
    };
    assert_eq!(leads, [ann, bob, cy, di]);
    assert_eq!(remarks, ["5 ", "6 unreadable", "7 opted-out"]);
}

// Goal: a refusal is seen under the titles that systems give it, and one of another channel is not.
#[test]
fn refusals_are_found_under_many_titles() {
    let is_called = |title: &str, text: &str| {
        let (leads, _) =
            read_with(format!("Phone,{title}\n2025550143,{text}").as_bytes(), &[]).unwrap();
        leads.iter().any(|lead| !lead.has_opted_out)
    };
    for title in [
        "DNC flag",
        "Ne pas appeler",
        "Phone Blacklisted",
        "Phone opt-out",
        "DoNotCall__c",
        "Do not allow Phone Calls",
        "Consent (withdrawn)",
        "Telefonanrufe nicht zulassen",
        "Ne pas autoriser les appels téléphoniques",
        "No permitir llamadas telefónicas",
        "Don't Call",
        "Candidate Do Not Call",
        "Has opted out",
        "Désinscrit",
        "Abgemeldet",
        "Отписан",
        "Robinsonliste",
        "Bloctel",
        "Lista Robinson",
        "Bel-me-niet",
    ] {
        assert_eq!((is_called(title, "no"), is_called(title, "yes")), (true, false), "{title}");
    }
    for title in ["Marketing consent", "Phone consent", "Opted in"] {
        assert_eq!(
            (is_called(title, "opted in"), is_called(title, "Refused")),
            (true, false),
            "{title}"
        );
    }
    assert!(is_called("Email opt-out", "yes") && is_called("SMS consent", "no"));
    assert!(is_called("Opted out of WhatsApp", "true") && is_called("Opt-out (Email)", "yes"));
}

// Goal: a title that may be one of refusals stops the import with a question, and an ordinary one does not.
#[test]
fn doubtful_titles_are_asked_about() {
    let read = |title: &str| numbers(&format!("Phone,{title}\n2025550143,1\n"), &[]);
    let doubtful = "No calls|no_contact|Marketing permission|Suppressed|IsBlocked|Excluded|Bloctel checked|Bloctel (vérifié)|\
                    Date Bloctel|TPS status|Opposition|Registro delle opposizioni|Anrufsperre|Werbewiderspruch|Keine Anrufe|Стоп-лист";
    for title in doubtful.split('|') {
        assert_eq!(read(title).unwrap_err().question().unwrap().column, title);
    }
    let ordinary = "No. of calls|No of calls|No. calls|Contact no|Casino calls|Calls|Last contact|Block|Position|Exclusive offer|\
                    Price excluding VAT|Phoenix|Purpose|Email suppressed|SMS permission";
    for title in ordinary.split('|') {
        assert_eq!(read(title).as_deref(), Ok("2025550143"), "{title}");
    }
}

// Goal: a refusal that the titles do not lead to stops the import, until its column is named.
#[test]
fn no_refusal_is_passed_over() {
    for (text, cause, answer) in [
        ("Phone,Opt-out date\n2025550143,2026-12-30", "who has refused", "do-not-call=2"),
        ("Phone,unsubscribed_at\n2025550143,2026-12-30", "who has refused", "do-not-call=2"),
        ("Phone,HasOptedOutGeoTracking\n2025550143,yes", "refused calls", "do-not-call=2"),
        ("Phone,Calls\n2025550143,Do Not Allow", "line 2: column \"Calls\"", "do-not-call=Calls"),
        (
            ",Do not contact by,\nPhone,Post,Call\n2025550143,,yes",
            "above the titles",
            "do-not-call=Call",
        ),
        (
            "Phone,Plan\n2025550143,Gold\nPhone,Do not call\n2025550144,yes",
            "line 3 has other titles",
            "",
        ),
        ("Phone,Tags\n2025550143,\"vip, do-not-call\"", "may be a refusal", ""),
        ("Phone,Name\n2025550143,Bob Roe - DO NOT CALL", "in its name", ""),
        ("Phone,Name,DNC\n2025550143,Bo", "ends in line 2 before the column \"DNC\"", ""),
        ("Phone,Anruf erlaubt\n2025550143,nein", "gives a consent", ""),
        ("Phone,Accepts Marketing\n2025550143,no", "gives a consent", ""),
        ("Phone,Name,DNC\n2025550143,Roe, Bob,yes", "may be a refusal", ""),
    ] {
        let said = numbers(text, &[]).unwrap_err().to_string();
        assert!(said.contains(cause), "{text}: {said}");
        if !answer.is_empty() {
            assert!(read_with(text.as_bytes(), &[answer]).unwrap().0[0].has_opted_out, "{text}");
        }
    }
    assert!(numbers("Phone,Calls\n2025550143,Do Not Allow", &["attribute=Calls"]).is_ok());
}

// Goal: the exports of CRMs, and Tandem's own list of leads, give each name once, the record's id, and no end that is none.
#[test]
fn exports_are_read() {
    for text in [
        "Lead,Name,Phone,ID,Consent ends\n1,Ann Doe,2025550143,7,",
        "(Do Not Modify) Lead,Name,First name,Last name,Phone,Consent ends\n7,Ann Doe,Ann,Doe,2025550143,9999-12-31",
    ] {
        let lead = read_with(text.as_bytes(), &[]).unwrap().0.remove(0);
        assert_eq!((&*lead.name, &*lead.reference, lead.consent_ends_utc_ms), ("Ann Doe", "7", 0));
    }
}

// Goal: only a clear mark opts a person out, and one that is named as `left-out` only leaves them out.
#[test]
fn no_opt_out_is_guessed() {
    for (title, text, has_opted_out) in [
        ("Do not allow Phone Calls", "Allow", Some(false)),
        ("Do not allow Phone Calls", "Do Not Allow", Some(true)),
        ("Do not allow Phone Calls", "ask Bob", None),
        ("Unsubscribed", "yes", Some(true)),
        ("Do not call", "2026-12-30", Some(true)),
        ("Do not call", "1900-01-01", None),
        ("Email status", "unsubscribed", Some(false)),
        ("TPS", "Y", Some(true)),
        ("TPS", "N", Some(false)),
        ("status", "DNC", Some(true)),
        ("status", "1", Some(false)),
    ] {
        let file = format!("Phone,{title}\n2025550143,{text}");
        let (leads, _) =
            read_answered(file.as_bytes(), &["left-out=ask Bob", "left-out=1900-01-01"]);
        let is_clear = leads[0].unclear_mark.is_empty();
        assert_eq!(is_clear.then_some(leads[0].has_opted_out), has_opted_out, "{file}");
        assert!(is_clear || !leads[0].has_opted_out, "{file}");
    }
}

/// What each of these cells means in a column of consents.
fn meanings(cells: &[&str], values: &[&str]) -> Vec<String> {
    let meaning = |text: &&str| {
        let file = format!("Phone;Consent\n2025550143;{text}");
        let reading = LeadFile::check(file.as_bytes(), hints(&[], values)).unwrap();
        assert_eq!(reading.doubt.is_some(), reading.values[0].meaning == "unknown", "{text}");
        reading.values[0].meaning.clone()
    };
    cells.iter().map(meaning).collect()
}

// Goal: a cell is a consent only if its word is known or named, and a `*` turns no refusal into one.
#[test]
fn consents_are_known_or_named() {
    assert_eq!(meanings(&["Yes", "web form", "Opted-In"], &[]), ["consent"; 3]);
    assert_eq!(
        meanings(&["Opt Out", "abgelehnt", "Refusé", "отказ", "FALSO"], &["consent=*"]),
        ["refusal"; 5]
    );
    assert_eq!(
        meanings(&["#NV", "#REF!", "nicht erteilt", "N/A", "-"], &["consent=*"]),
        ["no-consent"; 5]
    );
    assert_eq!(meanings(&["yes (withdrawn)", "email", "yes?", "web form ✗"], &[]), ["unknown"; 4]);
    let named = ["consent=fair*", "refusal=fair: struck*", "no-consent=EMAIL"];
    assert_eq!(
        meanings(&["Fair 2026", "Fair: struck off", "email"], &named),
        ["consent", "refusal", "no-consent"]
    );
    assert_eq!(meanings(&["Fair 2026 - withdrawn", "fair (do not call)"], &named), ["unknown"; 2]);
}

// Goal: an unknown mark stops the import until one of its own three words names it, and these change nothing else.
#[test]
fn marks_are_known_or_named() {
    let check = |text: &str, values: &[&str]| LeadFile::check(text.as_bytes(), hints(&[], values));
    for (title, text) in [("DNC", "Sí"), ("DNC", "ask Bob"), ("Status", "blocked")] {
        let file = format!("Phone,{title}\n2025550143,{text}\n");
        for word in ["consent", "refusal", "no-consent"] {
            let (whole, all) = (format!("{word}={text}"), format!("{word}=*"));
            let reading = check(&file, &[whole.as_str(), all.as_str()]).unwrap();
            assert_eq!(reading.values[0].meaning, "unknown-mark");
            let doubt = reading.doubt.unwrap();
            assert!(doubt.to_string().contains("--value do-not-call=VALUE"), "{doubt}");
            let asked = doubt.question().unwrap();
            assert_eq!([&asked.needs, &asked.column, &asked.value], ["values", title, text]);
            assert_eq!(asked.choices, ["do-not-call", "may-be-called", "left-out"]);
        }
        for (answer, expected) in [
            (format!("do-not-call={text}"), (true, "")),
            ("do-not-call=*".to_owned(), (true, "")),
            (format!("may-be-called={text}"), (false, "")),
            (format!("left-out={text}"), (false, text)),
        ] {
            let lead = read_answered(file.as_bytes(), &[answer.as_str()]).0.remove(0);
            assert_eq!((lead.has_opted_out, lead.unclear_mark.as_str()), expected, "{answer}");
        }
        let said = check(&file, &["may-be-called=*"]).unwrap_err().to_string();
        assert!(said.contains("whole value"), "{said}");
    }

    let known = b"Phone,DNC,Status\n2025550143,yes,new\n2025550144,no,new\n2025550145,,DNC\n";
    let answers = ["may-be-called=yes", "left-out=DNC", "do-not-call=no", "do-not-call=*"];
    let (leads, _) = read_answered(known, &answers);
    assert!(leads.iter().map(|lead| lead.has_opted_out).eq([true, false, true]));

    let answers = ["do-not-call=sí", "may-be-called=nee", "left-out=*"];
    assert_eq!(meanings(&["Sí", "nee", "fair"], &answers), ["unknown"; 3]);
    let both = "Phone,Consent,DNC\n2025550143,Sí,no\n2025550144,Sí,Sí\n";
    let (leads, _) = read_answered(both.as_bytes(), &["do-not-call=sí", "consent=sí"]);
    assert_eq!((leads[0].consent_source.as_str(), leads[1].has_opted_out), ("Sí", true));

    for rest in ["first\nsecond,Sí", "first, second,Sí"] {
        let file = format!("Phone,Note,DNC\n2025550143,{rest}\n2025550144,,no\n");
        let said = check(&file, &["do-not-call=sí"]).unwrap_err().to_string();
        assert!(said.contains("a refusal"), "{said}");
    }
}

// Goal: an unknown value gives no consent and opts nobody out, and an unknown title gives no consent.
#[test]
fn the_unknown_permits_nothing() {
    let mut dice = tandem_seed::Dice::new(tandem_seed::seed());
    for _ in 0..200 {
        let mut letters = || -> String {
            (0..dice.below(6)).map(|_| char::from(b'a' + dice.below(26) as u8)).collect()
        };
        // No known word has a q before a z.
        let word = format!("{}qz{}", letters(), letters());
        for title in ["Consent", "Do not call"] {
            let file = format!("Phone,{title}\n2025550143,{word}");
            let (leads, _) = read_with(file.as_bytes(), &[]).unwrap();
            let is_left_out = |lead: &api::Lead| lead.unclear_mark == word && !lead.has_opted_out;
            assert!(leads.iter().all(is_left_out), "{file}");
        }
        for end in ["", " consent", " opt-in"] {
            let file = format!("Phone,{word}{end}\n2025550143,yes");
            let leads = read_with(file.as_bytes(), &[]).map(|(leads, _)| leads).unwrap_or_default();
            assert!(leads.iter().all(|lead| lead.consent_source.is_empty()), "{file}");
        }
    }
}

// Goal: every number of a cell is taken, one with a slash stays whole, and a column with the country's code counts.
#[test]
fn numbers_are_put_together() {
    for between in [" / ", ", ", " ::: ", "\n"] {
        for [one, other] in [["+442079460001", "+442079460002"], ["01632 960001", "01632 960002"]] {
            let file = format!("Name;Phone\nAnn;\"{one}{between}{other}\"");
            assert_eq!(numbers(&file, &[]), Ok(format!("{one}&{other}")), "{between}");
        }
    }
    assert_eq!(numbers("Name;Phone\nAnn;030 / 1234567", &[]).as_deref(), Ok("030 / 1234567"));
    let file = "phone_code,phone_number\n44,2079460999\n1,+4930123456\n,2025550143";
    assert_eq!(numbers(file, &[]).as_deref(), Ok("+44 2079460999 +4930123456 2025550143"));
    assert_eq!(numbers("Country code,Phone\nUS,2025550143", &[]).as_deref(), Ok("2025550143"));
}

// Goal: rows with one reference do not correct each other, however far apart they are.
#[test]
fn shared_references_are_marked() {
    let file = b"ID,Phone\n7,2025550143\n8,2025550144\n7,2025550145\n,2025550146\n,2025550147";
    let (mut leads, _) = read_with(file, &[]).unwrap();
    LeadFile::check(&file[..], hints(&[], &[])).unwrap().mark_shared_references(&mut leads);
    let marks: Vec<bool> = leads.iter().map(|lead| lead.shares_reference).collect();
    assert_eq!(marks, [true, false, true, false, false]);
}

// Goal: a zone is never read without its summer time.
#[test]
fn zones_are_read() {
    for text in [
        "EST",
        "Eastern Time (US & Canada)",
        "eastern standard time",
        "america/new york",
        "america_slash_new_york",
        "(GMT-05:00) Eastern Standard Time (America/New_York)",
    ] {
        assert_eq!(zone_named(text).unwrap().0, "America/New_York", "{text}");
    }
    assert_eq!(zone_named("Mountain Time (Arizona)").unwrap().0, "America/Phoenix");
    for text in ["UTC-5", "GMT", "Etc/GMT+5", "-05:00", "Central Time (Mexico)", "Springfield", ""]
    {
        assert!(zone_named(text).is_err(), "{text}");
    }
}

// Goal: a damaged file is read or refused.
#[test]
fn damaged_input() {
    let sample = "Leads\nName;Phone;Zone;Consent ends\n\"Ann\nDoe\";+442079460001;CET;1.7.2028\nBob;020 7946 0002;;\n";
    tandem_seed::survives_damage(sample.as_ref(), |bytes| read_with(bytes, &[]).is_ok());
}

// Goal: a doubt about columns or values has fields by which a program can ask its user.
#[test]
fn questions_have_fields() {
    let error = numbers("Name,,Account\nAnn,x,2025550143", &[]).unwrap_err();
    let asked = error.question().unwrap();
    assert_eq!((asked.needs.as_str(), asked.choices.concat().as_str()), ("columns", "number"));
    assert_eq!(asked.titles, ["Name", "", "Account"]);

    let error = numbers("Phone,Consent requested\n+441000001,yes", &[]).unwrap_err();
    assert_eq!(error.question().unwrap().column, "Consent requested");

    let file = b"Phone,Consent\n+441000001,fair";
    let doubt = LeadFile::check(&file[..], hints(&[], &[])).unwrap().doubt.unwrap();
    let asked = doubt.question().unwrap();
    assert_eq!([&asked.needs, &asked.column, &asked.value], ["values", "Consent", "fair"]);
}

// Goal: a database's null is no reference and no name.
#[test]
fn null_is_nothing() {
    let lead = read_with(b"ID,Name,Phone\n\\N,NULL,2025550143", &[]).unwrap().0.remove(0);
    assert_eq!([lead.reference, lead.name], ["", ""]);
}

// Goal: an order of dates that the file disproves is not applied to the dates that would fit it.
#[test]
fn a_wrong_order_of_dates_stops() {
    let file = b"Phone,Consent ends\n2025550143,25/12/2030\n2025550144,02/01/2027";
    let given = |dates| Hints { dates: Some(dates), ..hints(&[], &[]) };
    let error = LeadFile::check(&file[..], given(DateOrder::MonthFirst)).unwrap_err();
    assert_eq!(error.question().unwrap().value, "25/12/2030");
    assert!(LeadFile::check(&file[..], given(DateOrder::DayFirst)).is_ok());
}

// Goal: the order of dates that an early row shows holds also for the rows of a later request.
#[test]
fn the_order_of_dates_outlasts_a_request() {
    let february = utc_ms("2030-02-01T00:00Z".parse().unwrap());
    for (shown, doubtful) in [("25/12/2030", "01/02/2030"), ("12.25.2030", "02.01.2030")] {
        let rows = format!("2025550144,{doubtful}\n").repeat(3_000);
        let file = format!("Phone,Consent ends\n2025550143,{shown}\n{rows}");
        let (leads, _) = read_with(file.as_bytes(), &[]).unwrap();
        assert_eq!(leads[3_000].consent_ends_utc_ms, february, "{doubtful}");
    }
}

// Goal: a file of several pieces has one order of dates, wherever it shows it, and is refused if it shows both.
#[test]
fn a_large_file_has_one_order_of_dates() {
    let february = utc_ms("2030-02-01T00:00Z".parse().unwrap());
    let rows = format!("2025550144,02.01.2030,{}\n", "x".repeat(300)).repeat(2_000);
    let read = |first: &str, last: &str| {
        let file =
            format!("Phone,Consent ends,Note\n2025550143,{first},\n{rows}2025550145,{last},\n");
        read_with(file.as_bytes(), &[])
    };
    for (first, last) in [("12.25.2030", ""), ("", "12.25.2030")] {
        let (leads, _) = read(first, last).unwrap();
        assert!(leads[1..=2_000].iter().all(|lead| lead.consent_ends_utc_ms == february));
    }
    let said = read("25.12.2030", "12.25.2030").unwrap_err().to_string();
    assert!(said.contains("different orders"), "{said}");
}

// Goal: a late refusal goes ahead of all leads, no row above adds its person, and each line is counted once.
#[test]
fn refusals_go_first() {
    let others = ",,2025550199,\n".repeat(900);
    let batches = |last: &str| {
        let text = format!("ID,Name,Phone,DNC\n,,2025550143,\n7,Ann,2025550144,\n{others}{last}");
        let reading = LeadFile::check(text.as_bytes(), hints(&[], &[])).unwrap();
        let mut file = LeadFile::open(text.as_bytes(), hints(&[], &[]), &reading).unwrap();
        let has_second_reader = file.ahead.is_some();
        let mut report = Report::default();
        let batches: Vec<Batch> =
            std::iter::from_fn(|| file.next_batch(&mut report).unwrap()).collect();
        (batches, report.into_reply(reading), has_second_reader)
    };
    let (sent, reply, _) = batches(",,+1 202 555 0143,yes\n7,ANN,,yes\n");
    assert_eq!(sent[0].part, Part::Refusals);
    assert_eq!(sent[0].lines, [904, 905]);
    let counted =
        sent.iter().filter(|batch| batch.part == Part::Rows).flat_map(|batch| &batch.lines);
    assert!(counted.copied().eq(4..=905));
    assert!(reply.remarks.iter().map(|remark| remark.line).eq([2, 3]));
    assert_eq!(reply.left_out["opted-out"], 2);

    let (sent, _, has_second_reader) = batches("");
    assert!(!has_second_reader);
    assert_eq!(sent[0].lines[0], 2);
}

// Goal: a late consent that is missing, over or nearly over goes ahead as a notice, and no row above lets its person be called.
#[test]
fn ends_of_consents_go_first() {
    let soon = (Timestamp::now() + jiff::SignedDuration::from_hours(48)).strftime("%Y-%m-%d");
    let others = "2025550199,yes,2100-01-01\n".repeat(900);
    let late = format!("2025550143,pending,\n2025550144,yes,2020-01-01\n2025550145,yes,{soon}\n");
    let text =
        format!("Phone,Consent,Consent ends\n2025550143,yes,\n{others}{late}2025550144,yes,\n");
    let reading = LeadFile::check(text.as_bytes(), hints(&[], &[])).unwrap();
    let mut file = LeadFile::open(text.as_bytes(), hints(&[], &[]), &reading).unwrap();
    let mut report = Report::default();
    let sent: Vec<Batch> = std::iter::from_fn(|| file.next_batch(&mut report).unwrap()).collect();
    assert_eq!(sent[0].part, Part::Notices);
    assert_eq!(sent[0].lines, [903, 904, 905]);
    assert!(sent[0].leads.iter().all(|lead| lead.is_notice));
    assert!(sent[1..].iter().flat_map(|batch| &batch.lines).copied().eq(3..=906));
    let remarks = report.into_reply(reading).remarks;
    assert!(remarks.iter().map(|remark| (remark.line, &*remark.reason)).eq([(2, "no-consent")]));
}

// Goal: an import of a campaign's list gives the same leads, and none to call who has refused or has no consent.
#[test]
fn a_list_gives_its_leads_back() {
    let attribute =
        |title: &str, value: &str| api::LeadAttribute { title: title.into(), value: value.into() };
    let person = |number: &str| api::Lead { numbers: vec![number.into()], ..api::Lead::default() };
    let ann = api::Lead {
        numbers: vec!["+441632960001".into(), "+441632960004".into()],
        name: "-Ann".into(),
        reference: "7".into(),
        time_zone: "Asia/Tokyo".into(),
        consent_source: "web form".into(),
        consent_ends_utc_ms: 1_893_456_000_000,
        attributes: vec![
            attribute("Name", "=1+1"),
            attribute("Blocked", "1"),
            attribute("Name", "A"),
        ],
        ..api::Lead::default()
    };
    let cy = api::Lead { has_opted_out: true, ..person("+441632960003") };
    let row = |lead, state: &str, result: &str| api::CampaignLead {
        lead: Some(lead),
        state: state.into(),
        result: result.into(),
        ..api::CampaignLead::default()
    };
    let rows = [
        row(ann.clone(), "fresh", "no-consent"),
        row(person("+441632960002"), "closed", "no-consent"),
        row(cy.clone(), "done", "opted-out"),
    ];
    let mut columns = list::Columns::default();
    assert_eq!(columns.cells(&rows[0]), None);
    columns.widen(&ann);
    columns.widen(&ann);
    let mut file = columns.titles().join(",") + "\n";
    for row in &rows {
        let lead = row.lead.as_ref().unwrap();
        let numbers = lead.numbers.join("; ");
        let first: [&str; 8] =
            ["1", &lead.reference, &lead.name, &numbers, &row.state, "0", &row.result, ""];
        let cells = first.map(str::to_owned).into_iter().chain(columns.cells(row).unwrap());
        file += &cells.map(lines::guarded).collect::<Vec<_>>().join(",");
        file.push('\n');
    }
    let bob =
        api::Lead { consent_ends_utc_ms: 1, refusal: "none".into(), ..person("+441632960002") };
    assert_eq!(read_with(file.as_bytes(), &[]).unwrap().0, [ann, bob, cy]);
}

// Goal: an end of a consent that cannot be read counts as past, and one in a row with too many cells stops the import.
#[test]
fn an_unreadable_end_has_passed() {
    let ended = api::Lead {
        numbers: vec!["2025550143".into()],
        consent_ends_utc_ms: 1,
        ..api::Lead::default()
    };
    for end in ["1970-01-01", "1899-12-30", "expired", "2028-02-31"] {
        let file = format!("Phone,Consent,Consent ends,Zone\n2025550143,yes,{end},GMT+1\n");
        let (leads, _) = read_with(file.as_bytes(), &[]).unwrap();
        assert_eq!(leads, std::slice::from_ref(&ended), "{end}");
    }
    for (title, text) in [("Consent ends", "2026-01-01"), ("Consent", "pending")] {
        let file = format!("Phone,Name,{title}\n2025550143,Roe, Bob,{text}\n");
        assert!(
            numbers(&file, &[]).unwrap_err().to_string().contains("may be a refusal"),
            "{text}"
        );
    }
}

// Goal: the reader loses no end of a consent with a row that it leaves out, and such a row can become no lead.
#[test]
fn a_row_that_is_left_out_keeps_its_end() {
    let file = b"Phone,DNC,Consent ends\n2025550143,,2100-01-01\n2025550143,yes,\n2025550144,ask Bob,2100-01-01\n";
    let (leads, remarks) = read_answered(file, &["left-out=ask Bob"]);
    let ends = utc_ms("2100-01-01T00:00Z".parse().unwrap());
    assert!(leads.iter().map(|lead| lead.consent_ends_utc_ms).eq([ends, 0, ends]));
    assert!(leads[0].is_notice);
    assert!([0, 2].iter().all(|at| zone_named(&leads[*at].time_zone).is_err()));
    assert_eq!(remarks, ["2 opted-out"]);

    let split_twice = "Phone,Name,Consent ends,Note\n2025550143,Roe, Bob,2100-01-01,one, two\n";
    assert!(numbers(split_twice, &[]).unwrap_err().to_string().contains("may be a refusal"));
}

// Goal: 1.0 and 0.0 are a yes and a no, and no other number is.
#[test]
fn a_zero_fraction_does_not_matter() {
    assert_eq!(["1.0", "1,00", "-1.0"].map(Meaning::of_do_not_call), [Meaning::DoNotCall; 3]);
    assert_eq!(["0.0", "0,00"].map(Meaning::of_do_not_call), [Meaning::MayBeCalled; 2]);
    assert_eq!(["10", "0.1", "1.05"].map(Meaning::of_do_not_call), [Meaning::UnknownMark; 3]);
    assert_eq!(meanings(&["1.0", "0.0"], &[]), ["consent", "refusal"]);
    assert!(is_bare_no("0.0"));
}

// Goal: a status of a block list is a refusal, and a doubtful one that is named as `left-out` opts nobody out.
#[test]
fn statuses_that_stop_calls() {
    for (status, has_opted_out, unclear_mark) in [
        ("blocklisted", true, ""),
        ("Blacklisted", true, ""),
        ("blocked", false, "blocked"),
        ("SUPPRESSED", false, "SUPPRESSED"),
        ("Closed - Do not call", false, "Closed - Do not call"),
        ("unblocked", false, ""),
    ] {
        let file = format!("Phone,Status,DNC\n2025550143,{status},no\n");
        let lead = read_answered(file.as_bytes(), &["left-out=*"]).0.remove(0);
        assert_eq!(
            (lead.has_opted_out, &*lead.unclear_mark),
            (has_opted_out, unclear_mark),
            "{status}"
        );
    }
}

// Goal: a title or a deciding cell means the same with any accents and in wide letters.
#[test]
fn spellings_do_not_hide_a_refusal() {
    for (title, text) in [
        ("De\u{301}sinscrit", "oui"),
        ("Desinscrit", "oui"),
        ("Ｄｏ ｎｏｔ ｃａｌｌ", "ｙｅｓ"),
        ("ＴＰＳ", "１"),
        ("Ｓｔａｔｕｓ", "Ｄｏ ｎｏｔ ｃｏｎｔａｃｔ"),
        ("Consentement", "Retire\u{301}"),
    ] {
        let file = format!("Te\u{301}le\u{301}phone,{title}\n2025550143,{text}\n");
        assert!(read_with(file.as_bytes(), &[]).unwrap().0[0].has_opted_out, "{title}");
    }
    assert_eq!(
        meanings(&["accorde\u{301}", "y\u{336}e\u{336}s\u{336}"], &[]),
        ["consent", "unknown"]
    );
    assert!(titles::speaks_of_refusals("Чёрный список"));
    assert!(!titles::speaks_of_refusals("№ calls"));
    for (_, _, known) in titles::ROLES {
        assert_eq!(letters::folded(known), known);
    }
}

// Goal: a line break without quotation marks hides no refusal, and rows that only omit their empty cells pass.
#[test]
fn a_line_break_hides_no_refusal() {
    for text in [
        "Name,Phone,Note,DNC\nAnn,+441632960106,first line\nsecond line,yes\nBob,+441632960107,,no\n",
        "Name,Phone,Note,DNC\nAnn,+441632960106,first\nsecond\nthird, last,yes\nBob,+441632960107,,no\n",
        "Name,Phone,Note,Consent\nAnn,+441632960106,first\nsecond,withdrawn\nBob,+441632960107,,yes\n",
        "Name,Phone,Note,Status\nAnn,+441632960106,first\nsecond,DNC\nBob,+441632960107,,new\n",
        "Name,Note,Phone,DNC\nAnn,first\nsecond,+441632960106,yes\nBob,,+441632960107,no\n",
    ] {
        let said = numbers(text, &[]).unwrap_err().to_string();
        assert!(said.contains("line 2 ends early"), "{text}: {said}");
    }
    for between in ["", "Cy\n", "Cy,,note\n", "Cy,,,yes\n", "Total,2\n"] {
        let text =
            format!("Name,Phone,Note,DNC\nAnn,+441632960106,note\n{between}Bob,+441632960107\n");
        let found = numbers(&text, &[]).unwrap();
        assert!(found.split_whitespace().any(|number| number == "+441632960106"), "{text}");
    }
}
