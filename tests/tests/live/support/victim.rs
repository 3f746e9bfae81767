//! What dies in the tests that play the same calls through each kind of kill.

use super::Center;

/// The site where things die.
pub(crate) const SITE: usize = 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Victim {
    Node,
    Leader,
    Relay,
    /// Node and relay at once.
    Host,
}

impl Victim {
    pub(crate) const ALL: [Self; 4] = [Self::Node, Self::Leader, Self::Relay, Self::Host];

    pub(crate) fn takes_relay(self) -> bool {
        matches!(self, Self::Relay | Self::Host)
    }

    pub(crate) fn takes_node(self) -> bool {
        self != Self::Relay
    }

    /// The site that must lead before the kill.
    pub(crate) fn leader(self) -> usize {
        if self == Self::Leader { SITE } else { 0 }
    }

    pub(crate) fn dies(self, center: &mut Center) {
        let cluster = &mut center.lab.cluster;
        match self {
            Self::Node | Self::Leader => cluster.kill_node(SITE),
            Self::Relay => cluster.kill_relay(SITE),
            Self::Host => cluster.kill_site(SITE),
        }
        .unwrap();
    }

    pub(crate) async fn returns(self, center: &mut Center) {
        if self.takes_node() {
            center.lab.bring_back(SITE).await;
        }
    }
}
