//! What a leg can be waiting for.

/// The timers of a leg.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TimerKind {
    /// Send the 2xx again.
    Ok,
    /// The phone has rung long enough.
    Ring,
    /// The phone should have responded by now.
    Unheard,
    /// Tell the log again.
    Fact,
    /// Ask the relay again.
    Media,
    /// Try the takeover or re-INVITE again.
    Reinvite,
    /// Refresh the session, or end it.
    Session,
    /// A call to an outside number has lasted as long as it may.
    TooLong,
    /// Ask a silent peer.
    PeerProbe,
    /// The peer should have answered a probe or its new owner.
    Unanswered,
    /// The callback confirmation tone is over.
    EndTone,
    /// Check whether an unconfirmed caller still sends audio.
    Heard,
    /// Log refused audio.
    Refused,
    /// Give up on an agent's request.
    Ask,
    /// The next key of a command should have come.
    Keys,
    /// The tone of a result is over.
    Tone,
    /// Send a waiting caller's provisional response again.
    Progress,
    /// The last of a prompt has been heard.
    Tail,
    /// The peer should have answered the offer of a new socket.
    NewSocket,
    /// The next digit of a caller's number should have come.
    Digit,
    /// Send a BYE or CANCEL again if the lease is back.
    EndAgain,
    /// The relay should have given up the rest of a voicemail.
    LastPart,
    /// A browser should be heard again.
    Browser,
}

impl TimerKind {
    pub(crate) const ALL: [Self; 23] = [
        Self::Ok,
        Self::Ring,
        Self::Unheard,
        Self::Fact,
        Self::Media,
        Self::Reinvite,
        Self::Session,
        Self::PeerProbe,
        Self::Unanswered,
        Self::TooLong,
        Self::EndTone,
        Self::Heard,
        Self::Refused,
        Self::Ask,
        Self::Keys,
        Self::Tone,
        Self::Progress,
        Self::Tail,
        Self::NewSocket,
        Self::Digit,
        Self::EndAgain,
        Self::LastPart,
        Self::Browser,
    ];
}
