//! The keys of the history rows that were written lately, for a node that keeps an index over its history.

use parking_lot::Mutex;

use crate::limits::HISTORY_KEYS_NOTED;

/// It is `None` until somebody asks for the first time, and when they have not asked for too long.
#[derive(Debug, Default)]
pub(crate) struct WrittenKeys(Mutex<Option<Vec<Vec<u8>>>>);

impl WrittenKeys {
    pub(crate) fn note(&self, key: &[u8]) {
        let mut noted = self.0.lock();
        let Some(keys) = noted.as_mut() else { return };
        if keys.len() < HISTORY_KEYS_NOTED {
            keys.push(key.to_vec());
        } else {
            *noted = None;
        }
    }

    pub(crate) fn take(&self) -> Option<Vec<Vec<u8>>> {
        self.0.lock().replace(Vec::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a reader gets all keys since it last asked, or learns that some are missing; it never gets a part.
    #[test]
    fn keys_are_whole_or_missing() {
        let written = WrittenKeys::default();
        written.note(b"early");
        assert_eq!(written.take(), None);
        for (count, expected) in [
            (HISTORY_KEYS_NOTED, Some(HISTORY_KEYS_NOTED)),
            (HISTORY_KEYS_NOTED + 2, None),
            (0, Some(0)),
        ] {
            (0..count).for_each(|_| written.note(b"key"));
            assert_eq!(written.take().map(|keys| keys.len()), expected);
        }
    }
}
