// Written by prompts/make.py.

use super::Included;

pub(super) static ALL: &[Included] = &[];
