//! Finds out which column of a file of leads holds what.

use tandem_cluster::limits::{LEAD_ATTRIBUTES_MAX, LEAD_NUMBERS_MAX};

use super::unguarded;
use crate::{
    lines::Line,
    planning::{
        columns::{TITLE_LINES_MAX, cell, likely_head, plain},
        quoted,
    },
};

/// Rows that tell whether a column has telephone numbers.
const SAMPLE_ROWS: usize = 500;
/// A node holds several copies of a request while it works on it.
const ROWS_PER_REQUEST: usize = 2_000;
/// Every lead of a request repeats the titles of its attributes. Together they take at most so much of it.
const TITLE_BYTES_PER_REQUEST: usize = 1024 * 1024;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Number,
    CountryCode,
    Name,
    FirstName,
    LastName,
    Reference,
    Zone,
    Consent,
    ConsentEnds,
    DoNotCall,
    Attribute,
    Ignored,
}

/// Each role with its word, and the titles that mean it, without letter case and signs.
const ROLES: [(Role, &str, &str); 12] = [
    (Role::Number, "number", ""),
    (
        Role::CountryCode,
        "country-code",
        "phonecode countrycode callingcode dialcode dialingcode ländervorwahl",
    ),
    (Role::Name, "name", "name fullname contactname customername lead leadname nom nombre имя фио"),
    (Role::FirstName, "first-name", "firstname givenname forename first vorname prénom prenom"),
    (Role::LastName, "last-name", "lastname surname familyname last nachname familienname фамилия"),
    (
        Role::Reference,
        "reference",
        "reference ref id leadid customerid contactid externalid recordid customerno customernumber kundennummer kundennr vendorleadcode",
    ),
    (Role::Zone, "zone", "timezone zone tz zeitzone fuseauhoraire часовойпояс"),
    (
        Role::Consent,
        "consent",
        "consent consentsource consentgiven optin optinsource einwilligung einwilligungsquelle consentement согласие",
    ),
    (
        Role::ConsentEnds,
        "consent-ends",
        "consentends consentend consentenddate consentuntil consentvaliduntil consentexpires consentexpiry consentexpirydate consentexpiration optinuntil einwilligungbis einwilligunggültigbis согласиедо",
    ),
    (
        Role::DoNotCall,
        "do-not-call",
        "donotcall dnc donotphone donotcontact optout optedout nichtanrufen werbesperre незвонить unsubscribed unsubscribe tps ctps",
    ),
    (Role::Attribute, "attribute", ""),
    (Role::Ignored, "ignore", ""),
];

pub(super) fn digits_in(text: &str) -> usize {
    text.bytes().filter(u8::is_ascii_digit).count()
}

fn names_numbers(title: &str) -> bool {
    const BEGINNINGS: [&str; 10] = [
        "tel",
        "tél",
        "mobil",
        "cell",
        "handy",
        "rufnummer",
        "festnetz",
        "landline",
        "msisdn",
        "мобил",
    ];
    let lower = title.to_lowercase();
    let is_one = |word: &str| BEGINNINGS.iter().any(|beginning| word.starts_with(beginning));
    let bare = plain(title);
    let is_bare = ["number", "numbers", "nummer", "contactnumber", "номер"]
        .contains(&bare.trim_end_matches(|sign: char| sign.is_ascii_digit()));
    let has_word = ["phone", "telefon", "телефон"].iter().any(|word| lower.contains(word))
        || lower.split(|sign: char| !sign.is_alphabetic()).any(is_one);
    // "Phone ID" and "Phone verified at" have many digits too.
    let is_other = ["fax", "id", "date", "at", "on", "datum"]
        .iter()
        .any(|other| lower.split(|sign: char| !sign.is_alphabetic()).any(|word| word == *other));
    (is_bare || has_word) && !is_other && digits_in(title) < 3
}

/// Systems have many names for these columns, and to miss one would call people who have refused.
///
/// # Errors
/// For a title such as "Consent requested", whose yes need not be a consent.
fn role_within(title: &str) -> Result<Option<Role>, String> {
    /// All that the title of a column of consents may be made of. A part stands before those that it contains.
    const OF_CONSENTS: &str = "consentement consented consent optedin optin einwilligungs einwilligung согласие telemarketing \
                               marketing telephone telefon phone calls call contact werbe given source quelle status flag gdpr tcpa \
                               has for to by c";
    let lower = title.to_lowercase();
    let letters = lower.replace(|sign: char| !sign.is_alphabetic(), "");
    let has = |parts: &str| parts.split(' ').any(|part| letters.contains(part));
    let is_of_phone = has("phone call telefon")
        || !has("mail sms text fax post newsletter whatsapp messenger chat push");
    let is_consent = has("consent optin optedin einwilligung согласие");
    Ok(if !is_of_phone {
        None
    } else if is_consent && has("withdraw revok refus denied widerruf отозв") {
        Some(Role::DoNotCall)
    } else if is_consent && has("expir until ends enddate gültig") {
        Some(Role::ConsentEnds)
    } else if has("date datum timestamp") {
        None
    } else if has("donotcall donotphone donotallowphone donotcontact optout optedout werbesperre")
        || has(
            "blacklist blocklist nepasappeler nepascontacter nollamar nonchiamare nichtanrufen незвонить",
        )
        || lower.split(|sign: char| !sign.is_alphabetic()).any(|word| word == "dnc")
    {
        Some(Role::DoNotCall)
    } else if !is_consent
        && !has("callable contactable oktocall oktophone cancall maycall allowcall")
    {
        None
    } else if OF_CONSENTS
        .split_whitespace()
        .fold(letters.clone(), |rest, part| rest.replace(part, ""))
        .is_empty()
    {
        Some(Role::Consent)
    } else {
        return Err(format!(
            "it is not clear whether column {} gives a consent; name it with --column consent=TITLE, do-not-call=TITLE or attribute=TITLE",
            quoted(title)
        ));
    })
}

/// The role of a column that nobody has named, unless it holds numbers or an attribute.
fn role_of(title: &str, rows: &[Line], column: usize) -> Result<Option<Role>, String> {
    let word = plain(title);
    let known = ROLES.iter().find(|(.., titles)| titles.split_whitespace().any(|own| own == word));
    // Under the same title, some files have the country's letters.
    let has_codes = || {
        let mut cells = rows.iter().take(SAMPLE_ROWS).map(|line| cell(line, Some(column)));
        cells.all(|text| !text.contains(char::is_alphabetic))
    };
    match known.map(|(role, ..)| *role) {
        Some(Role::CountryCode) if !has_codes() => Ok(None),
        // What stands in brackets may turn a consent into that for another channel, or into its withdrawal.
        Some(Role::Consent) if title.contains(['(', '[']) && !word_in_brackets_is_hint(title) => {
            role_within(title)
        }
        None => role_within(title),
        known => Ok(known),
    }
}

/// As in "Consent (yes/no)".
fn word_in_brackets_is_hint(title: &str) -> bool {
    let lower = title.to_lowercase();
    ["yes/no", "y/n", "ja/nein"].iter().any(|hint| lower.contains(hint))
}

/// Also one that a spreadsheet has spoiled, so that its line gets the right complaint.
fn looks_like_number(text: &str) -> bool {
    let is_date = matches!(
        text.as_bytes(),
        [_, _, _, _, b'-', b'0' | b'1', _, b'-', b'0'..=b'3', _]
            | [_, _, b'.' | b'/', _, _, b'.' | b'/', b'1' | b'2', _, _, _]
    );
    let is_shortened = text.to_lowercase().contains("e+");
    (digits_in(text) >= 6 || is_shortened)
        && text.chars().filter(|sign| sign.is_alphabetic()).count() <= 4
        && !text.replace(":::", "").contains(':')
        && !is_date
}

/// `None` if the column is empty.
fn has_numbers(rows: &[Line], column: usize) -> Option<bool> {
    let cells = || {
        rows.iter()
            .take(SAMPLE_ROWS)
            .map(|line| cell(line, Some(column)))
            .filter(|text| text.contains(char::is_alphanumeric))
    };
    let count = cells().count();
    (count > 0).then(|| cells().filter(|text| looks_like_number(text)).count() * 3 >= count)
}

#[derive(Debug)]
pub(super) struct Layout {
    /// Empty for a file without titles.
    head: Vec<String>,
    columns: Vec<(Role, String)>,
    /// The places of the attributes whose title speaks of a status.
    statuses: Vec<usize>,
}

/// The role that somebody has given to a title, or to a column's place from 1.
struct Choice<'a> {
    role: Role,
    title: &'a str,
}

impl<'a> Choice<'a> {
    fn read(text: &'a str) -> Result<Self, String> {
        let found = text.split_once('=').and_then(|(word, title)| {
            let (role, ..) =
                ROLES.iter().find(|(_, own, _)| own.eq_ignore_ascii_case(word.trim()))?;
            Some(Self { role: *role, title: title.trim() })
        });
        found.ok_or_else(|| {
            format!(
                "{} names no column; write ROLE=TITLE, with one of {}",
                quoted(text),
                ROLES.map(|(_, word, _)| word).join(", ")
            )
        })
    }

    fn means(&self, column: usize, title: &str) -> bool {
        self.title.parse() == Ok(column + 1) || self.title.to_lowercase() == title.to_lowercase()
    }
}

impl Layout {
    /// Takes the titles, and all above them, out of the first rows of a file.
    pub(super) fn find(rows: &mut Vec<Line>, chosen: &[String]) -> Result<Self, String> {
        let choices =
            chosen.iter().map(|text| Choice::read(text)).collect::<Result<Vec<_>, _>>()?;
        let chosen_numbers: Vec<&Choice<'_>> =
            choices.iter().filter(|choice| choice.role == Role::Number).collect();
        let head_at = head_in(rows, &chosen_numbers);
        let hint = likely_head(rows);
        let head = head_at
            .and_then(|at| rows.drain(..=at).next_back())
            .map(|line| line.cells)
            .unwrap_or_default();
        if rows.is_empty() {
            return Err("it has titles, and no lead below them".to_owned());
        }
        let width = if head.is_empty() {
            rows.iter().take(SAMPLE_ROWS).map(|line| line.cells.len()).max().unwrap_or(0)
        } else {
            head.len()
        };
        let title = |column: usize| head.get(column).map_or("", String::as_str);
        if let Some(choice) = choices
            .iter()
            .find(|choice| !(0..width).any(|column| choice.means(column, title(column))))
        {
            return Err(format!("it has no column {}{hint}", quoted(choice.title)));
        }
        let column = |column: usize| {
            let title = title(column);
            let is_number = chosen_numbers.is_empty()
                && names_numbers(title)
                && has_numbers(rows, column) != Some(false);
            let role = match choices.iter().find(|choice| choice.means(column, title)) {
                Some(choice) => choice.role,
                None => role_of(title, rows, column)?.unwrap_or(if is_number {
                    Role::Number
                } else {
                    Role::Attribute
                }),
            };
            Ok((
                role,
                if title.is_empty() { format!("column {}", column + 1) } else { title.to_owned() },
            ))
        };
        let mut layout = Self {
            columns: (0..width).map(column).collect::<Result<_, String>>()?,
            head: head.clone(),
            statuses: Vec::new(),
        };
        if !(0..width).any(|at| {
            layout.columns[at].0 == Role::Number
                && (!chosen_numbers.is_empty() || has_numbers(rows, at).is_some())
        }) {
            layout.guess_numbers(rows, &hint)?;
        }
        layout.check_width()?;
        let statuses = layout.attributes().filter(|(_, title)| {
            let word = plain(title);
            word.ends_with("status") || word.ends_with("disposition")
        });
        layout.statuses = statuses.map(|(at, _)| at).collect();
        Ok(layout)
    }

    /// Account numbers look like telephone numbers, so a column without a title that says so counts only if nothing else could.
    fn guess_numbers(&mut self, rows: &[Line], hint: &str) -> Result<(), String> {
        let is_free = |at: &usize| self.columns[*at].0 == Role::Attribute;
        let mut found: Vec<usize> = (0..self.columns.len())
            .filter(is_free)
            .filter(|at| has_numbers(rows, *at) == Some(true))
            .collect();
        let is_written_out = |at: &usize| {
            rows.iter()
                .take(SAMPLE_ROWS)
                .any(|line| unguarded(cell(line, Some(*at))).starts_with('+'))
        };
        if found.iter().any(is_written_out) || !self.head.is_empty() {
            found.retain(is_written_out);
        }
        let [only] = found[..] else {
            return Err(format!(
                "it is not clear which column has the telephone numbers{hint}; give it the title phone, or name it with --column number=TITLE"
            ));
        };
        self.columns[only].0 = Role::Number;
        Ok(())
    }

    fn check_width(&self) -> Result<(), String> {
        for (role, most, what) in [
            (Role::Number, LEAD_NUMBERS_MAX, "of numbers"),
            (Role::Attribute, 4 * LEAD_ATTRIBUTES_MAX, "of attributes"),
        ] {
            if self.of_role(role).count() > most {
                return Err(format!(
                    "it has more than {most} columns {what}; delete some, or leave them out with --column ignore=TITLE"
                ));
            }
        }
        Ok(())
    }

    fn of_role(&self, role: Role) -> impl Iterator<Item = (usize, &str)> {
        self.columns
            .iter()
            .enumerate()
            .filter(move |(_, (own, _))| *own == role)
            .map(|(at, (_, title))| (at, title.as_str()))
    }

    pub(super) fn attributes(&self) -> impl Iterator<Item = (usize, &str)> {
        self.of_role(Role::Attribute)
    }

    /// The titles and cells of the attributes in which a dialler notes what has become of a lead.
    pub(super) fn statuses<'a>(
        &'a self,
        line: &'a Line,
    ) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.statuses
            .iter()
            .map(move |&column| (self.columns[column].1.as_str(), cell(line, Some(column))))
    }

    /// The cells of a role that are not empty, with their titles.
    pub(super) fn titled<'a>(
        &'a self,
        line: &'a Line,
        role: Role,
    ) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.of_role(role)
            .map(|(column, title)| (title, unguarded(cell(line, Some(column)))))
            .filter(|(_, text)| !text.is_empty())
    }

    pub(super) fn cells<'a>(&'a self, line: &'a Line, role: Role) -> impl Iterator<Item = &'a str> {
        self.titled(line, role).map(|(_, text)| text)
    }

    pub(super) fn cell<'a>(&'a self, line: &'a Line, role: Role) -> &'a str {
        self.cells(line, role).next().unwrap_or_default()
    }

    /// Files that were joined repeat their titles.
    pub(super) fn is_head(&self, line: &Line) -> bool {
        line.cells == self.head
    }

    pub(super) fn is_shifted(&self, line: &Line) -> bool {
        !self.head.is_empty()
            && line.cells.iter().skip(self.head.len()).any(|text| !text.is_empty())
    }

    pub(super) fn rows_per_request(&self) -> usize {
        let bytes: usize = self.attributes().map(|(_, title)| title.len() + 6).sum();
        (TITLE_BYTES_PER_REQUEST / bytes.max(1)).clamp(1, ROWS_PER_REQUEST)
    }

    pub(super) fn notes(&self) -> Vec<String> {
        let note = |(role, word, _): &(Role, &str, &str)| {
            let titles: Vec<String> = self.of_role(*role).map(|(_, title)| quoted(title)).collect();
            (!titles.is_empty()).then(|| format!("{word}: {}", titles.join(", ")))
        };
        ROLES.iter().filter_map(note).collect()
    }
}

/// The place of the row with the titles. A heading above it may speak of phones too, but has fewer cells.
fn head_in(rows: &[Line], chosen_numbers: &[&Choice<'_>]) -> Option<usize> {
    let is_head = |at: &usize| {
        rows[*at].cells.iter().enumerate().any(|(column, title)| {
            let is_chosen = chosen_numbers
                .iter()
                .any(|choice| choice.title.to_lowercase() == title.to_lowercase());
            is_chosen || names_numbers(title) && has_numbers(&rows[at + 1..], column) != Some(false)
        }) && !rows[*at].cells.iter().any(|text| looks_like_number(text))
    };
    let filled = |at: &usize| rows[*at].cells.iter().filter(|text| !text.is_empty()).count();
    let top = rows.len().min(TITLE_LINES_MAX);
    let first_lead = (0..top).find(|at| {
        filled(at) * 2 > rows[*at].cells.len()
            && rows[*at].cells.iter().any(|text| looks_like_number(text))
    });
    let above = 0..first_lead.unwrap_or(top);
    let titled =
        above.clone().filter(is_head).max_by_key(filled).or_else(|| (0..top).find(is_head));
    titled.or_else(|| {
        above
            .filter(|at| first_lead.is_some() && digits_in(&rows[*at].cells.concat()) < 4)
            .max_by_key(filled)
    })
}
