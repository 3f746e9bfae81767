//! Who has created each token.
//!
//! Whoever creates a token has seen it and may have kept a copy, so their removal revokes it. An administrator may keep it
//! for its program's sake, and is then reminded to replace it.

use serde::{Deserialize, Serialize};
use tandem_routing::table::Row;

use super::{Author, Proof, Token, TokenDigest, UserKey};
use crate::{ids::TenantId, machine::Machine, rows::rows};

/// A session has no such row, and neither has a token from before machine version 30.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenCreator {
    pub token: TokenDigest,
    /// The token's tenant.
    pub tenant: TenantId,
    pub author: Author,
    /// True when a later user has been given the author's name.
    pub has_namesake: bool,
}

rows! {
    TokenCreator by TokenDigest: |row| (row.tenant, row.token), |digest| digest.0;
}

impl Machine {
    #[must_use]
    pub fn creator_of(&self, token: &Token) -> Option<&TokenCreator> {
        self.token_creators.get(&token.digest)
    }

    /// True when the creator was a user, and has been removed since.
    #[must_use]
    pub fn has_left(&self, creator: &TokenCreator) -> bool {
        let Author { tenant, proof, name } = &creator.author;
        *proof == Proof::Password
            && (creator.has_namesake || !self.users.contains(&(*tenant, name.clone())))
    }

    /// The tokens that the present user of this name has created.
    pub fn tokens_created_by<'a>(&'a self, user: &'a Author) -> impl Iterator<Item = &'a Token> {
        let rows = self.token_creators.iter();
        rows.filter(move |row| row.author == *user && !row.has_namesake)
            .filter_map(|row| self.tokens.get(&row.token))
    }

    /// The tokens that the removal of this name would revoke. They are the user's, or without such a user, those of
    /// whoever has signed on under this name or subject.
    pub fn tokens_left_by<'a>(&'a self, key: &'a UserKey) -> impl Iterator<Item = &'a Token> {
        let (tenant, name) = key;
        let proof = if self.users.contains(key) { Proof::Password } else { Proof::SignOn };
        let rows = self.token_creators.iter();
        rows.filter(move |row| row.author.tenant == *tenant && row.author.proof == proof)
            .filter(move |row| !row.has_namesake && row.author.is_called(name))
            .filter_map(|row| self.tokens.get(&row.token))
    }

    /// Call it before the user's row goes. No token has a creator before machine version 30, so none is revoked then.
    pub(super) fn revoke_tokens_of_leaver(&mut self, key: &UserKey) {
        let going: Vec<TokenDigest> = self.tokens_left_by(key).map(Row::key).collect();
        for digest in going {
            self.remove_token(digest);
        }
    }

    /// The tokens whose creator has left, also those that have expired.
    pub fn tokens_of_leavers(&self) -> impl Iterator<Item = &Token> {
        let rows = self.token_creators.iter().filter(|row| self.has_left(row));
        rows.filter_map(|row| self.tokens.get(&row.token))
    }

    /// Whoever has a copy of a token can create others with it, so those count as its creator's too.
    pub(crate) fn note_token_creator(&mut self, token: &Token, author: &Author) {
        if token.is_session() || !self.has_safe_access() {
            return;
        }
        let inherited = self.tokens_of(author).find_map(|used| self.creator_of(used));
        let row = TokenCreator {
            token: token.digest,
            tenant: token.holder.tenant,
            author: inherited.map_or(author, |row| &row.author).clone(),
            has_namesake: inherited.is_some_and(|row| row.has_namesake),
        };
        self.token_creators.insert(row);
    }

    /// A new user has not created the tokens of an earlier one with their name.
    pub(super) fn note_namesake(&mut self, user: &Author) {
        let earlier: Vec<TokenDigest> = self.tokens_created_by(user).map(Row::key).collect();
        for token in earlier {
            self.token_creators.update(&token, |row| row.has_namesake = true);
        }
    }
}
