//! Reads what an agent dials, before it enters the log (ADR 23).
//!
//! Number plans change with each release, so the state machine has none. Whoever proposes a command reads its number here,
//! and the command carries the result. `node` is always the reader of the proposing node's own settings.

use tandem_cluster::{
    calls::{
        conversation::{AgentRequest, Refusal, Target},
        emergency_target::EmergencyTarget,
    },
    command::{AdmitCall, Command, Outcome, Rejection, Reply},
    ids::{PhoneId, TenantId},
    machine::Machine,
    outgoing::{
        Callee, OutgoingCommand,
        emergency::{EmergencyKind, EmergencyOrigin},
    },
};
use tandem_numbers::{
    NumberError, Plan, Reader, Reading,
    emergency::{Place, USUAL, digits_of},
    ranges,
};
use tandem_routing::{
    entity::Agent,
    name::{CallerNumber, Name},
    number_class::{NumberRanges, PremiumRange},
    settings::{Ban, EmergencyRoute, Regions},
    trunk::NumberFormat,
    versions::SAFE_DEFAULTS_SINCE,
};
use tandem_sip::identity::PhoneNumber;

/// A call for help from one phone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Help {
    pub kind: EmergencyKind,
    /// The number that is called.
    pub number: String,
    /// Those that are tried if no trunk takes it.
    pub otherwise: Vec<String>,
    /// The one for a consultation, which has no second attempt.
    pub surest: String,
    pub route: EmergencyRoute,
    /// The likeliest country of the phone.
    pub plan: Option<&'static Plan>,
    /// Empty if neither the place, nor a trunk, nor the tenant has one.
    pub shown_number: String,
}

/// What an agent's text has turned out to be.
#[derive(Debug)]
pub struct Dialled {
    pub target: Target,
    pub help: Option<Help>,
    /// The country by which a national spelling was read.
    pub plan: Option<&'static Plan>,
    /// Why it is no number, which matters if it is no name either.
    pub reading: Result<Reading, NumberError>,
}

fn plan_of(region: Option<&String>) -> Option<&'static Plan> {
    Plan::of_region(region?)
}

fn plans_of_countries(regions: &Regions) -> impl Iterator<Item = &'static Plan> {
    regions.countries.iter().filter_map(|country| Plan::of_number(country))
}

/// The reader of a dial region. The node's own prefixes hold only for its own country.
#[must_use]
pub fn reader_in(node: &Reader, plan: &'static Plan) -> Reader {
    if node.plan == Some(plan) { node.clone() } else { Reader::of(plan) }
}

/// Reads by the tenant's dial region, or else by the site's, or else by the node's country.
#[must_use]
pub fn reader_for(node: &Reader, regions: &Regions) -> Reader {
    if let Some(plan) = plan_of(regions.of_tenant.as_ref()).or(plan_of(regions.of_site.as_ref())) {
        return reader_in(node, plan);
    }
    let countries: Vec<_> = plans_of_countries(regions).collect();
    let is_at_home =
        countries.iter().any(|plan| node.plan.is_some_and(|own| own.code == plan.code));
    Reader { rivals: if is_at_home { Vec::new() } else { countries }, ..node.clone() }
}

/// The countries in which a phone may stand. Without its site's region, it is better to take one number too many.
pub(crate) fn plans_at(node: Option<&'static Plan>, regions: &Regions) -> Vec<&'static Plan> {
    if let Some(plan) = plan_of(regions.of_site.as_ref()) {
        return vec![plan];
    }
    let likely = [node, plan_of(regions.of_tenant.as_ref())].into_iter().flatten();
    likely.chain(plans_of_countries(regions)).collect()
}

/// Where a phone with this route is.
#[must_use]
pub fn place_of(node: &Reader, route: &EmergencyRoute) -> Place {
    Place {
        plans: plans_at(node.plan, &route.regions),
        numbers: route.numbers.clone(),
        services: route.services.clone(),
    }
}

/// What a phone reaches by this text, if that is help.
#[must_use]
pub fn help_for(
    machine: &Machine,
    node: &Reader,
    (phone, tenant): (PhoneId, TenantId),
    dialled: &str,
) -> Option<Help> {
    let (digits, route) = (digits_of(dialled), machine.emergency_route(phone));
    let place = place_of(node, &route);
    let is_named = route.numbers.iter().chain(route.services.values()).any(|own| *own == digits);
    let (kind, mut numbers) = if !is_named && route.test_number.as_ref() == Some(&digits) {
        (EmergencyKind::Test, vec![digits])
    } else {
        let numbers = place.numbers_for(&digits);
        if numbers.is_empty() || !is_named && is_taken(machine, tenant, &digits) {
            return None;
        }
        (EmergencyKind::Emergency, numbers)
    };
    let of_trunks = || {
        route.trunks.iter().find_map(|name| machine.queue().trunk_named(name)?.shown_number.clone())
    };
    let last_resort = || route.last_resort_number.as_ref().map(Name::to_string);
    let shown_number =
        route.shown_number.clone().or_else(of_trunks).or_else(last_resort).unwrap_or_default();
    let number = numbers.remove(0);
    // libphonenumber lists these also where only mobile networks take them.
    let may_be_alias =
        kind == EmergencyKind::Emergency && !is_named && ["112", "911"].contains(&number.as_str());
    Some(Help {
        kind,
        surest: if may_be_alias { place.general().unwrap_or(&number) } else { &number }.to_owned(),
        number,
        otherwise: numbers,
        route,
        plan: place.plans.first().copied(),
        shown_number,
    })
}

/// True when these digits reach somebody in the center. A mere name does not outrank the usual emergency numbers.
fn is_taken(machine: &Machine, tenant: TenantId, digits: &str) -> bool {
    let as_text =
        Target::Dialled { text: CallerNumber::new(digits), number: CallerNumber::default() };
    machine.queue().is_extension(tenant, digits)
        || !USUAL.contains(&digits) && machine.look_up([tenant; 2], &as_text).is_ok()
}

impl Help {
    /// What the list of emergency calls says of the phone. No return call finds it yet.
    pub(crate) fn origin(&self, phone: Name, agent: Option<Name>) -> EmergencyOrigin {
        EmergencyOrigin {
            phone,
            agent,
            site: self.route.site.clone(),
            address: self.route.address.clone(),
            shown_number: self.shown_number.clone(),
            return_to: None,
        }
    }
}

/// Reads a text that an agent has dialled or typed.
#[must_use]
pub fn read(machine: &Machine, node: &Reader, agent: &Agent, text: &str) -> Dialled {
    let phone = machine.seats_of(agent.id).next().unwrap_or(agent.id.into());
    let help = help_for(machine, node, (phone, agent.tenant), text);
    let reader = reader_for(node, &machine.queue().regions(agent.tenant, Some(agent.site)));
    let mut dialled = read_by(&reader, text);
    if let Some(help) = &help {
        let user = machine.user_of_phone(phone).unwrap_or_else(|| agent.name.clone());
        let mut origin = help.origin(user, Some(agent.name.clone()));
        if help.route.takes_return_calls {
            origin.return_to = machine.bindings_at(phone).next().map(|row| row.target.clone());
        }
        dialled.target = Target::Emergency(Box::new(EmergencyTarget {
            tenant: agent.tenant,
            kind: help.kind,
            origin,
            number: help.surest.clone(),
            trunks: help.route.trunks.clone(),
            shown_number: help.route.shown_number.clone(),
        }));
    }
    Dialled { help, ..dialled }
}

/// The same where there is no agent, and so no phone.
#[must_use]
pub fn read_by(reader: &Reader, text: &str) -> Dialled {
    let dialled = |text: &str, number: &str| Target::Dialled {
        text: CallerNumber::new(text),
        number: CallerNumber::new(number),
    };
    let (target, reading) = match reader.read(text) {
        Ok(read) => match read.check_whole() {
            // Nobody outside has such a number, but the center itself may.
            Err(error) if read.number.is_global() => {
                let is_name = text.parse::<Name>().is_ok();
                (dialled(if is_name { text } else { read.number.expose() }, ""), Err(error))
            }
            Ok(()) | Err(_) => (dialled(text, read.number.expose()), Ok(read)),
        },
        Err(error) => (dialled(text, ""), Err(error)),
    };
    Dialled { target, help: None, plan: reader.plan, reading }
}

/// Whom a phone's command calls, by which agent, and for which tenant.
fn target_in<'a, 'm>(
    machine: &'m Machine,
    command: &'a mut Command,
) -> Option<(&'a mut Target, Option<(&'m Agent, TenantId)>)> {
    let agents = machine.queue().agents();
    match command {
        Command::AdmitSecondCall(call) => {
            let agent = agents.get(&call.agent);
            Some((&mut call.target, agent.map(|agent| (agent, machine.tenant_of_work(agent)))))
        }
        Command::LegAsks(asked) => {
            let (AgentRequest::Transfer(target) | AgentRequest::Consult(target)) =
                &mut asked.fact.ask
            else {
                return None;
            };
            let agent = machine.agent_of_leg(asked.leg).and_then(|id| agents.get(&id));
            Some((target, agent.zip(machine.legs().get(&asked.leg).map(|leg| leg.tenant))))
        }
        _ => None,
    }
}

/// False for a command that [`read_command`] would leave alone.
#[must_use]
pub fn has_text(command: &Command) -> bool {
    match command {
        Command::AdmitCall(call) => lacks_country(&call.caller),
        Command::AdmitTrunkCall(admit) => lacks_country(&admit.call.caller),
        _ => matches!(command, Command::AdmitSecondCall(_) | Command::LegAsks(_)),
    }
}

fn lacks_country(caller: &CallerNumber) -> bool {
    caller.expose().starts_with(|sign: char| sign.is_ascii_digit())
}

/// A caller's national number by the called tenant's dial region. That is the last resort: call control has read it
/// already if the trunk, the node or the site has a region.
fn caller_in_tenant(
    machine: &Machine,
    node: &Reader,
    call: &AdmitCall,
    trunk: Option<&Name>,
) -> Option<CallerNumber> {
    if machine.header().machine_version < SAFE_DEFAULTS_SINCE || !lacks_country(&call.caller) {
        return None;
    }
    let state = machine.queue();
    let site = state.site_named(&call.ingress).map(|site| site.id);
    let regions = state.regions(state.numbers().get(&call.called)?.tenant, site);
    let trunk_decides = trunk.and_then(|name| state.trunk_named(name)).is_some_and(|trunk| {
        trunk.dial_region.is_some() || trunk.numbers_in == NumberFormat::PlusE164
    });
    if trunk_decides || node.plan.is_some() || regions.of_site.is_some() {
        return None;
    }
    let reader = Reader::of(plan_of(regions.of_tenant.as_ref())?);
    let number = reader.of_caller(&PhoneNumber::normalise(call.caller.expose().as_bytes())?);
    number.is_global().then(|| CallerNumber::new(number.expose()))
}

fn read_caller(machine: &Machine, node: &Reader, command: &mut Command) {
    let (call, trunk): (&mut AdmitCall, _) = match command {
        Command::AdmitCall(call) => (call, None),
        Command::AdmitTrunkCall(admit) => (&mut admit.call, admit.trunk.as_ref()),
        _ => return,
    };
    if let Some(caller) = caller_in_tenant(machine, node, call, trunk) {
        call.caller = caller;
    }
}

/// The outcome of such a command when a register has its number. The log is not asked.
pub fn barred(command: &Command, list: Name) -> Outcome {
    let refusal = Refusal::Banned(Ban::DoNotCall(list));
    if matches!(command, Command::LegAsks(_)) {
        Ok(Reply::Refused(refusal))
    } else {
        Err(Rejection::Conversation(refusal))
    }
}

/// Reads the text in a command of call control. Returns its outside number, with the tenant whose registers may bar it.
pub fn read_command(
    machine: &Machine,
    node: &Reader,
    command: &mut Command,
) -> Option<(TenantId, CallerNumber)> {
    read_caller(machine, node, command);
    let (target, whose) = target_in(machine, command)?;
    let Target::Dialled { text, .. } = &*target else { return None };
    let Some((agent, tenant)) = whose else {
        // This replica is behind the leg.
        *target = read_by(node, text.expose()).target;
        return None;
    };
    *target = read(machine, node, agent, text.expose()).target;
    match machine.look_up([tenant, agent.tenant], target) {
        Ok(Callee::Outside(number)) => Some((tenant, number)),
        Ok(Callee::Agent(_) | Callee::Queue(_) | Callee::Emergency(_)) | Err(_) => None,
    }
}

/// The command by which a leader brings the ranges of its release into the log, if the log's are older.
#[must_use]
pub fn ranges_due(machine: &Machine) -> Option<Command> {
    let release = ranges::release();
    if machine.number_ranges().release >= release {
        return None;
    }
    let range = |range: ranges::Range| PremiumRange {
        beginning: range.beginning.to_owned(),
        lengths: range.lengths,
    };
    let ranges = NumberRanges {
        release,
        premium: ranges::premium().map(range).collect(),
        apart: ranges::apart().map(str::to_owned).collect(),
        with_zeros: ranges::with_zeros().collect(),
    };
    Some(OutgoingCommand::PutRanges(ranges).into())
}
