//! The operator's commands at a center.

use anyhow::{Result, ensure};
use serde_json::Value;
use tandem_chaos::cluster::CITIES;
use tandem_proto::api::v1 as api;

use super::Center;
use crate::{
    access::{operator, said},
    configuration::json,
};

impl Center {
    /// Runs a command that must succeed, at any node that runs.
    pub(crate) fn tandem(&self, words: &[&str]) -> Value {
        json(&self.lab, &self.running(), words)
    }

    /// The same for words that spaces part.
    pub(crate) fn run(&self, words: &str) -> Value {
        operator(&self.lab, words)
    }

    /// What a command answers at one node.
    pub(crate) fn run_at(&self, node: usize, words: &str) -> Result<Value> {
        let all: Vec<&str> = words.split(' ').chain(["--output", "json"]).collect();
        let output = self.lab.tandem(&[node], &all);
        ensure!(output.status.success(), "{words}, at {}: {}", CITIES[node].0, said(&output));
        Ok(serde_json::from_slice(&output.stdout)?)
    }

    /// What a command that must succeed prints for people.
    pub(crate) fn text(&self, words: &[&str]) -> String {
        let output = self.lab.tandem(&self.running(), words);
        assert!(output.status.success(), "{words:?}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// The exit code and the words of a command that must be refused.
    pub(crate) fn refused(&self, words: &[&str]) -> (Option<i32>, String) {
        let output = self.lab.tandem(&self.running(), words);
        assert!(!output.status.success(), "{words:?} was taken");
        (output.status.code(), String::from_utf8(output.stderr).unwrap())
    }

    /// The live contact that called this number.
    pub(crate) async fn contact(&self, called: &str) -> Option<api::Contact> {
        let node = self.lab.cluster.running().next().unwrap();
        let api = self.lab.cluster.api(node).unwrap();
        // After a linearizable reading, the node's own list is up to date.
        api.status().await.unwrap();
        let contacts = api.contacts().await.unwrap();
        contacts.into_iter().find(|contact| contact.called == called)
    }

    fn running(&self) -> Vec<usize> {
        self.lab.cluster.running().collect()
    }
}
