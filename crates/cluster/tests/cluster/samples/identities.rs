//! Samples of what machine version 21 has brought for people and their programs.

use serde::{Serialize, de::DeserializeOwned};
use tandem_cluster::{
    access::{
        AccessCommand, AccessRejection, FormerTenant, Hire, NewSecret, SealedHeader, SecondFactor,
        TokenDigest, WebhookHeader, WebhookSpec, WrongCodes,
    },
    command::Command,
    feed::What,
    history::{HistoryCommand, outcome::Outcome},
    ids::{AgentId, ContactId, Ordinal},
    seal::Sealed,
};
use tandem_routing::time::ClusterTime;

use super::{Samples, hex};
use crate::common::{GROUP, TENANT, name};

fn check<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(label: &str, value: &T) {
    let now = postcard::to_stdvec(value).unwrap();
    let kept = Samples::read("identities-since-21.hex").expect(label, &now);
    assert_eq!(postcard::from_bytes::<T>(&kept).as_ref(), Ok(value), "{label} is read differently");
    assert_eq!(hex(&kept), hex(&now), "{label} is written differently");
}

// Goal: these commands, rows and events are read and written as they always were.
#[test]
fn identities_keep_their_encoding() {
    let (tenant, contact) = (TENANT, ContactId { group: GROUP, ordinal: Ordinal(77) });
    let (user, secret) =
        ((tenant, "ada".to_owned()), Sealed { key: 0, nonce: [1; 24], bytes: vec![2] });
    let header = SealedHeader { name: "authorization".into(), value: secret.clone() };
    let spec = WebhookSpec {
        tenant,
        name: name("crm"),
        url: "https://crm.example.net".into(),
        kinds: [].into(),
        terms: [].into(),
        secret: NewSecret::IfNew(secret.clone()),
        from: None,
    };
    let (factor, keep) = (SecondFactor { secret, used_step: 3 }, Some(TokenDigest([4; 32])));
    let (agent, code) = (Some(name("amy")), Some(name("sold")));
    let outcome = Outcome { contact, tenant, code: code.clone(), note: "by post".into() };
    let commands: [Command; 5] = [
        AccessCommand::CountWrongCode(user.clone()).into(),
        AccessCommand::ReplaceSecondFactor { user: user.clone(), factor, keep }.into(),
        AccessCommand::PutWebhookWithHeader(spec, Some(header.clone())).into(),
        HistoryCommand::GiveOutcome { outcome, ended: Some(ClusterTime(5)), agent: agent.clone() }
            .into(),
        HistoryCommand::TellErased { contacts: vec![(tenant, contact)] }.into(),
    ];
    assert!(commands.iter().all(|command| command.since() == tandem_routing::versions::FLOOR));
    check("commands", &(commands, AccessRejection::UserMustNotBeLocked));
    check(
        "events",
        &[What::OutcomeGiven { contact, agent, code }, What::ContactErased { contact }],
    );
    let rows = (
        Hire { agent: AgentId(6), tenant, at: ClusterTime(7) },
        FormerTenant { id: tenant, name: name("acme") },
        WrongCodes { user, count: 8 },
        WebhookHeader { tenant, webhook: name("crm"), header },
    );
    check("rows", &rows);
}
