//! Finds the numbers of payment cards in what people type.

use crate::{answer::Answers, form::Form, value::is_alike};

/// The digits of a card's groups before its last one: unparted, in fours, and as American Express and Diners Club print
/// them.
const LAYOUTS: [&[usize]; 4] = [&[], &[4, 4, 4], &[4, 4, 4, 4], &[4, 6]];
/// A month, a year of four digits and a security code.
const BEHIND_DIGITS_MAX: usize = 10;

// The words below are in the languages of the console and of the built-in prompts.

/// Before a number, these words say that it is a card's.
const CARD_WORDS: &str = "card cardnumber creditcard cc pan credit debit visa mastercard amex maestro diners discover jcb \
    unionpay karte kartennummer kreditkarte kreditkartennummer tarjeta crédito débito карта карты карту картой";
/// Behind a number, these words announce a card's expiry or security code.
const EXPIRY_WORDS: &str =
    "exp expiry expires expiration cvv cvc ablauf ablaufdatum caducidad caduca";
/// Before a number, these words say that it is no card's.
const ORDER_WORDS: &str = "order invoice tracking auftrag auftragsnummer bestellung bestellnummer rechnung \
    rechnungsnummer pedido factura заказ заказа";
/// These words may stand between a number and the word that names it.
const FILLER_WORDS: &str = "number num no nr is nummer ist lautet número numero es номер";

/// A run of digits.
struct Group<'a> {
    /// The text since the run before.
    before: &'a str,
    digits: &'a str,
    /// All the text behind it.
    rest: &'a str,
}

impl Group<'_> {
    /// True when nothing stands before it but what parts the groups of one number.
    fn is_joined(&self) -> bool {
        self.before.chars().all(|sign| {
            sign.is_whitespace()
                || matches!(sign, '-' | '.' | '/' | '\u{200b}' | '\u{2010}'..='\u{2015}')
        })
    }
}

impl Form {
    /// Takes the numbers of cards out of the attributes that a program has given. An attribute may look like a card's number
    /// if it fills a field that takes such answers. True when something was taken out.
    pub fn drop_cards(&self, attributes: &mut Answers) -> bool {
        let may_look_so = |name: &str| {
            let taking = self.fields().filter(|field| field.takes_card_like);
            taking.filter_map(|field| field.from.as_deref()).any(|from| is_alike(from, name))
        };
        let count = attributes.len();
        attributes.retain(|name, _| !has_card_number(name));
        let mut has_dropped = attributes.len() < count;
        for (name, value) in &mut attributes.0 {
            if has_card_number_under(name, value) && !may_look_so(name) {
                // An empty value replaces what an earlier reply has said, which may no longer be true.
                value.clear();
                has_dropped = true;
            }
        }
        has_dropped
    }
}

/// True for a text that holds the number of a payment card: also in groups, between letters, behind another number, and
/// with its expiry behind it. A mistyped number counts if the text shows that a card is meant.
#[must_use]
pub fn has_card_number(text: &str) -> bool {
    let groups = groups_of(text);
    has_plain_card_number(text) || (0..groups.len()).any(|at| begins_card(&groups, at))
}

/// The same for the name and the value of a field or an attribute. The name may say whether a card is meant.
#[must_use]
pub fn has_card_number_under(name: &str, value: &str) -> bool {
    // The colon keeps digits at the end of the name apart from those of the value.
    has_card_number(&format!("{name}: {value}"))
}

/// True for a caller's digits that are a card's number but for the check digit. A mistyped card gives the right one away.
///
/// A center whose own numbers have this form must say so anyway, because every tenth of them has a card's check digit.
#[must_use]
pub fn has_card_form(digits: &str) -> bool {
    let digits = digits.as_bytes();
    card_lengths(digits).iter().any(|length| card_of_length(digits, *length).is_some())
}

/// True for a card's number that stands by itself, however blanks, dashes or points part it.
///
/// The log's surveys and all stored answers are read by this rule, so it must not change.
pub(crate) fn has_plain_card_number(text: &str) -> bool {
    let is_part =
        |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, ' ' | '-' | '.' | '+');
    text.split(|letter| !is_part(letter)).any(|stretch| {
        let words = Vec::from_iter(stretch.split([' ', '-', '.']).filter(|word| !word.is_empty()));
        let is_group = |word: &str| word.bytes().all(|byte| byte.is_ascii_digit());
        // Digits that follow others, as in an IBAN or a telephone number, begin no card's number.
        let begins =
            |at: &usize| *at == 0 || !words[at - 1].ends_with(|last: char| last.is_ascii_digit());
        (0..words.len()).filter(begins).any(|first| {
            let mut digits = String::new();
            words[first..].iter().take_while(|word| is_group(word)).any(|group| {
                digits.push_str(group);
                is_common_card_number(digits.as_bytes())
            })
        })
    })
}

fn groups_of(text: &str) -> Vec<Group<'_>> {
    let (mut groups, mut rest) = (Vec::new(), text);
    while let Some(start) = rest.find(|sign: char| sign.is_ascii_digit()) {
        let (before, run) = rest.split_at(start);
        let end = run.find(|sign: char| !sign.is_ascii_digit()).unwrap_or(run.len());
        rest = &run[end..];
        groups.push(Group { before, digits: &run[..end], rest });
    }
    groups
}

/// Only a card's own layouts count, because one in thirty of all long numbers has a card's first digits and check digit.
fn begins_card(groups: &[Group<'_>], at: usize) -> bool {
    let first = &groups[at];
    let lengths = card_lengths(first.digits.as_bytes());
    let is_fraction = at > 0 && first.before == ".";
    if lengths.is_empty() || is_fraction || first.before.ends_with('+') {
        return false;
    }
    let is_amid_blocks = first.is_joined() && ends_in_blocks(&groups[..at]);
    LAYOUTS.iter().any(|layout| {
        let Some(own) = groups.get(at..=at + layout.len()) else { return false };
        let fits = layout.iter().zip(own).all(|(count, group)| group.digits.len() == *count)
            && own[1..].iter().all(Group::is_joined)
            && (layout.is_empty() || !is_amid_blocks);
        let digits: String = own.iter().map(|group| group.digits).collect();
        let mut cards =
            lengths.iter().filter_map(|length| card_of_length(digits.as_bytes(), *length));
        let is_mistyped = || has_card_form(&digits) && is_meant_as_card(groups, at, own);
        fits && (cards.any(has_check_digit) || is_mistyped())
    })
}

/// True when the text presents `own`, the groups from `at` on, as a card. Their form alone does not tell, because a
/// third of all order numbers of 16 digits have it.
fn is_meant_as_card(groups: &[Group<'_>], at: usize, own: &[Group<'_>]) -> bool {
    let (Some(first), Some(last)) = (own.first(), own.last()) else { return false };
    let behind = &groups[at + own.len()..];
    let name = words_of(first.before).rfind(|word| !is_among(FILLER_WORDS, word));
    let is_named = |words: &str| name.is_some_and(|name| is_among(words, name));
    let next_word = words_of(behind.first().map_or(last.rest, |next| next.before)).next();
    let has_expiry = match next_word {
        Some(word) => is_among(EXPIRY_WORDS, word),
        None => begins_with_expiry(behind),
    };
    let is_printed = stands_as_printed(groups[..at].last(), own, behind.first());
    is_named(CARD_WORDS) || has_expiry || (is_printed && !is_named(ORDER_WORDS))
}

fn words_of(text: &str) -> impl DoubleEndedIterator<Item = &str> {
    text.split(|sign: char| !sign.is_alphabetic()).filter(|word| !word.is_empty())
}

fn is_among(words: &str, word: &str) -> bool {
    let word = word.to_lowercase();
    words.split(' ').any(|known| known == word)
}

/// True for a month and a year, such as `12/28` or `12/2028`, that are not the beginning of a whole date.
fn begins_with_expiry(groups: &[Group<'_>]) -> bool {
    let [month, year, others @ ..] = groups else { return false };
    matches!(month.digits.as_bytes(), [b'0', b'1'..=b'9'] | [b'1', b'0'..=b'2'])
        && year.before.trim() == "/"
        && matches!(year.digits.as_bytes(), [b'2'..=b'4', _] | [b'2', b'0', _, _])
        && others.first().is_none_or(|next| next.before != "/")
}

/// True for groups that are all parted alike, unlike two telephone numbers, and are no part of a longer number in blocks
/// or of an identifier such as a UUID.
fn stands_as_printed(
    previous: Option<&Group<'_>>,
    own: &[Group<'_>],
    next: Option<&Group<'_>>,
) -> bool {
    let [first, second, others @ ..] = own else { return false };
    let is_parted_alike = |group: &Group<'_>| group.before == second.before;
    let is_in_identifier = second.before == "-" && first.before.ends_with('-');
    let follows_block =
        is_parted_alike(first) && previous.is_some_and(|group| group.digits.len() == 4);
    let goes_on = next.is_some_and(|group| {
        is_parted_alike(group)
            && group.digits.len() == 4
            && !may_follow_card(group.digits.as_bytes())
    });
    others.iter().all(is_parted_alike) && !is_in_identifier && !follows_block && !goes_on
}

/// So many of these digits, if they may be a card's number and the others may follow one.
fn card_of_length(digits: &[u8], length: usize) -> Option<&[u8]> {
    let (card, behind) = digits.split_at_checked(length)?;
    // With one more digit, a rare card is as long as an IMEI, a telephone number or a parcel's number.
    let is_other_number = behind.len() == 1 && common_length(card) != Some(length);
    (may_follow_card(behind) && !is_other_number && !is_timestamp(card)).then_some(card)
}

/// True for a time on the 30th of a month, such as `30012027143000`, which begins as a card of Diners Club does.
const fn is_timestamp(digits: &[u8]) -> bool {
    matches!(digits, [b'3', b'0', b'0' | b'1', _, b'2', b'0', ..])
}

/// True when these groups end amid an IBAN, or another long number that is written in blocks of four.
fn ends_in_blocks(groups: &[Group<'_>]) -> bool {
    let Some(last) = groups.last() else { return false };
    let capitals = last.before.bytes().rev().take_while(u8::is_ascii_uppercase).count();
    let follows_digits = groups.len() > 1 && last.before.trim().is_empty();
    capitals + last.digits.len() == 4 && (capitals > 0 || follows_digits)
}

/// True for no digits, a security code, or an expiry, of which a caller may have typed only the beginning.
const fn may_follow_card(digits: &[u8]) -> bool {
    match digits {
        [] | [b'0' | b'1'] | [_, _, _] => true,
        [b'0', b'1'..=b'9', ..] | [b'1', b'0'..=b'2', ..] => digits.len() <= BEHIND_DIGITS_MAX,
        _ => false,
    }
}

/// The lengths that the number of a card can have if it begins with these digits. Diners Club has 14 digits, and Visa,
/// Maestro, Mir, Discover and UnionPay have 16 or 19. Mastercard and JCB have 16.
#[must_use]
pub const fn card_lengths(digits: &[u8]) -> &'static [usize] {
    match digits {
        [b'4' | b'6', ..] | [b'2', b'2', b'0', b'0'..=b'4', ..] => &[16, 19],
        [b'5', b'1'..=b'5', ..] | [b'2', b'2'..=b'7', ..] | [b'3', b'5', b'2'..=b'8', ..] => &[16],
        [b'3', b'4' | b'7', ..] => &[15],
        [b'3', b'0', b'0'..=b'5', ..] | [b'3', b'6' | b'8' | b'9', ..] => &[14],
        _ => &[],
    }
}

/// The usual length for Visa, Mastercard, Mir, Discover, UnionPay and American Express. It is a part of
/// `has_plain_card_number`, so it must not change.
const fn common_length(digits: &[u8]) -> Option<usize> {
    match digits {
        [b'4' | b'6', ..] | [b'5', b'1'..=b'5', ..] | [b'2', b'2'..=b'7', ..] => Some(16),
        [b'3', b'4' | b'7', ..] => Some(15),
        _ => None,
    }
}

/// By its first digits, its length and Luhn's check digit.
fn is_common_card_number(digits: &[u8]) -> bool {
    common_length(digits) == Some(digits.len()) && has_check_digit(digits)
}

fn has_check_digit(digits: &[u8]) -> bool {
    let weighted = |(place, digit): (usize, &u8)| {
        let value = u32::from(digit - b'0') << (place % 2);
        value / 10 + value % 10
    };
    digits.iter().rev().enumerate().map(weighted).sum::<u32>().is_multiple_of(10)
}
