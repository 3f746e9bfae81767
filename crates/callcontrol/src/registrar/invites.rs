//! INVITEs from phones, which prove themselves as they do for REGISTER. Only an address that the phone has registered from
//! is challenged, so a stranger learns nothing about users. An emergency call is challenged from anywhere, whoever
//! it names.

use tandem_routing::name::Name;
use tandem_sip::{
    message::Request,
    text::SipText,
    transaction::{Flow, ServerTx},
};

use super::{Open, OpenStage, Registrar, user_in};
use crate::{
    core::Core,
    io::{Now, PhoneAccount},
    leg::home::StrayRequest,
    limits::REGISTERS_OPEN_MAX,
};

/// An INVITE from a phone that has proved who it is.
pub(crate) struct PhoneInvite {
    pub(crate) server_tx: ServerTx,
    pub(crate) request: Request,
    pub(crate) source: Flow,
    pub(crate) to_tag: SipText,
    pub(crate) user: Name,
    pub(crate) account: Box<PhoneAccount>,
}

/// Whose an INVITE has turned out to be.
pub(crate) enum Inviter {
    Phone(PhoneInvite),
    /// A carrier calls one of the center's numbers, which is an emergency number somewhere.
    Trunk(StrayRequest),
}

impl Registrar {
    /// False for a trunk's INVITE. Phones may be in a trunk's network, or behind its proxy.
    pub(crate) fn may_be_a_phones(&self, core: &Core, request: &Request, source: &Flow) -> bool {
        let from = source.remote.ip();
        if crate::test_calls::number_of(&core.settings.cluster_key, request).is_some() {
            return false;
        }
        user_in(&request.from).is_some_and(|user| {
            self.watch.has(&user, from)
                || core.may_be_emergency(request)
                || core.incoming_trunk(from, request).is_none()
        })
    }

    pub(crate) fn invite(
        &mut self,
        core: &mut Core,
        now: Now,
        server_tx: ServerTx,
        request: Request,
        source: &Flow,
        to_tag: &SipText,
    ) {
        match user_in(&request.from) {
            Some(user)
                if self.open.len() < REGISTERS_OPEN_MAX || core.may_be_emergency(&request) =>
            {
                let stage = OpenStage::Inviting(to_tag.clone());
                self.look_up(core, Open { server_tx, request, source: *source, user, stage });
            }
            _ => core.refuse_busy(now, server_tx, "too many phones wait for this node"),
        }
    }

    /// The phone that an INVITE names was looked up. Answers unless the INVITE is authentic.
    pub(super) fn inviter_found(
        &mut self,
        core: &mut Core,
        now: Now,
        open: Open,
        to_tag: SipText,
        account: Option<Box<PhoneAccount>>,
    ) -> Option<Inviter> {
        let is_registered =
            account.as_ref().is_some_and(|it| it.is_registered_from(open.source.remote.ip()));
        let is_emergency = account.as_ref().is_some_and(|account| account.help.is_some());
        if account.is_none()
            && core.is_for_short_number(&open.request)
            && core.incoming_trunk(open.source.remote.ip(), &open.request).is_some()
        {
            let Open { server_tx, request, source, .. } = open;
            return Some(Inviter::Trunk(StrayRequest { server_tx, request, source, to_tag }));
        }
        if !is_registered && !is_emergency && !core.may_be_emergency(&open.request) {
            core.refuse_stranger(now, open.server_tx);
            return None;
        }
        self.authentic(core, now, &open, account.as_deref())?;
        // Digits that are an emergency number at another site only open no door to other calls.
        let Some(account) = (is_registered || is_emergency).then_some(account).flatten() else {
            core.refuse_stranger(now, open.server_tx);
            return None;
        };
        let Open { server_tx, request, source, user, .. } = open;
        Some(Inviter::Phone(PhoneInvite { server_tx, request, source, to_tag, user, account }))
    }
}
