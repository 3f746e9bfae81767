//! The rule of scripts for all else that people type about a caller: the number of a payment card is not stored.

use tandem_form::{
    answer::{Answers, Unfit},
    card::{has_card_number, has_card_number_under},
    form::Form,
};
use tandem_proto::api::v1 as api;
use tonic::Status;

use super::Api;

impl Api {
    pub(super) fn refuses_cards(&self) -> Result<bool, Status> {
        Ok(self.core()?.store.read(|replica, _| replica.0.refuses_cards()))
    }
}

/// Empties each cell of a lead that holds a card's number, and names those cells.
pub(super) fn drop_cards(lead: &mut api::Lead) -> Vec<String> {
    let mut dropped = Vec::new();
    for _ in lead.numbers.extract_if(.., |number| has_card_number(number)) {
        dropped.push("a telephone number".to_owned());
    }
    for (what, text) in [
        ("its name", &mut lead.name),
        ("its reference", &mut lead.reference),
        ("its consent", &mut lead.consent_source),
    ] {
        if has_card_number(text) {
            text.clear();
            dropped.push(what.to_owned());
        }
    }
    lead.attributes.retain(|attribute| {
        if has_card_number(&attribute.title) {
            dropped.push("an attribute".to_owned());
        } else if has_card_number_under(&attribute.title, &attribute.value) {
            dropped.push(format!("the attribute {:?}", attribute.title));
        } else {
            return true;
        }
        false
    });
    dropped
}

/// Call it before the text goes into a command. `what` names the text for the one who has typed it.
pub(super) fn refuse_card(what: &str, text: &str) -> Result<(), Status> {
    if has_card_number_under(what, text) {
        let unfit = Unfit::CardNumber;
        return Err(Status::invalid_argument(format!("{what} {unfit}; nothing was changed")));
    }
    Ok(())
}

/// For new answers. A field itself finds only the plainest spellings, because it also reads what is stored already.
pub(super) fn refuse_card_answers(form: &Form, answers: &Answers) -> Result<(), Status> {
    for field in form.fields().filter(|field| !field.takes_card_like && !field.kind.has_choices()) {
        if let Some(answer) = answers.get(&field.name) {
            refuse_card(&field.name, answer)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use tandem_form::form::{Field, FieldKind, Page};

    use super::{Answers, Form, api, drop_cards, refuse_card_answers};

    // Goal: a new answer is refused also if the card's expiry follows its number, unless the field takes such numbers.
    #[test]
    fn an_answer_keeps_no_card() {
        let answers = Answers::from_iter([("remark", "40128888888818811228")]);
        for takes_card_like in [false, true] {
            let field = Field {
                name: "remark".to_owned(),
                kind: FieldKind::Text,
                takes_card_like,
                ..Field::default()
            };
            let page = Page { fields: vec![field], ..Page::default() };
            let form = Form { pages: vec![page], ..Form::default() };
            assert_eq!(refuse_card_answers(&form, &answers).is_ok(), takes_card_like);
        }
    }

    // Goal: a lead loses the cells with a card's number and no others, and their names do not repeat the number.
    #[test]
    fn a_lead_keeps_no_card() {
        const CARD: &str = "5105105105105100";
        let attribute = |(title, value): (&str, &str)| api::LeadAttribute {
            title: title.to_owned(),
            value: value.to_owned(),
        };
        let kept = api::Lead {
            numbers: vec!["+441632960123".to_owned()],
            name: "Ann Doe".to_owned(),
            attributes: vec![attribute(("Plan", "Gold"))],
            ..api::Lead::default()
        };
        let mut lead = api::Lead { reference: CARD.to_owned(), ..kept.clone() };
        lead.attributes.extend([("Payment", CARD), (CARD, "yes")].map(attribute));
        let dropped = drop_cards(&mut lead);
        assert_eq!(dropped, ["its reference", "the attribute \"Payment\"", "an attribute"]);
        assert_eq!(lead, kept);
    }
}
