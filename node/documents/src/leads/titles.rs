//! What the title of a column of leads means.

use super::{
    SAMPLE_ROWS, digits_in,
    letters::{folded, unaccented},
};
use crate::{
    file_error::{FileError, Needs, Question},
    lines::Line,
    planning::{
        columns::{cell, plain},
        quoted,
    },
};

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

/// Each role with its word, and the titles that mean it, without letter case, accents and signs.
pub(super) const ROLES: [(Role, &str, &str); 12] = [
    (Role::Number, "number", ""),
    (
        Role::CountryCode,
        "country-code",
        "phonecode countrycode callingcode dialcode dialingcode landervorwahl",
    ),
    (Role::Name, "name", "name fullname contactname customername lead leadname nom nombre имя фио"),
    (Role::FirstName, "first-name", "firstname givenname forename first vorname prenom"),
    (Role::LastName, "last-name", "lastname surname familyname last nachname familienname фамилия"),
    (
        Role::Reference,
        "reference",
        "reference ref id leadid customerid contactid externalid recordid customerno customernumber kundennummer kundennr vendorleadcode",
    ),
    (Role::Zone, "zone", "timezone zone tz zeitzone fuseauhoraire часовоипояс"),
    (
        Role::Consent,
        "consent",
        "consent consentsource consentgiven optin optinsource einwilligung einwilligungsquelle consentement согласие",
    ),
    (
        Role::ConsentEnds,
        "consent-ends",
        "consentends consentend consentenddate consentuntil consentvaliduntil consentexpires consentexpiry consentexpirydate consentexpiration optinuntil einwilligungbis einwilligunggultigbis согласиедо",
    ),
    (
        Role::DoNotCall,
        "do-not-call",
        "donotcall dnc donotphone donotcontact optout optedout nichtanrufen werbesperre незвонить unsubscribed unsubscribe tps ctps \
         dncl dncr bloctel robinson robinsonliste robinsonlist listarobinson belmeniet belmenietregister",
    ),
    (Role::Attribute, "attribute", ""),
    (Role::Ignored, "ignore", ""),
];

// Parts of titles, without letter case, accents and signs.
const CALLS: &str = "phone call telefon telephon anruf appel llamad voice звон";
const OTHER_CHANNELS: &str =
    "mail sms text fax post newsletter whatsapp messenger chat push courri telecop correo";
const OPT_OUTS: &str = "optout optedout unsubscribe desinscri desabonn abgemeldet отписа";
const FORBIDDING: &str = "donotcall dontcall donotphone donotcontact dontcontact donotmarket dontmarket werbesperre blacklist \
                          blocklist nepasappeler nepascontacter nollamar nonchiamare nichtanrufen незвонить";
const PERMITTING: &str = "callable contactable oktocall oktophone oktocontact cancall maycall cancontact maycontact subscribed \
                          acceptsmarketing allowmarketing marketingallowed allowcontact contactallowed permission permitted \
                          erlaubnis zustimmung einverstandnis autorisation autorizacion permiso consenso toestemming samtycke \
                          samtykke zgoda разрешение";
const NOT_ALLOWED: &str = "donotallow nichtzulassen nepasautoriser nopermitir неразрешать";

// What may be a refusal, but also a count, a check that was made, or a matter of an account.
/// Anywhere in a title, because German joins its words.
const DOUBTFUL_PARTS: &str = "suppress robinson bloctel sperr widerspr widerruf verbot verweiger unerwunscht opposition \
                              opposizion oposicion belmeniet";
/// From the beginning of a word on.
const DOUBTFUL_BEGINNINGS: &str = "nocall nophon notelephon notelemarket nocontact nomarketing nosolicit nocoldcall nomorecall \
    notcall notcontact nottobecall nottobecontact nevercall nevercontact donotsolicit donotdisturb donotdial donotring \
    blocked blockcall callblock barred banned denylist stoplist stopcall stopcontact stopmarketing exclude exclusion restrict \
    objected objection refus withdrawn revoked telephonepreference keinanruf keineanruf keinkontakt keinewerbung \
    keintelefon nichtkontakt blockiert schwarzeliste listenoire listerouge pasdappel bloqu listanegra nomolest naolig \
    naoperturb bloccat listanera noncontatt nietbellen geblokkeerd sparr niedzwoni \
    черныиспис стоплист отказ запрет заблокир небеспоко";
/// As whole words.
const DOUBTFUL_WORDS: &str = "tps ctps dncl dncr ndnc dnd ncpr nix rpo";

impl Role {
    pub(super) fn word(self) -> &'static str {
        ROLES.iter().find(|(role, ..)| *role == self).map_or("", |(_, word, _)| word)
    }
}

pub(super) fn names_numbers(title: &str) -> bool {
    const BEGINNINGS: [&str; 9] =
        ["tel", "mobil", "cell", "handy", "rufnummer", "festnetz", "landline", "msisdn", "мобил"];
    let lower = folded(title);
    let is_one = |word: &str| BEGINNINGS.iter().any(|beginning| word.starts_with(beginning));
    let bare = plain(&lower);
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
fn role_within(title: &str) -> Result<Option<Role>, FileError> {
    /// All that the title of a column of consents may be made of. A part stands before those that it contains.
    const OF_CONSENTS: &str = "consentement consented consent optedin optin einwilligungs einwilligung согласие telemarketing \
                               marketing telephone telefon phone calls call contact werbe given source quelle status flag gdpr tcpa \
                               has for to by c";
    /// The same for a column of opt-outs that does not speak of calls. Others are of tracking, surveys and the like.
    const OF_OPT_OUTS: &str = "unsubscribed unsubscribe optedout optout desinscrit desabonne abgemeldet отписан \
                               marketing contact customer global status flag lead from \
                               person all has yes no is of y n c";
    let letters = letters_of(title);
    let has = |parts: &str| has_any(&letters, parts);
    let is_made_of = |parts: &str| {
        parts
            .split_whitespace()
            .fold(letters.clone(), |rest, part| rest.replace(part, ""))
            .is_empty()
    };
    let ask = |what: &str, roles: &[Role]| {
        let cause = format!("it is not clear whether column {} {what}", quoted(title));
        Err(ask_for_role(title, cause, roles))
    };
    let is_consent = has("consent optin optedin einwilligung согласие");
    let is_date = has_any(&letters.replace("candidate", ""), "date datum timestamp")
        || folded(title)
            .split(|sign: char| !sign.is_alphabetic())
            .next_back()
            .is_some_and(|word| word == "at");
    let is_opt_out = has(OPT_OUTS);
    let may_permit = has(PERMITTING) || has(CALLS) && has("allow erlaubt autoris разреш");
    if is_of_other_channel(title) {
        Ok(None)
    } else if is_consent && has("withdraw revok refus denied widerruf отозв") {
        Ok(Some(Role::DoNotCall))
    } else if is_consent && has("expir until ends enddate gultig") {
        Ok(Some(Role::ConsentEnds))
    } else if is_date && (is_opt_out || forbids_calls(title) || may_forbid_calls(title)) {
        // It may as well be the day on which somebody has checked.
        ask("says who has refused", &[Role::DoNotCall])
    } else if is_date {
        Ok(None)
    } else if forbids_calls(title) || is_opt_out && (has(CALLS) || is_made_of(OF_OPT_OUTS)) {
        Ok(Some(Role::DoNotCall))
    } else if is_opt_out || may_forbid_calls(title) {
        ask("says who has refused calls", &[Role::DoNotCall])
    } else if !is_consent && !may_permit {
        Ok(None)
    } else if is_made_of(OF_CONSENTS) {
        Ok(Some(Role::Consent))
    } else {
        ask("gives a consent", &[Role::Consent, Role::DoNotCall])
    }
}

/// Asks whether a column has one of these roles, or is an attribute.
pub(super) fn ask_for_role(title: &str, cause: String, roles: &[Role]) -> FileError {
    let words = Vec::from_iter(roles.iter().map(|role| role.word()));
    let advice =
        format!("name it with --column {}=TITLE or attribute=TITLE", words.join("=TITLE, "));
    let choices = words.into_iter().chain([Role::Attribute.word()]);
    Question::new(Needs::Columns, cause).column(title).choices(choices).advise(&advice)
}

fn letters_of(title: &str) -> String {
    folded(title).replace(|sign: char| !sign.is_alphabetic(), "")
}

fn has_any(letters: &str, parts: &str) -> bool {
    parts.split_whitespace().any(|part| letters.contains(part))
}

pub(super) fn is_of_other_channel(title: &str) -> bool {
    let letters = letters_of(title);
    !has_any(&letters, CALLS) && has_any(&letters, OTHER_CHANNELS)
}

fn forbids_calls(title: &str) -> bool {
    let letters = letters_of(title);
    has_any(&letters, FORBIDDING)
        || has_any(&letters, CALLS) && has_any(&letters, NOT_ALLOWED)
        || folded(title).split(|sign: char| !sign.is_alphabetic()).any(|word| word == "dnc")
}

fn may_forbid_calls(title: &str) -> bool {
    let words = words_of(title);
    let begins_at = |at: usize| {
        let rest = words[at..].concat();
        DOUBTFUL_BEGINNINGS.split_whitespace().any(|beginning| rest.starts_with(beginning))
    };
    has_any(&letters_of(title), DOUBTFUL_PARTS)
        || (0..words.len()).any(begins_at)
        || DOUBTFUL_WORDS.split_whitespace().any(|known| words.iter().any(|word| word == known))
}

/// In lower case. A capital begins a word too, as in "IsBlocked", and "No." is a number.
fn words_of(title: &str) -> Vec<String> {
    let mut spaced = String::new();
    for sign in unaccented(title).chars() {
        if sign.is_uppercase() && spaced.ends_with(char::is_lowercase) {
            spaced.push(' ');
        }
        spaced.push(sign);
    }
    let lower = spaced.to_lowercase().replace("no.", "number ");
    let words = lower.split(|sign: char| !sign.is_alphabetic());
    words.filter(|word| !word.is_empty()).map(str::to_owned).collect()
}

/// True for a title of refusals or consents, also if it is not clear which.
pub(super) fn speaks_of_refusals(title: &str) -> bool {
    role_within(title).map_or(true, |role| matches!(role, Some(Role::DoNotCall | Role::Consent)))
}

/// True for the title of a column that may decide whether a person is called.
pub(crate) fn is_deciding_title(title: &str) -> bool {
    matches!(
        role_of(title, &[], 0),
        Err(_) | Ok(Some(Role::DoNotCall | Role::Consent | Role::ConsentEnds))
    )
}

/// The role of a column that nobody has named, unless it holds numbers or an attribute.
pub(super) fn role_of(
    title: &str,
    rows: &[Line],
    column: usize,
) -> Result<Option<Role>, FileError> {
    let word = plain(&folded(title));
    let known = ROLES.iter().find(|(.., titles)| titles.split_whitespace().any(|own| own == word));
    // Under the same title, some files have the country's letters.
    let has_codes = || {
        let mut cells = rows.iter().take(SAMPLE_ROWS).map(|line| cell(line, Some(column)));
        cells.all(|text| !text.contains(char::is_alphabetic))
    };
    match known.map(|(role, ..)| *role) {
        Some(Role::CountryCode) if !has_codes() => Ok(None),
        // What stands in brackets may turn a consent into that for another channel, or into its withdrawal.
        Some(Role::Consent | Role::DoNotCall)
            if unaccented(title).contains(['(', '[']) && !word_in_brackets_is_hint(title) =>
        {
            let is_register = word.ends_with("tps");
            if is_register { Ok(Some(Role::DoNotCall)) } else { role_within(title) }
        }
        None if is_id_of_dynamics(title) => Ok(Some(Role::Reference)),
        None => role_within(title),
        known => Ok(known),
    }
}

fn is_id_of_dynamics(title: &str) -> bool {
    let kinds = ["lead", "contact", "account"];
    letters_of(title).strip_prefix("donotmodify").is_some_and(|kind| kinds.contains(&kind))
}

/// As in "Consent (yes/no)".
fn word_in_brackets_is_hint(title: &str) -> bool {
    let lower = folded(title);
    ["yes/no", "y/n", "ja/nein"].iter().any(|hint| lower.contains(hint))
}
