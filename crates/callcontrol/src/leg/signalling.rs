//! How the peer of a leg is rung, answers, and hangs up: by SIP, or as a browser through the API.
//!
//! A leg keeps its kind of signalling for life. Its media, its facts, its keys and its flow are the same for both kinds.
//! Each step that differs asks [`Leg::line`] first, and leaves a browser's leg to `line/`. Behind that question,
//! [`Leg::sip`] cannot fail.

use tandem_sip::dialog::Dialog;

use super::{Leg, SipSide, line::LineSide};

const IS_NO_SIP: &str = "a browser's leg is never given to a step of SIP";

#[derive(Debug)]
pub(crate) enum Signalling {
    Sip(Box<SipSide>),
    Line(Box<LineSide>),
}

impl From<SipSide> for Signalling {
    fn from(sip: SipSide) -> Self {
        Self::Sip(Box::new(sip))
    }
}

impl From<LineSide> for Signalling {
    fn from(line: LineSide) -> Self {
        Self::Line(Box::new(line))
    }
}

impl Signalling {
    /// The same as [`Leg::sip_mut`], for a step that borrows other parts of the leg too.
    pub(crate) fn sip_mut(&mut self) -> &mut SipSide {
        self.as_sip_mut().expect(IS_NO_SIP)
    }

    pub(crate) fn as_sip_mut(&mut self) -> Option<&mut SipSide> {
        match self {
            Self::Sip(sip) => Some(sip),
            Self::Line(_) => None,
        }
    }

    pub(crate) fn line_mut(&mut self) -> Option<&mut LineSide> {
        match self {
            Self::Sip(_) => None,
            Self::Line(line) => Some(line),
        }
    }
}

impl Leg {
    /// Present when the peer is a browser.
    pub(crate) fn line(&self) -> Option<&LineSide> {
        match &self.signalling {
            Signalling::Sip(_) => None,
            Signalling::Line(line) => Some(line),
        }
    }

    pub(crate) fn is_in_browser(&self) -> bool {
        self.line().is_some()
    }

    /// For a step that both kinds of legs take.
    pub(crate) fn as_sip(&self) -> Option<&SipSide> {
        match &self.signalling {
            Signalling::Sip(sip) => Some(sip),
            Signalling::Line(_) => None,
        }
    }

    pub(crate) fn dialog(&self) -> Option<&Dialog> {
        self.as_sip()?.dialog.as_ref()
    }

    /// For a step that only SIP has.
    pub(crate) fn sip(&self) -> &SipSide {
        self.as_sip().expect(IS_NO_SIP)
    }

    pub(crate) fn sip_mut(&mut self) -> &mut SipSide {
        self.signalling.sip_mut()
    }
}
