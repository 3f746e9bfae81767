use std::collections::BTreeSet;

use crate::{
    answer::{Answers, Unfit},
    card::{has_card_number, has_card_number_under},
    check::Place,
    condition::Condition,
    form::{Field, FieldKind, Form, Measure, Page, Purpose, Way},
    keys::Keyed,
    mean::{Sample, Votes},
    reach,
};

fn when(text: &str) -> Option<Condition> {
    (!text.is_empty()).then(|| Condition::read(text))
}

fn choice(name: &str, choices: &[&str]) -> Field {
    let choices = choices.iter().map(|choice| (*choice).to_owned()).collect();
    Field { name: name.into(), kind: FieldKind::Choice, choices, ..Field::default() }
}

fn number(name: &str, min: u64, max: u64) -> Field {
    Field {
        name: name.into(),
        kind: FieldKind::Number,
        min: Some(min),
        max: Some(max),
        ..Field::default()
    }
}

fn page(name: &str, condition: &str, fields: Vec<Field>) -> Page {
    Page { name: name.into(), when: when(condition), fields, ..Page::default() }
}

fn form(pages: Vec<Page>) -> Form {
    Form { pages, ..Form::default() }
}

fn answers(pairs: &[(&str, &str)]) -> Answers {
    pairs.iter().copied().collect()
}

fn way_through(form: &Form, given: &[(&str, &str)]) -> String {
    let attributes = answers(&[("First name", "Ann"), ("tier", "Gold")]);
    Vec::from_iter(
        form.fill(&answers(given), &attributes)
            .pages
            .iter()
            .map(|filled| filled.page.name.as_str()),
    )
    .join(" ")
}

fn questions() -> Page {
    let days = Field { kind: FieldKind::Choices, ..choice("days", &["mon", "tue"]) };
    let date = Field { name: "day".into(), kind: FieldKind::Date, ..Field::default() };
    page(
        "first",
        "",
        vec![
            Field { is_required: true, ..choice("buys", &["yes", "no"]) },
            number("age", 18, 99),
            days,
            date,
        ],
    )
}

// Goal: conditions compare numbers as numbers, dates as dates and texts without letter case. None holds for a missing answer.
#[test]
fn conditions_hold() {
    let given = [("buys", "YES"), ("age", "30"), ("days", "tue;mon"), ("day", "1.2.2027")];
    for (condition, holds, holds_without) in [
        ("buys = yes", true, false),
        ("buys != no", true, false),
        ("not buys = no", true, true),
        ("age", true, false),
        ("age > 4 and age = 30.0", true, false),
        ("days = mon AND days == 'tue'", true, false),
        ("days != mon", false, false),
        ("day < 2027-02-02", true, false),
        ("buys = no and age = 1 or attribute.tier = gold", true, true),
        ("buys = no and (age = 1 or attribute.tier = gold)", false, false),
        ("attribute.\"first name\" = ann", true, true),
    ] {
        let form = form(vec![questions(), page("second", condition, Vec::new())]);
        assert_eq!(way_through(&form, &given) == "first second", holds, "{condition}");
        assert_eq!(way_through(&form, &[]) == "first second", holds_without, "{condition}");
    }
}

// Goal: an answer in a branch that was left counts nowhere, and counts again when the way returns.
#[test]
fn a_left_branch_does_not_count() {
    let first =
        Page { ways: vec![Way { when: when("buys = no"), to: "bye".into() }], ..questions() };
    let order =
        Page { outcome: Some("sold".into()), ..page("order", "", vec![number("count", 1, 9)]) };
    let form = form(vec![
        first,
        order,
        page("many", "count > 5", Vec::new()),
        page("bye", "", Vec::new()),
    ]);
    assert_eq!(form.flaws(), []);
    let (none, saved) = (Answers::default(), BTreeSet::from(["first", "order"].map(String::from)));
    for (buys, way, count, outcome) in
        [("yes", "first order many bye", Some("7"), Some("sold")), ("no", "first bye", None, None)]
    {
        let given = [("buys", buys), ("count", "7")];
        let filled = form.fill(&answers(&given), &none);
        assert_eq!(way_through(&form, &given), way);
        assert_eq!(
            (filled.answers().get("count").map(String::as_str), filled.outcome(&saved)),
            (count, outcome)
        );
    }
}

// Goal: what a caller or an agent has typed is put into a text once, and an attribute only suggests an answer.
#[test]
fn values_stay_text() {
    let name = Field { name: "name".into(), from: Some("first name".into()), ..Field::default() };
    let form = form(vec![page("first", "", vec![name])]);
    let attributes = answers(&[("First name", "{attribute.secret}"), ("secret", "1234")]);
    let filled = form.fill(&Answers::default(), &attributes);
    assert_eq!(
        filled.text("{name}, {attribute.First name} { x } {"),
        "{attribute.secret}, {attribute.secret} { x } {"
    );
    assert_eq!(filled.answers(), Answers::default());
    assert_eq!(form.fill(&answers(&[("name", "")]), &attributes).text("{name}"), "");
}

// Goal: answers are stored in one spelling, or refused with the cause.
#[test]
fn answers_are_read() {
    let (first, text) = (questions(), Field::default());
    let [buys, age, days, day] = &first.fields[..] else { panic!("four fields") };
    for (field, typed, read) in [
        (buys, " Yes ", Ok("yes")),
        (buys, "n/a", Err(Unfit::NoChoice)),
        (age, "18,5", Ok("18.5")),
        (age, "18,500", Err(Unfit::Ambiguous)),
        (age, "1e2", Err(Unfit::NoNumber)),
        (age, "17.999", Err(Unfit::Below(18))),
        (days, "tue; MON;tue", Ok("mon; tue")),
        (day, "29.2.2028", Ok("2028-02-29")),
        (day, "2027-02-29", Err(Unfit::NoDate)),
        (day, "01/02/2027", Err(Unfit::NoDate)),
        (&text, "one\r\ntwo", Ok("one\ntwo")),
        (&text, "\u{1b}[2J", Err(Unfit::ControlCharacter)),
        (&text, "card 4111 1111 1111 1111 12/29", Err(Unfit::CardNumber)),
    ] {
        assert_eq!(field.read(typed), read.map(String::from), "{typed}");
    }
    assert!(has_card_number("5555-5555-5555-4444") && has_card_number("amex:378282246310005."));
    for card in [
        "40128888888818811228",
        "4012888888881881122028123",
        "3782822463100050",
        "30569309025904",
        "3530 1113 3330 0000",
        "3056 930902 5904",
        "3056-9309-0259-04",
        "4123456789012345677",
        "4123 4567 8901 2345 677",
        "4111/1111/1111/1111",
        "3782 / 822463 / 10005",
        "order 77 4111 1111 1111 1111",
        "05.01.2027 4111 1111 1111 1111 12/28",
        "+44 1632 960123 3782 822463 10005",
        "visa4111111111111111exp1228",
        "4111\u{a0}1111\u{a0}1111\u{a0}1111",
        "4111\r\n1111\n1111\t1111",
    ] {
        assert!(has_card_number(card), "{card}");
    }
    // Stored answers and the log's surveys are read as they always were.
    assert!(text.read("40128888888818811228").is_ok());
    for other in [
        "41111111111111119900",
        "411111111111111112280000000000",
        "ES91 2100 4111 1111 1111 1111",
        "0.4111111111111111",
        "411 111 1111\n111 111 0100",
        "DE89 4111 1111 1111 1111 00",
        "+4111111111111111",
        "490154203237518",
        "356938035643809",
        "305693090259041",
        "+30569309025904",
        "0030569309025904",
        "030/5693/0902",
        "30/01/2027 14:30",
        "2024/2025/2026/2027",
        "30012027143006",
    ] {
        assert!(!has_card_number(other), "{other}");
    }
}

// Goal: a card's number with a wrong digit is found where the text shows that a card is meant. The numbers of orders,
// parcels and telephones stay, also if they have a card's first digits and length.
#[test]
fn a_mistyped_card_is_found() {
    for card in [
        "4111 1111 1111 1112",
        "pays with 5555-5555-5555-4445, call back",
        "3782 822463 10006",
        "4111 1111 1111 1112 1228",
        "Card number is 4111111111111112",
        "VISA4111111111111112",
        "Kreditkarte Nr. 4111111111111112",
        "tarjeta de crédito: 4111111111111112",
        "Номер карты 4111111111111112",
        "4111111111111112 12/28",
        "4111111111111112, 12/2028 123",
        "order 4111111111111112 cvv 123",
    ] {
        assert!(has_card_number(card), "{card}");
    }
    for other in [
        "4111111111111112",
        "Order no. 4111 1111 1111 1112",
        "paid by card, order 4111111111111112",
        "4111111111111112, card declined",
        "4111111111111112 delivered 12/28",
        "4111111111111112 12/28/2027",
        "discard 4111111111111112",
        "card 9111111111111112",
        "1234 5678 9012 3456",
        "6123 4567 / 6123 4568",
        "9400 4111 1111 1111 1112",
        "4111 1111 1111 1112 7788",
        "DE89 4111 1111 1111 1112 00",
        "0a1b2c3d-4111-1111-1111-1112abcdef01",
    ] {
        assert!(!has_card_number(other), "{other}");
    }
    assert!(has_card_number_under("card_number", "4111111111111112"));
    assert!(!has_card_number_under("order_number", "4111 1111 1111 1112"));
    assert!(has_card_number_under("order_number", "4111 1111 1111 1111"));
    assert!(has_card_number_under("4111111111111111", "yes"));
}

// Goal: each kind of flaw is named with its page, and a sound condition is not.
#[test]
fn flaws_are_named() {
    let deep = format!("{}age{}", "(".repeat(9), ")".repeat(9));
    for (condition, flaw) in [
        ("age > 50 and age < 50.000002 and days = mon and days = tue", ""),
        ("not age", ""),
        ("buys = maybe", "maybe is no choice of buys"),
        ("byus = yes", "byus is no earlier field"),
        ("buys = yes please", "needs quotes"),
        ("age > old", "no number and no date"),
        (&deep, "nests deeper"),
        ("buys = yes and buys = no", "cannot hold"),
        ("not buys", "cannot hold"),
        ("age > 99", "cannot hold"),
        ("day > 2027-01-31 and day < 2027-02-01", "cannot hold"),
        ("attribute.tier = a and attribute.TIER = b", "cannot hold"),
    ] {
        let flaws = form(vec![questions(), page("second", condition, Vec::new())]).flaws();
        let texts = Vec::from_iter(flaws.iter().map(|flaw| flaw.text.as_str()));
        let is_named =
            matches!(texts[..], [text] if text.starts_with("page second: ") && text.contains(flaw));
        assert!(
            if flaw.is_empty() { texts.is_empty() } else { is_named },
            "{condition}: {texts:?}"
        );
    }
    let ways = ["yes", "no"]
        .map(|answer| Way { when: when(&format!("buys = {answer}")), to: "third".into() });
    let skipping = form(vec![
        Page { ways: ways.into(), ..questions() },
        page("second", "", Vec::new()),
        page("third", "", Vec::new()),
    ]);
    assert_eq!(
        skipping.flaws()[0].text,
        "page second: it cannot be reached, whatever is answered before it"
    );
}

// Goal: in small random forms, exactly those pages are named to which no filling leads.
#[test]
fn dead_pages_are_those_that_no_filling_reaches() {
    let (mut random, none, mut dead_forms) =
        (tandem_seed::Dice::new(tandem_seed::seed()), Answers::default(), 0);
    for _ in 0..300 {
        let mut below = |count: usize| random.below(count as u64) as usize;
        let mut pages = Vec::new();
        for at in 0..5 {
            let mut condition = |fields: usize| {
                let mut term = || {
                    format!(
                        "{}f{} {} {}",
                        ["", "not "][below(2)],
                        below(fields),
                        ["=", "!="][below(2)],
                        ["a", "b"][below(2)]
                    )
                };
                let (one, other) = (term(), term());
                [
                    String::new(),
                    one.clone(),
                    format!("{one} and {other}"),
                    format!("{one} or {other}"),
                ][below(4)]
                .clone()
            };
            let (own, of_way) =
                (if at == 0 { String::new() } else { condition(at) }, condition(at + 1));
            let field =
                Field { is_required: below(2) == 0, ..choice(&format!("f{at}"), &["a", "b"]) };
            let target = at + 1 + below(6);
            let ways = Vec::from_iter(
                (target < 5).then(|| Way { when: when(&of_way), to: format!("p{target}") }),
            );
            pages.push(Page {
                ways,
                is_end: below(8) == 0,
                ..page(&format!("p{at}"), &own, vec![field])
            });
        }
        let (form, mut reached) = (form(pages), BTreeSet::new());
        for filling in 0..3_usize.pow(5) {
            let given = (0..5)
                .map(|at| (format!("f{at}"), ["", "a", "b"][filling / 3_usize.pow(at) % 3]))
                .collect();
            let filled = form.fill(&given, &none);
            if filled.fields().all(|field| field.fault.is_none()) {
                reached.extend(
                    filled.pages.iter().filter_map(|filled| form.place_of(&filled.page.name)),
                );
            }
        }
        let dead = Vec::from_iter((0..5).filter(|at| !reached.contains(at)).map(Place::Page));
        let named = reach::flaws(&form)
            .into_iter()
            .map(|flaw| flaw.place)
            .filter(|place| matches!(place, Place::Page(_)));
        assert_eq!(Vec::from_iter(named), dead, "{form:#?}");
        dead_forms += usize::from(!dead.is_empty());
    }
    assert!(dead_forms > 30, "{dead_forms}");
}

// Goal: a score is the weighted share of the questions that apply, and a fatal answer makes it 0.
#[test]
fn answers_are_scored() {
    let fields = vec![
        Field { weight: 10, ..choice("greets", &["well", "partly", "no"]) },
        Field { weight: 20, takes_not_applicable: true, ..number("solves", 1, 4) },
        Field { is_fatal: true, ..choice("verifies", &["yes", "no"]) },
    ];
    let form = Form { purpose: Purpose::Scorecard, ..form(vec![page("all", "", fields)]) };
    assert_eq!(form.flaws(), []);
    for (given, expected) in [
        (["well", "4", "yes"], Some((10_000, false))),
        (["partly", "2", "yes"], Some((3_889, false))),
        (["partly", "N/A", "yes"], Some((5_000, false))),
        (["well", "4", "no"], Some((0, true))),
        (["", "n/a", "yes"], None),
    ] {
        let given = ["greets", "solves", "verifies"].into_iter().zip(given).collect();
        let score = form.fill(&given, &Answers::default()).score();
        assert_eq!(score.map(|score| (score.hundredths, score.is_fatal)), expected);
    }
}

// Goal: 10 is not taken for 1, and a `#` behind an answer is no wrong answer to the next question.
#[test]
fn keys_become_answers() {
    let (nps, solved) = (number("nps", 0, 10), choice("solved", &["yes", "no"]));
    let answer = |text: &str| Keyed::Answer(text.into());
    for (field, typed, key, expected) in [
        (&nps, "", '1', Keyed::GoesOn("1".into())),
        (&nps, "1", '0', answer("10")),
        (&nps, "1", '#', answer("1")),
        (&nps, "1", '1', Keyed::Wrong),
        (&nps, "", '0', answer("0")),
        (&nps, "", '*', Keyed::Wrong),
        (&solved, "", '2', answer("no")),
        (&solved, "", '0', Keyed::Wrong),
        (&solved, "", '#', Keyed::Nothing),
    ] {
        assert_eq!(field.take_key(typed, key), expected, "{typed} {key}");
    }
}

// Goal: margins are those of the tables of Student's t, and a few equal votes are not shown as certain.
#[test]
fn means_have_margins() {
    for (count, t) in [(2, 12.706), (7, 2.447), (11, 2.228), (31, 2.042)] {
        let mut sample = Sample::default();
        (0..count).for_each(|value| sample.add(f64::from(value)));
        let error = (f64::from(count + 1) / 12.0).sqrt();
        assert!((sample.mean().unwrap().margin.unwrap() / error - t).abs() < 0.002, "{count}");
    }
    let (field, mut votes) =
        (Field { measure: Some(Measure::Nps), ..number("nps", 0, 10) }, Votes::default());
    ["10", "9", "8", "7", "6"]
        .into_iter()
        .for_each(|answer| votes.add(field.vote(answer).unwrap().1));
    assert_eq!(votes.mean(Measure::Nps).unwrap().mean, 20.0);
    let mut agreeing = Votes::default();
    agreeing.add(field.vote("10").unwrap().1);
    assert!(agreeing.mean(Measure::Csat).unwrap().margin.unwrap() > 80.0);
}

// Goal: a program's attributes lose the numbers of cards, unless they fill a field that takes them.
#[test]
fn a_programs_attributes_keep_no_card() {
    const CARD: &str = "5105105105105100";
    let account = Field {
        name: "account".into(),
        from: Some("Account".into()),
        takes_card_like: true,
        ..Field::default()
    };
    let script = form(vec![page("first", "", vec![account])]);
    let mut told =
        answers(&[("account", CARD), ("payment", CARD), (CARD, "yes"), ("tier", "Gold")]);
    assert!(script.drop_cards(&mut told));
    assert_eq!(told, answers(&[("account", CARD), ("payment", ""), ("tier", "Gold")]));
    assert!(!script.drop_cards(&mut told));
}
