//! Reads the leads of a request: their numbers, and their time zones.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use tandem_cluster::{campaigns::lead::Lead, limits::LEAD_NUMBERS_MAX};
use tandem_numbers::{NumberError, Plan, Reader};
use tandem_proto::api::v1 as api;
use tandem_routing::{name::CallerNumber, time::UtcMillis};

use crate::{
    api::typed::drop_cards,
    file_error::{FileError, Needs, Question},
    leads::{LeftOut, Report, as_its_consent, as_unclear_mark, notice_of, zone_named},
    view::places::{self, Placing},
};

/// A lead, with its place in the request from 1.
#[derive(Debug, Clone, Default)]
pub(super) struct Numbered {
    pub(super) place: u64,
    pub(super) lead: Lead,
    pub(super) has_opted_out: bool,
    /// The words by which they have refused their consent, or have none.
    pub(super) refusal: String,
    pub(super) shares_reference: bool,
    /// It says that they have no consent, and does not merely lack one.
    pub(super) has_consent_ended: bool,
    /// Why it may not be called, as far as that is known. It may still say something about an earlier lead.
    pub(super) forbidden: Option<(LeftOut, String)>,
    /// Only the end of its consent counts. It is never stored, so it may pass the limits of a lead.
    pub(super) is_notice: bool,
}

/// Why a lead without a consent may not be called. `refusal` has the words of their row, if there are any.
pub(super) fn without_consent(refusal: &str) -> (LeftOut, String) {
    let text = match refusal {
        "" => "has no consent, or it has ended".to_owned(),
        words => as_its_consent(words),
    };
    (LeftOut::NoConsent, text)
}

/// Gives each foreign lead without a time zone that of their numbers, or leaves them out.
pub(super) fn with_zones(
    mut leads: Vec<Numbered>,
    home: &Plan,
    report: &mut Report,
) -> Vec<Numbered> {
    let now = Timestamp::now();
    // One remark for each zone leaves room for those about leads that are left out.
    let mut told = BTreeSet::new();
    leads.retain_mut(|Numbered { place, lead, forbidden, is_notice, .. }| {
        if lead.zone.is_some() || forbidden.is_some() {
            return true;
        }
        let fault = match places::place(&lead.numbers, home, now) {
            Placing::AtHome => return true,
            Placing::In(zone) => {
                lead.zone = Some(zone.to_owned());
                let Err(fault) = lead.check() else {
                    if told.insert(zone) {
                        let text = format!("gets the time zone {zone} by its number, as do further leads from there");
                        report.remark(*place, text);
                    }
                    return true;
                };
                fault
            }
            Placing::Unclear => "is abroad, and its numbers do not tell the time there; give it a time zone, in the column \"zone\" of a file".to_owned(),
        };
        report.leave_out(*place, LeftOut::Unreadable, fault);
        *is_notice = true;
        lead.consent_ends.is_some()
    });
    leads
}

pub(super) fn read_all(
    asked: Vec<api::Lead>,
    reader: &Reader,
    refuses_cards: bool,
) -> (Vec<Numbered>, Report) {
    let (mut leads, mut report, mut zones) = (Vec::new(), Report::default(), BTreeMap::new());
    let mut seen = BTreeSet::new();
    let references = asked.iter().map(|lead| &lead.reference);
    let shared: BTreeSet<String> =
        references.filter(|reference| !seen.insert(*reference)).cloned().collect();
    let now_utc_ms = Timestamp::now().as_millisecond().unsigned_abs();
    for (place, mut asked) in (1..).zip(asked) {
        asked.shares_reference |= shared.contains(&asked.reference);
        if asked.is_notice && asked.consent_ends_utc_ms == 0 {
            report.leave_out(
                place,
                LeftOut::Unreadable,
                "is a notice without the end of a consent",
            );
            continue;
        }
        if asked.is_notice && !asked.has_opted_out {
            leads.push(read_notice(place, asked, reader, now_utc_ms));
            continue;
        }
        let notice = notice_of(&asked);
        if refuses_cards {
            for cell in drop_cards(&mut asked) {
                let why = "holds the number of a payment card and is not stored";
                report.remark(place, format!("loses {cell}, which {why}"));
            }
        }
        let has_opted_out = asked.has_opted_out;
        let shares_reference = asked.shares_reference;
        let refusal = std::mem::take(&mut asked.refusal);
        let mark = std::mem::take(&mut asked.unclear_mark);
        let forbidden = (!mark.is_empty()).then(|| (LeftOut::Unreadable, as_unclear_mark(&mark)));
        let has_consent_ended = (1..=now_utc_ms).contains(&asked.consent_ends_utc_ms);
        let closes = has_opted_out || has_consent_ended || forbidden.is_some();
        // Such a row is never stored, so a fault in these must not keep it from an earlier lead.
        if closes {
            asked.time_zone.clear();
            asked.consent_source.clear();
            asked.attributes.clear();
        }
        let zone = (!asked.time_zone.is_empty()).then(|| {
            zones
                .entry(asked.time_zone.clone())
                .or_insert_with(|| zone_named(&asked.time_zone).map(|(name, _)| name))
                .clone()
        });
        let refuses = closes || !refusal.is_empty();
        if refuses {
            asked.numbers.iter_mut().for_each(cut_behind_number);
            if complete_numbers(&mut asked.numbers, reader) {
                report.remark(place, "has a number without its 0 or +, so the row holds for each number that it can be");
            }
        }
        // A system may blank the number of somebody who refuses. Their earlier lead is then found by its reference.
        let without_number = (refuses && !asked.reference.is_empty()).then(|| Lead {
            name: asked.name.clone(),
            reference: asked.reference.clone(),
            consent_ends: Some(UtcMillis(0)),
            ..Lead::default()
        });
        let lead =
            zone.transpose().map_err(FileError::from).and_then(|zone| read(asked, zone, reader));
        let has_fault = !matches!(lead, Ok((_, None)));
        match lead.or_else(|why| without_number.map(|lead| (lead, None)).ok_or(why)) {
            Ok((lead, fault)) => {
                if let Some(fault) = fault {
                    report.remark(place, fault.after("is added without a number that "));
                }
                leads.push(Numbered {
                    place,
                    lead,
                    has_opted_out,
                    refusal,
                    shares_reference,
                    forbidden,
                    ..Numbered::default()
                });
            }
            Err(text) => report.leave_out(place, LeftOut::Unreadable, text),
        }
        // Neither a fault nor a lost number may keep the end of the consent from an earlier lead.
        if has_fault && let Some(notice) = notice {
            leads.push(read_notice(place, notice, reader, now_utc_ms));
        }
    }
    (leads, report)
}

/// Takes every number that a notice can mean, as for a refusal.
fn read_notice(place: u64, mut asked: api::Lead, reader: &Reader, now_utc_ms: u64) -> Numbered {
    asked.numbers.iter_mut().for_each(cut_behind_number);
    complete_numbers(&mut asked.numbers, reader);
    let readings = asked.numbers.iter().filter_map(|text| reader.read_whole(text).ok());
    let numbers = readings.map(|reading| CallerNumber::new(reading.number.expose())).collect();
    let lead = Lead {
        numbers,
        name: asked.name,
        reference: asked.reference,
        consent_ends: Some(UtcMillis(asked.consent_ends_utc_ms)),
        ..Lead::default()
    };
    Numbered {
        place,
        lead,
        shares_reference: asked.shares_reference,
        has_consent_ended: asked.consent_ends_utc_ms <= now_utc_ms,
        forbidden: Some(without_consent(&asked.refusal)),
        is_notice: true,
        ..Numbered::default()
    }
}

/// An extension, a label or a spreadsheet's `.0` must not hide whom a refusal is about.
fn cut_behind_number(text: &mut String) {
    let Some(first) = text.find(|sign: char| sign.is_ascii_digit()) else { return };
    // A letter amid the digits is a spreadsheet's shortening, as in 4.4E+11, which has lost the number.
    let is_word = |(at, _): &(usize, &str)| *at > first && !text[*at..].starts_with("E+");
    let end =
        text.match_indices(char::is_alphabetic).find(is_word).map_or(text.len(), |(at, _)| at);
    let number = text[..end].trim_end_matches(|sign: char| !sign.is_ascii_digit());
    text.truncate(number.strip_suffix(".0").unwrap_or(number).len());
}

/// A spreadsheet drops the 0 or + before a number. Nobody is called on a guess, but a refusal must reach its person.
/// Returns true if a number was completed.
fn complete_numbers(numbers: &mut Vec<String>, reader: &Reader) -> bool {
    let mut has_completed = false;
    for text in std::mem::take(numbers) {
        let completed = ["0", "+"].into_iter().map(|beginning| format!("{beginning}{text}"));
        let mut whole = completed.filter(|number| reader.read_whole(number).is_ok()).peekable();
        let is_unclear = matches!(
            reader.read_whole(&text),
            Err(NumberError::Ambiguous(_) | NumberError::Length(_))
        );
        if is_unclear && whole.peek().is_some() {
            numbers.extend(whole);
            has_completed = true;
        } else {
            numbers.push(text);
        }
    }
    has_completed
}

/// A lead, and what is wrong with a number that it has lost.
fn read(
    asked: api::Lead,
    zone: Option<String>,
    reader: &Reader,
) -> Result<(Lead, Option<FileError>), FileError> {
    let mut numbers = Vec::new();
    let mut fault: Option<FileError> = None;
    for text in &asked.numbers {
        match reader.read_whole(text) {
            Ok(reading) if reading.extension.is_empty() => {
                let number = CallerNumber::new(reading.number.expose());
                if !numbers.contains(&number) {
                    numbers.push(number);
                }
            }
            Ok(_) => fault = Some("has an extension, which a campaign cannot dial".into()),
            Err(NumberError::NoCountry) => {
                let question = Question::new(Needs::DialRegion, "does not say its country");
                fault = Some(question.advise("give --dial-region"));
            }
            Err(error) => fault = Some(error.to_string().into()),
        }
        if numbers.len() > LEAD_NUMBERS_MAX {
            break;
        }
    }
    if numbers.is_empty()
        && let Some(fault) = fault
    {
        return Err(fault.after("has a number that "));
    }
    let lead = Lead {
        numbers,
        name: asked.name,
        reference: asked.reference,
        zone,
        consent_source: asked.consent_source.trim().to_owned(),
        consent_ends: (asked.consent_ends_utc_ms > 0)
            .then_some(UtcMillis(asked.consent_ends_utc_ms)),
        attributes: asked
            .attributes
            .into_iter()
            .map(|attribute| (attribute.title, attribute.value))
            .collect(),
    };
    lead.check()?;
    Ok((lead, fault))
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a refusal reaches its person although a spreadsheet has dropped the 0, and nobody is called on such a guess.
    #[test]
    fn a_refusal_gets_its_zero_back() {
        let reader = Reader::of(Plan::of_region("GB").unwrap());
        let numbers_of = |has_opted_out| {
            let numbers = vec!["1632960104.0".to_owned()];
            let asked = api::Lead { numbers, has_opted_out, ..api::Lead::default() };
            let (leads, _) = read_all(vec![asked], &reader, true);
            Vec::from_iter(leads.into_iter().flat_map(|numbered| numbered.lead.numbers))
        };
        assert_eq!(numbers_of(true), [CallerNumber::new("+441632960104")]);
        assert_eq!(numbers_of(false), []);
    }

    // Goal: the end of a consent reaches its earlier lead whatever else is wrong with the row, and no other such row is read.
    #[test]
    fn an_ended_consent_outlasts_other_faults() {
        let reader = Reader::of(Plan::of_region("GB").unwrap());
        let ends_of = |consent_ends_utc_ms| {
            let asked = api::Lead {
                numbers: vec!["+441632960104 x12".to_owned()],
                time_zone: "GMT+1".to_owned(),
                consent_ends_utc_ms,
                attributes: vec![api::LeadAttribute::default(); 1_000],
                ..api::Lead::default()
            };
            let (leads, _) = read_all(vec![asked], &reader, true);
            Vec::from_iter(leads.into_iter().map(|numbered| numbered.lead.consent_ends))
        };
        assert_eq!(ends_of(1_000), [Some(UtcMillis(1_000))]);
        assert!(ends_of(0).is_empty());
        assert_eq!(ends_of(u64::MAX), [Some(UtcMillis(u64::MAX))]);
    }

    // Goal: a faulty row whose consent ends in the future is left out once, and goes on as a notice with its number.
    #[test]
    fn a_faulty_row_leaves_a_notice() {
        let home = Plan::of_region("GB").unwrap();
        let row = |number: &str| api::Lead {
            numbers: vec![number.to_owned()],
            consent_ends_utc_ms: u64::MAX,
            ..api::Lead::default()
        };
        let (near, far) = ("+441632960104", "+61491570156");
        let attributes = vec![api::LeadAttribute::default(); 1_000];
        for (asked, number, left_out) in [
            (api::Lead { time_zone: "GMT+1".to_owned(), ..row(near) }, near, 1),
            (api::Lead { attributes, ..row(near) }, near, 1),
            (row("+441632960104 x12"), near, 1),
            (row(far), far, 1),
            (notice_of(&row(near)).unwrap(), near, 0),
        ] {
            let (leads, mut report) = read_all(vec![asked], &Reader::of(home), true);
            let leads = with_zones(leads, home, &mut report);
            assert_eq!(leads.len(), 1);
            assert!(leads[0].is_notice && !leads[0].has_consent_ended);
            assert_eq!(leads[0].lead.numbers, [CallerNumber::new(number)]);
            let reply = report.into_reply(crate::leads::Reading::default());
            assert_eq!(reply.left_out.values().sum::<u64>(), left_out);
        }
    }

    // Goal: what stands behind the number of somebody who refuses is cut off, and no digit of it is.
    #[test]
    fn a_refusal_keeps_only_its_number() {
        for (text, number) in [
            ("+44 (0)1632 960103 x12", "+44 (0)1632 960103"),
            ("1632960104.0", "1632960104"),
            ("Tel. 01632 960106 (home)", "Tel. 01632 960106"),
            ("4.41633E+11", "4.41633E+11"),
            ("01.23.45.67.80", "01.23.45.67.80"),
        ] {
            let mut cut = text.to_owned();
            cut_behind_number(&mut cut);
            assert_eq!(cut, number);
        }
    }
}
