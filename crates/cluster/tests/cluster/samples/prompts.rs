//! Samples of the commands, rows and refusals for prompts.

use tandem_cluster::{
    command::{Batch, Command, encode_outcome},
    prompt::{
        Languages, Part, Prompt, PromptCommand, PromptRejection, RunningHash, Sound, SoundState,
        sound_id,
    },
};
use tandem_flow::play::Audio;
use tandem_routing::time::ClusterTime;

use super::{Samples, batch, hex, trunks::keeps};
use crate::common::{TENANT, name};

// Goal: the commands, rows and refusals for prompts keep their encoding.
#[test]
fn prompts_keep_their_encoding() {
    let mut samples = Samples::read("prompt-1.hex");
    let (id, until, hello) = (sound_id(&[1, 2, 3]), ClusterTime(123_456), || name("hello"));
    let part = Part { sound: id, number: 0, audio: Audio(vec![1, 2, 3]) };
    let prompt =
        Prompt { tenant: TENANT, name: hello(), language: "pt-br".parse().ok(), sound: id };
    keeps(&mut samples, "row.part", part.clone());
    keeps(&mut samples, "row.prompt", prompt.clone());
    for (label, state) in [
        ("row.arriving", SoundState::Arriving { parts: 2, hash: RunningHash::START, until }),
        ("row.unnamed", SoundState::Unnamed { until }),
        ("row.named", SoundState::Named { prompts: 2 }),
    ] {
        keeps(&mut samples, label, Sound { id, bytes: 3, state });
    }
    let remove = |languages| PromptCommand::Remove { tenant: TENANT, name: hello(), languages };
    for (label, command) in [
        ("upload", PromptCommand::Upload { bytes: 3, part }),
        ("put", PromptCommand::Put(prompt)),
        ("remove_all", remove(Languages::All)),
        ("remove_one", remove(Languages::Only(None))),
    ] {
        let batch = batch(Command::Prompt(command));
        let kept = samples.expect(label, &batch.encode().unwrap());
        assert_eq!(hex(&kept), hex(&batch.encode().unwrap()), "{label} is written differently");
        assert_eq!(Batch::decode(&kept), Ok(batch), "{label} is read differently");
    }
    let refusals = [
        PromptRejection::TenantMustExist,
        PromptRejection::PromptMustExist(hello()),
        PromptRejection::PromptMustBeUnused { name: hello(), user: "flow main".into() },
        PromptRejection::LengthMustFit { bytes: 0 },
        PromptRejection::StoreMustHaveRoom { bytes: 3, free: 2 },
        PromptRejection::UploadMustBeWhole,
        PromptRejection::ContentMustMatch,
    ];
    for (at, refusal) in refusals.into_iter().enumerate() {
        let (label, now) = (format!("refusal.{at}"), encode_outcome(&Err(refusal.into())));
        assert_eq!(hex(&samples.expect(&label, &now)), hex(&now), "{label} is written differently");
    }
}
