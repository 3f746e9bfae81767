//! Tells the log which streams a leg has refused, so that a new owner can repeat them in its offers.

use tandem_cluster::calls::streams::{RefusedStream, RefusedStreams};
use tandem_sip::sdp::{OtherStreams, StreamLine};

use super::{SipLeg, facts::Fact};
use crate::core::Core;

const _: () = assert!(
    tandem_cluster::limits::REFUSED_STREAMS_MAX + 1 >= tandem_sip::limits::SDP_MEDIA_MAX,
    "the log takes every stream that a description can have"
);

impl SipLeg {
    /// Those of the last offer and answer, or else those that the owner before has reported.
    pub(crate) fn refused_streams(&self) -> RefusedStreams {
        let Some(agreed) = &self.sip.agreed else { return self.sip.refused_streams.clone() };
        let OtherStreams { before, after } = agreed.other_streams();
        let [before, after] = [before, after].map(|lines| lines.into_iter().map(refused).collect());
        RefusedStreams { before, after }
    }
}

impl Core {
    pub(super) fn report_other_streams(&mut self, leg: &mut SipLeg) {
        if leg.view.is_none() || !leg.is_established() {
            return;
        }
        let streams = leg.refused_streams();
        if streams != leg.sip.refused_streams {
            leg.sip.refused_streams = streams;
            self.tell(leg, Fact::Streams);
        }
    }
}

fn refused(StreamLine { media, proto, formats, .. }: StreamLine) -> RefusedStream {
    let format = formats.split(' ').next().unwrap_or_default().to_owned();
    RefusedStream { media, protocol: proto, format }
}

/// The lines that an offer has for these streams.
pub(super) fn lines_of(streams: &RefusedStreams) -> OtherStreams {
    let line = |RefusedStream { media, protocol, format }| StreamLine {
        media,
        port: 0,
        proto: protocol,
        formats: format,
    };
    let [before, after] =
        [&streams.before, &streams.after].map(|all| all.iter().cloned().map(line).collect());
    OtherStreams { before, after }
}
