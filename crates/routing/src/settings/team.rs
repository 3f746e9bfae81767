//! The settings of a team. Each agent names their own team.

use super::{
    Kind, Setting,
    Shape::{Name, Text},
};
use crate::limits::DISPLAY_NAME_LEN_MAX;

settings! { TEAM:
    /// The team's name.
    NAME = Setting::new("name", Name(None)).required().in_row();
    /// A name for people to read. It may have spaces and accents.
    DISPLAY_NAME = Setting::new("display_name", Text(DISPLAY_NAME_LEN_MAX)).option("display-name");
    /// A note about the team.
    DESCRIPTION = Setting::new("description", Text(1_000)).option("description");
    /// The team that this one is part of. Whoever may see that team sees this one too.
    PARENT = Setting::new("parent", Name(Some(Kind::Team))).option("parent");
}
