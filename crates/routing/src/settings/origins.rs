//! Which sites may show a page of Tandem in a frame: a number's widget, or a tenant's desks.

use super::{Kind, Value, center, number};
use crate::{ids::TenantId, name::Name, state::State};

/// What a number's settings say of its widget.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Widget<'a> {
    pub origins: Vec<&'a str>,
    /// Calls at one node.
    pub calls_max: usize,
    /// Those sites sign with these.
    pub keys: Vec<&'a str>,
}

/// The kinds of public keys that a site can sign with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyKind {
    Ed25519,
    P256,
    Rsa,
}

impl KeyKind {
    /// Reads a SubjectPublicKeyInfo (RFC 5280 section 4.1) in base 64. DER gives all keys of one kind and size the same
    /// beginning and length.
    #[must_use]
    pub fn of(text: &str) -> Option<Self> {
        let forms = [
            ("MCowBQYDK2VwAyEA", 60, Self::Ed25519),
            ("MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE", 124, Self::P256),
            ("MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8A", 392, Self::Rsa),
            ("MIIBojANBgkqhkiG9w0BAQEFAAOCAY8A", 564, Self::Rsa),
            ("MIICIjANBgkqhkiG9w0BAQEFAAOCAg8A", 736, Self::Rsa),
        ];
        let is_digit = |byte: u8| byte.is_ascii_alphanumeric() || b"+/".contains(&byte);
        if !text.trim_end_matches('=').bytes().all(is_digit) {
            return None;
        }
        let form =
            forms.into_iter().find(|(head, len, _)| text.starts_with(head) && text.len() == *len);
        form.map(|(.., kind)| kind)
    }

    /// How many bytes of that beginning stand before the key itself.
    #[must_use]
    pub const fn head_len(self) -> usize {
        match self {
            Self::Ed25519 => 12,
            Self::P256 => 26,
            Self::Rsa => 24,
        }
    }
}

impl State {
    /// `None` unless there is such a number, and it has a widget.
    #[must_use]
    pub fn widget(&self, called: &Name) -> Option<Widget<'_>> {
        let row = self.numbers().get(called)?;
        let setting = |setting| self.extra(Kind::Number, row.tenant, called, setting);
        let origins = texts(setting(&number::WIDGET_ORIGINS));
        let calls_max = setting(&number::WIDGET_CALLS_MAX).and_then(Value::as_whole);
        let calls_max = calls_max.unwrap_or(number::WIDGET_CALLS) as usize;
        let keys = texts(setting(&number::WIDGET_KEYS));
        (!origins.is_empty()).then_some(Widget { origins, calls_max, keys })
    }

    #[must_use]
    pub fn desk_origins(&self, tenant: &Name) -> Vec<&str> {
        texts(self.extra(Kind::Tenant, TenantId::CLUSTER, tenant, &center::DESK_ORIGINS))
    }
}

fn texts(list: Option<&Value>) -> Vec<&str> {
    match list {
        Some(Value::List(items)) => items.iter().filter_map(Value::as_text).collect(),
        _ => Vec::new(),
    }
}
