//! LibreOffice computes scores from `review export`.

use std::{collections::BTreeMap, fs, process::Command};

use serde_json::{Value, json};
use tandem_seed::Dice;

use super::{printed, rows};
use crate::{
    access::{call, operator, said, start, token},
    support::Lab,
};

const SCORECARDS: usize = 15;
const CONTACTS: usize = 6;
/// That of `docs/operating/reviews.md`, for the row `#`. The columns are review, weight, points, points_max and fatal.
const FORMULA: &str = "=IF(SUMPRODUCT(($A=A#)*ISNUMBER($L)*($L=0)*$N)>0;0;\
                       100*SUMPRODUCT(($A=A#)*$K*$L/($M+($M=0)))/SUMPRODUCT(($A=A#)*ISNUMBER($L)*$K))";

/// A field, and each answer that it takes with what that earns.
struct Question {
    field: Value,
    answers: Vec<(String, Option<f64>)>,
}

fn question(dice: &mut Dice, at: u64) -> Question {
    let mut field = json!({
        "name": format!("q{at}"),
        "weight": dice.range(1..1_001),
        "fatal": dice.percent(10),
    });
    let mut answers = Vec::new();
    if dice.percent(30) {
        let (min, span) = (dice.below(3), dice.range(1..11));
        (field["min"], field["max"]) = (min.into(), (min + span).into());
        let halves = (0..=2 * span).map(|half| half as f64 / 2.0);
        answers.extend(halves.map(|points| ((min as f64 + points).to_string(), Some(points))));
    } else {
        let mut points = Vec::from_iter((0..dice.range(2..6)).rev());
        if dice.percent(50) {
            points.iter_mut().for_each(|own| *own = dice.below(20));
            points[0] += 1;
            points.extend(field["fatal"].as_bool().unwrap().then_some(0));
            field["points"] = json!(points);
        }
        answers.extend(
            points.iter().enumerate().map(|(at, own)| (format!("c{at}"), Some(*own as f64))),
        );
        field["choices"] = answers.iter().map(|(choice, _)| choice.clone()).collect();
    }
    // The first one always counts, so that there is a score.
    if at > 0 && dice.percent(40) {
        field["not_applicable"] = true.into();
        answers.push(("n/a".to_owned(), None));
    }
    Question { field, answers }
}

fn chat(lab: &Lab) -> String {
    let added = operator(lab, "contact add --to web --channel chat");
    let id = added["id"].as_str().unwrap();
    operator(lab, &format!("contact accept {id} --agent amy"));
    operator(lab, &format!("contact end {id} --by agent"));
    id.to_owned()
}

/// The export with a further column, as LibreOffice saves it after it has computed that.
fn computed(lab: &Lab, export: &str) -> String {
    let last = export.lines().count();
    let formula = ['A', 'K', 'L', 'M', 'N'].iter().fold(FORMULA.to_owned(), |formula, column| {
        formula.replace(&format!("${column}"), &format!("{column}$2:{column}${last}"))
    });
    let lines = (1..).zip(export.lines()).map(|(row, line)| match row {
        1 => format!("{line},computed\n"),
        _ => format!("{line},\"{}\"\n", formula.replace('#', &row.to_string())),
    });
    fs::write(lab.file("scores.csv"), String::from_iter(lines)).unwrap();
    let ran = Command::new("soffice")
        .arg(format!("-env:UserInstallation=file://{}", lab.file("office").display()))
        // Commas, double quotes, UTF-8, from the first line, and in American English.
        .args(["--headless", "--infilter=CSV:44,34,76,1,,1033", "--convert-to", "csv", "--outdir"])
        .args([lab.file("computed"), lab.file("scores.csv")])
        .env("LC_ALL", "C.UTF-8")
        .output()
        .expect("LibreOffice is installed: run the tests with `cargo xtask long`");
    assert!(ran.status.success(), "{}", said(&ran));
    fs::read_to_string(lab.file("computed/scores.csv")).unwrap()
}

// Goal: for random scorecards and answers, the export has the points that the forms give, and a spreadsheet computes the
// same scores from it. It carries out no formula that a reviewer has typed.
#[tokio::test(flavor = "multi_thread")]
async fn a_spreadsheet_computes_the_same_scores() {
    let (lab, mut dice) = (start().await, Dice::new(tandem_seed::seed()));
    for words in [
        "queue put sales --wrap-up 0",
        "queue number web --queue sales",
        "agent put amy --site lon --queue sales --capacity chat=1",
        "agent login amy",
    ] {
        operator(&lab, words);
    }
    let (sam, contacts) =
        (token(&lab, "sam --role supervisor"), [(); CONTACTS].map(|()| chat(&lab)));
    let ask = async |name: &str, request: Value| {
        let (status, reply) = call(&lab, 0, name, &sam, request.clone()).await;
        assert_eq!(status, 200, "{name} {request}: {reply}");
        reply
    };
    let mut earned = BTreeMap::new();
    for form in (0..SCORECARDS).map(|at| format!("card{at}")) {
        let questions = Vec::from_iter((0..dice.range(1..10)).map(|at| question(&mut dice, at)));
        let fields =
            questions.iter().map(|own| own.field.clone()).chain([json!({"name": "advice"})]);
        let page = json!({"name": "call", "field": Vec::from_iter(fields)});
        let card = json!({"name": form, "purpose": "scorecard", "page": [page]});
        ask("Forms/Put", json!({"json": card.to_string()})).await;
        for contact in &contacts {
            let opened = ask("Reviews/Open", json!({"contact": contact, "form": form})).await;
            let id = opened["id"].as_str().unwrap();
            let mut answers = json!({"advice": "=1+1"});
            earned.insert(format!("{id} advice"), None);
            for question in &questions {
                let name = question.field["name"].as_str().unwrap();
                let (answer, points) = dice.pick(&question.answers).unwrap();
                answers[name] = json!(answer);
                earned.insert(format!("{id} {name}"), *points);
            }
            ask("Reviews/Score", json!({"id": id, "answers": answers})).await;
        }
    }

    let sheet = computed(&lab, &printed(&lab, 0, "review export"));
    let rows = rows(&sheet);
    assert_eq!(rows.len(), earned.len());
    for row in &rows {
        let number = |title: &str| row[title].parse::<f64>().ok();
        assert_eq!(
            number("points"),
            earned[&format!("{} {}", row["review"], row["field"])],
            "{row:?}"
        );
        let (score, again) =
            number("score").zip(number("computed")).unwrap_or_else(|| panic!("{row:?}"));
        assert!((score - again).abs() < 0.005_001, "{row:?}");
        assert!(row["field"] != "advice" || row["answer"].ends_with("=1+1"), "{row:?}");
    }
    for (title, cell) in [("answer", "n/a"), ("fatal", "1")] {
        assert!(
            rows.iter().any(|row| row[title] == cell),
            "no {title} is {cell}: this proves little"
        );
    }
    lab.end();
}
