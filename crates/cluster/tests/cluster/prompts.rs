//! Prompts in the replicated state: uploads, names, limits, expiry and damage.

use crate::common::{GROUP, Sim, TENANT, name};
use tandem_cluster::{
    command::{Command, Outcome, Reply},
    ids::TenantId,
    limits::{PROMPT_BYTES_MAX, PROMPT_PART_BYTES, PROMPT_UPLOAD_IDLE_MS, PROMPTS_BYTES_MAX},
    machine::Machine,
    prompt::{DamagedSound, Languages, Part, Prompt, PromptCommand, PromptRejection, sound_id},
};
use tandem_flow::{
    first_set,
    play::{Audio, SoundId},
    speech::Language,
};
use tandem_routing::{
    command::Command as QueueCommand,
    settings::{Change, Edit, IfMissing, Kind, SettingsSpec, Value},
    table::{TableTag, table_byte},
};

fn audio(seed: u8, bytes: usize) -> Audio {
    Audio((0..=250).cycle().map(|byte: u8| byte ^ seed).take(bytes).collect())
}

fn language(tag: &str) -> Language {
    tag.parse().unwrap()
}

fn send(sim: &mut Sim, command: PromptCommand) -> Outcome {
    let command = Command::Prompt(command);
    command.check_size().unwrap();
    sim.propose(1, command)
}

/// An empty `tag` stands for any language.
fn naming(tenant: TenantId, prompt: &str, tag: &str, audio: &Audio) -> PromptCommand {
    let (name, language, sound) = (name(prompt), tag.parse().ok(), sound_id(&audio.0));
    PromptCommand::Put(Prompt { tenant, name, language, sound })
}

fn put(sim: &mut Sim, tenant: TenantId, prompt: &str, tag: &str, audio: &Audio) -> SoundId {
    for command in PromptCommand::uploads(audio).chain([naming(tenant, prompt, tag, audio)]) {
        assert_eq!(send(sim, command), Ok(Reply::Done));
    }
    sound_id(&audio.0)
}

fn remove(sim: &mut Sim, prompt: &str, languages: Languages) -> Outcome {
    send(sim, PromptCommand::Remove { tenant: TENANT, name: name(prompt), languages })
}

/// The parts that are on disk after so long.
fn parts_after(sim: &mut Sim, ms: u64) -> usize {
    sim.time += ms;
    sim.propose(1, Command::ExpireDue).unwrap();
    assert!(sim.machine.indexes_are_true());
    assert_eq!(sim.reloaded(), sim.machine);
    sim.disk.keys().filter(|key| table_byte(key) == Some(TableTag::SoundPart as u8)).count()
}

// Goal: equal content is stored once, comes back whole after a restart, and goes with its last name.
#[test]
fn content_stays_as_long_as_it_has_a_name() {
    let (mut sim, long) = (Sim::center(), audio(0, 2 * PROMPT_PART_BYTES + 1));
    let id = put(&mut sim, TENANT, "a", "en", &long);
    put(&mut sim, TENANT, "a", "en", &long);
    put(&mut sim, TENANT, "b", "", &long);
    put(&mut sim, TENANT, "b", "de", &long);
    assert_eq!(parts_after(&mut sim, 2 * PROMPT_UPLOAD_IDLE_MS), 3);
    assert_eq!(sim.reloaded().stored_audio(id), Ok(Some(long)));

    remove(&mut sim, "b", Languages::Only(None)).unwrap();
    assert_eq!(sim.machine.prompt_languages(TENANT, "b"), [Some(language("de"))]);
    remove(&mut sim, "b", Languages::All).unwrap();
    let missing = PromptRejection::PromptMustExist(name("b"));
    assert_eq!(remove(&mut sim, "b", Languages::All), Err(missing.into()));
    assert_eq!(parts_after(&mut sim, 1), 3);
    put(&mut sim, TENANT, "a", "en", &audio(1, 8));
    assert_eq!(parts_after(&mut sim, 1), 1);
    assert_eq!(sim.machine.stored_audio(id), Ok(None));
}

// Goal: each step of the search for a language comes before the next, and tenants do not hear each other's prompts.
#[test]
fn a_name_is_found_in_the_nearest_language() {
    let mut sim = Sim::center();
    let heard = |sim: &Sim, tag| sim.machine.sound(TENANT, &language(tag), "closed");
    let included = |tag| first_set::sound(&language(tag), "closed").unwrap();
    assert_eq!(heard(&sim, "pt-br"), Some(included("en")));
    assert_eq!(sim.machine.stored_length_ms(TENANT, &language("en"), "closed"), None);
    for (seed, tag) in (1..).zip(["fr", "en", "", "pt", "pt-br"]) {
        let id = put(&mut sim, TENANT, "closed", tag, &audio(seed, 800 / usize::from(seed)));
        assert_eq!(heard(&sim, "pt-br"), Some(id), "{tag}");
        assert_eq!(heard(&sim, "de-at") == Some(included("de")), seed < 3, "{tag}");
    }
    assert_eq!(sim.machine.stored_length_ms(TENANT, &language("en"), "closed"), Some(100));
    assert_eq!(sim.machine.sound(TenantId(77), &language("pt"), "closed"), Some(included("en")));
    assert!(sim.machine.has_prompt(TENANT, "goodbye"));
    let german = first_set::sound(&language("de"), "for-german-press-2").unwrap();
    assert_eq!(sim.machine.sound(TENANT, &language("es"), "for-german-press-2"), Some(german));
    assert!(!sim.machine.has_prompt(TENANT, "close") && !sim.machine.has_prompt(TENANT, "no name"));
}

// Goal: audio with a gap or a wrong byte gets no name, and an abandoned upload leaves nothing.
#[test]
fn only_whole_and_true_uploads_count() {
    let (mut sim, long) = (Sim::center(), audio(0, 2 * PROMPT_PART_BYTES));
    let parts: Vec<_> = PromptCommand::uploads(&long).collect();
    let not_whole = Err(PromptRejection::UploadMustBeWhole.into());
    assert_eq!(send(&mut sim, parts[1].clone()), not_whole);
    send(&mut sim, parts[0].clone()).unwrap();
    let mut wrong = parts[1].clone();
    let PromptCommand::Upload { part, .. } = &mut wrong else { panic!() };
    part.audio.0[9] ^= 1;
    assert_eq!(send(&mut sim, wrong), Err(PromptRejection::ContentMustMatch.into()));
    assert_eq!(send(&mut sim, naming(TENANT, "a", "", &long)), not_whole);
    assert_eq!(sim.machine.stored_audio(sound_id(&long.0)), Ok(None));

    assert_eq!(parts_after(&mut sim, PROMPT_UPLOAD_IDLE_MS / 2), 1);
    send(&mut sim, parts[0].clone()).unwrap();
    assert_eq!(parts_after(&mut sim, PROMPT_UPLOAD_IDLE_MS * 3 / 4), 1, "a repeat keeps it");
    assert_eq!(parts_after(&mut sim, PROMPT_UPLOAD_IDLE_MS), 0);
    put(&mut sim, TENANT, "a", "", &long);
}

// Goal: too long a prompt and a full store are refused at the first part, and expired uploads give their room back.
#[test]
fn limits_refuse_at_the_first_part() {
    let mut sim = Sim::center();
    let begin = |sim: &mut Sim, seed: u8, bytes: usize| {
        let (sound, audio) = (SoundId([seed; 16]), audio(seed, PROMPT_PART_BYTES));
        let part = Part { sound, number: 0, audio };
        send(sim, PromptCommand::Upload { bytes: u32::try_from(bytes).unwrap(), part })
    };
    for bytes in [0, PROMPT_BYTES_MAX + 1] {
        let refusal = PromptRejection::LengthMustFit { bytes: bytes as u64 };
        assert_eq!(begin(&mut sim, 0, bytes), Err(refusal.into()));
    }
    let bytes = PROMPT_BYTES_MAX as u64;
    for seed in 0..u8::try_from(PROMPTS_BYTES_MAX / bytes).unwrap() {
        begin(&mut sim, seed, PROMPT_BYTES_MAX).unwrap();
    }
    let full = PromptRejection::StoreMustHaveRoom { bytes, free: PROMPTS_BYTES_MAX % bytes };
    assert_eq!(begin(&mut sim, 255, PROMPT_BYTES_MAX), Err(full.into()));
    assert_eq!(parts_after(&mut sim, PROMPT_UPLOAD_IDLE_MS), 0);
    begin(&mut sim, 255, PROMPT_BYTES_MAX).unwrap();
}

// Goal: a tenant's prompts together are no longer than its quota. One that replaces another counts in its place.
#[test]
fn prompts_have_a_quota() {
    let mut sim = Sim::center();
    let changes = vec![Change { key: "prompts_s".into(), edit: Edit::Set(Value::Whole(3)) }];
    let (kind, if_missing) = (Kind::Tenant, IfMissing::Create);
    let spec = Box::new(SettingsSpec { kind, name: name("default"), changes, if_missing });
    sim.queue(QueueCommand::ChangeSettings { tenant: TENANT, spec }).unwrap();
    put(&mut sim, TENANT, "one", "", &audio(1, 16_000));
    let longer = audio(2, 24_000);
    put(&mut sim, TENANT, "one", "", &longer);
    let refusal = send(&mut sim, naming(TENANT, "two", "", &longer)).unwrap_err();
    assert!(refusal.to_string().contains("--prompt-seconds N"), "{refusal}");
}

// Goal: a removed tenant's prompts go with it, but not content that another tenant names too.
#[test]
fn prompts_go_with_their_tenant() {
    let mut sim = Sim::center();
    sim.queue(QueueCommand::PutTenant { name: name("acme"), quotas: <_>::default() }).unwrap();
    let acme = sim.machine.queue().tenant_named(&name("acme")).unwrap();
    let shared = audio(0, 80);
    put(&mut sim, acme, "own", "", &audio(1, 80));
    put(&mut sim, acme, "shared", "", &shared);
    put(&mut sim, TENANT, "shared", "", &shared);
    sim.queue(QueueCommand::RemoveTenant { name: name("acme") }).unwrap();
    assert_eq!(parts_after(&mut sim, 1), 1);
    assert_eq!(sim.machine.prompts_of(acme).count(), 0);
    let gone = Err(PromptRejection::TenantMustExist.into());
    assert_eq!(send(&mut sim, naming(acme, "late", "", &shared)), gone);
}

// Goal: a changed sample is never handed out, and it changes the digest that nodes compare.
#[test]
fn a_damaged_copy_is_noticed() {
    let mut sim = Sim::center();
    let id = put(&mut sim, TENANT, "a", "", &audio(0, 800));
    let rows = sim.disk.clone().into_iter().map(|(key, mut value)| {
        if table_byte(&key) == Some(TableTag::SoundPart as u8) {
            value[400] ^= 1;
        }
        Ok::<_, ()>((key, value))
    });
    let damaged = Machine::load(GROUP, rows).unwrap();
    assert_eq!(damaged.stored_audio(id), Err(DamagedSound(id)));
    assert_ne!(damaged.digest(), sim.machine.digest());
}
