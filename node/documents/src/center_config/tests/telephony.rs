//! Trunks, phones and agents' numbers in documents.

use super::{CENTER, TENANT, apply, apply_for, center, plan, problems, sources};
use crate::center_config::{NoPlan, Prune, export};

const TRUNK: &str = "[[trunk]]\nname = 'carrier'\nhosts = ['sip.example.net']\nuser = 'u'\n";
const PHONE: &str = "[[phone]]\nname = 'desk'\nsite = 'lon'\n";

fn agent(name: &str, number: &str) -> String {
    format!("[[agent]]\nname = '{name}'\nsite = 'lon'\nnumber = '{number}'\n")
}

// Goal: what is wrong with a trunk, a phone or a number is told at its place, with its cause.
#[test]
fn faults_have_their_places() {
    let state = center();
    for (text, expected) in [
        (
            "[[trunk]]\nname = 'a'\n".to_owned(),
            "a.toml:1:1: trunk a: the carrier's address is missing",
        ),
        ("[[trunk]]\nname = 'a'\nhosts = ['sip:b']\n".to_owned(), "a.toml:3:10: "),
        (format!("{TRUNK}sites = ['rome']\n"), "a.toml:5:10: there is no site rome"),
        (format!("{TRUNK}password = 'x'\n"), "tandem trunk password"),
        ("[[phone]]\nname = 'desk'\n".to_owned(), "a.toml:1:1: site is missing"),
        (
            PHONE.replace("desk", "amy"),
            "a.toml:1:1: phone amy: an agent or a phone already registers as amy",
        ),
        (
            agent("cy", "1") + &agent("di", "1"),
            "a.toml:8:10: agent di: agent cy already has the number 1",
        ),
    ] {
        let found = problems(&state, &[&text], Prune::No);
        assert!(matches!(&found[..], [one] if one.contains(expected)), "{text}: {found:?}");
    }
}

// Goal: one apply lets two agents swap numbers.
#[test]
fn agents_swap_numbers() {
    let mut state = center();
    for (amy, bob) in [("1", "2"), ("2", "1")] {
        apply(&mut state, &[&agent("amy", amy), &agent("bob", bob)], Prune::No);
        assert_eq!(state.agent_numbered(TENANT, amy).unwrap().name.as_str(), "amy");
        assert_eq!(state.agent_numbered(TENANT, bob).unwrap().name.as_str(), "bob");
    }
}

// Goal: another tenant neither sees, changes nor prunes trunks and the default tenant's phones. The plan warns of a
// missing password, and of a trunk that pruning removes.
#[test]
fn trunks_are_the_clusters_and_phones_a_tenants() {
    let mut state = center();
    let made = apply(&mut state, &[TRUNK, PHONE, "[[tenant]]\nname = 'acme'\n"], Prune::No);
    let told = format!("{:?}", made.warnings);
    assert!(
        told.contains("trunk password carrier") && told.contains("phone password desk"),
        "{told}"
    );
    let (acme, before) =
        (state.tenant_named(&"acme".parse().unwrap()).unwrap(), export(&state, TENANT));
    apply_for(&mut state, acme, &[&PHONE.replace("desk", "theirs")], Prune::Yes);
    assert_eq!(export(&state, TENANT), before);
    let theirs = export(&state, acme);
    assert!(theirs.contains("theirs") && !theirs.contains("desk") && !theirs.contains("carrier"));
    let refused = plan(&state, acme, &sources(&[TRUNK]), Prune::No).unwrap_err();
    assert!(
        matches!(&refused, NoPlan::Documents(all) if all[0].message.contains("cannot be changed by a tenant"))
    );

    let pruned = apply(&mut state, &[CENTER], Prune::Yes);
    assert_eq!(pruned.summary, "1 trunk, 1 phone removed");
    assert!(format!("{:?}", pruned.warnings).contains("trunk carrier is removed"));
    assert_eq!(export(&state, acme), theirs);
}
