//! A webhook's receiver that keeps the books of the line: no event is missing, and nobody goes before an earlier caller.

use std::{
    collections::{BTreeMap, BTreeSet},
    net,
    sync::{Arc, Mutex, PoisonError},
};

use anyhow::Result;
use http_body_util::BodyExt;
use hyper::{Request, Response, body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use serde::Deserialize;
use tokio::net::TcpListener;

/// On the loopback address of each host, so that every node reaches it by plain HTTP.
pub(super) const PORT: u16 = 8080;

#[derive(Debug, Deserialize)]
struct Message {
    data: Batch,
}

#[derive(Debug, Deserialize)]
struct Batch {
    events: Vec<Event>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Event {
    number: u64,
    cluster_time_ms: u64,
    kind: String,
    tenant: String,
    queue: String,
    contact: String,
    waited_ms: u64,
}

/// A tenant and one of its queues.
type Line = (String, String);

#[derive(Debug, Default)]
pub(super) struct Books {
    /// The number of the last event.
    last: Option<u64>,
    pub(super) events: u64,
    /// Contacts that have ended.
    pub(super) ended: usize,
    pub(super) problems: Vec<String>,
    /// The line and the arrival of each caller who has not been offered yet.
    places: BTreeMap<String, (Line, u64)>,
    /// Those of them who can be offered, by their arrival. A caller whose node is lost cannot, until a takeover.
    lines: BTreeMap<Line, BTreeSet<(u64, String)>>,
}

impl Books {
    fn take(&mut self, event: Event) {
        match self.last {
            // Events come at least once.
            Some(last) if event.number <= last => return,
            Some(last) if event.number > last + 1 => {
                self.problems
                    .push(format!("the events between {last} and {} are missing", event.number));
            }
            _ => {}
        }
        (self.last, self.events) = (Some(event.number), self.events + 1);
        let Event { contact, kind, .. } = event;
        self.ended += usize::from(
            ["contact-left", "contact-completed", "outgoing-ended"].contains(&kind.as_str()),
        );
        if kind == "contact-entered" {
            let arrival_ms = event.cluster_time_ms.saturating_sub(event.waited_ms);
            self.places.insert(contact.clone(), ((event.tenant, event.queue), arrival_ms));
        }
        let Some((line, arrival_ms)) = self.places.get(&contact).cloned() else { return };
        let (waiting, place) = (self.lines.entry(line).or_default(), (arrival_ms, contact));
        match kind.as_str() {
            "contact-entered" | "contact-confirmed" => drop(waiting.insert(place)),
            "contact-unconfirmed" => drop(waiting.remove(&place)),
            "offer-made" | "contact-left" | "contact-connected" | "contact-completed" => {
                if kind == "offer-made"
                    && let Some((first_ms, earlier)) = waiting.first()
                    && *first_ms < arrival_ms
                {
                    self.problems
                        .push(format!("{} was offered before {earlier}, who came first", place.1));
                }
                waiting.remove(&place);
                self.places.remove(&place.1);
            }
            _ => {}
        }
    }
}

/// Takes requests until it is dropped.
pub(super) async fn receive(listener: net::TcpListener, books: Arc<Mutex<Books>>) -> Result<()> {
    listener.set_nonblocking(true)?;
    let listener = TcpListener::from_std(listener)?;
    loop {
        let (stream, _) = listener.accept().await?;
        let books = Arc::clone(&books);
        let answer = service_fn(move |request: Request<Incoming>| {
            let books = Arc::clone(&books);
            async move {
                let body = request.into_body().collect().await?.to_bytes();
                let mut books = books.lock().unwrap_or_else(PoisonError::into_inner);
                match serde_json::from_slice::<Message>(&body) {
                    Ok(message) => {
                        message.data.events.into_iter().for_each(|event| books.take(event))
                    }
                    Err(error) => {
                        books.problems.push(format!("a webhook's message cannot be read: {error}"))
                    }
                }
                Ok::<_, hyper::Error>(Response::new(String::new()))
            }
        });
        // A connection breaks when its node is killed. What it carried comes again.
        tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), answer));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problems(story: &[(u64, &str, &str)]) -> Vec<String> {
        let mut books = Books::default();
        for &(number, kind, contact) in story {
            let (kind, contact) = (kind.to_owned(), contact.to_owned());
            books.take(Event {
                number,
                cluster_time_ms: number,
                kind,
                contact,
                ..Event::default()
            });
        }
        books.problems
    }

    // Goal: a caller may be passed only while their node is lost, and has the old place afterwards.
    #[test]
    fn the_order_is_judged() {
        let entered = [(1, "contact-entered", "a"), (2, "contact-entered", "b")];
        let after = |rest: &[(u64, &str, &str)]| problems(&[&entered, rest].concat());
        assert!(after(&[(3, "offer-made", "a"), (4, "offer-made", "b")]).is_empty());
        assert_eq!(after(&[(3, "offer-made", "b")]), ["b was offered before a, who came first"]);
        assert!(after(&[(3, "contact-unconfirmed", "a"), (4, "offer-made", "b")]).is_empty());
        let back = [
            (3, "contact-unconfirmed", "a"),
            (4, "contact-confirmed", "a"),
            (5, "offer-made", "b"),
        ];
        assert_eq!(after(&back).len(), 1);
    }

    // Goal: an event may come twice, and none may be missing.
    #[test]
    fn gaps_are_found() {
        assert!(problems(&[(5, "x", ""), (6, "x", ""), (6, "x", ""), (7, "x", "")]).is_empty());
        assert_eq!(
            problems(&[(5, "x", ""), (7, "x", "")]),
            ["the events between 5 and 7 are missing"]
        );
    }
}
