//! `history.json`: node states over a whole run and its latest faults, in bounded space.

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use std::collections::VecDeque;
use std::sync::OnceLock;

/// Node states in all frames together, unless that leaves fewer than 16 frames.
const STATES_MAX: usize = 1 << 20;
const INCIDENTS_MAX: usize = 1000;

/// The nodes' states from one moment on.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct Frame {
    pub time_s: f64,
    pub commits: u64,
    /// The letter of each node's activity.
    #[serde(deserialize_with = "letters")]
    pub states: String,
}

impl Frame {
    /// Not by serde, whose search for characters to escape would be most of the cost of watching a large run.
    pub(super) fn to_json(&self) -> String {
        format!(
            r#"{{"time_s":{},"commits":{},"states":"{}"}}"#,
            Value::from(self.time_s),
            self.commits,
            self.states
        )
    }
}

fn letters<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    let states = Some(String::deserialize(from)?)
        .filter(|states| states.bytes().all(|byte| byte.is_ascii_lowercase()));
    states.ok_or_else(|| D::Error::custom("expected a letter for each node"))
}

/// A frame in the history, which is written many times and encoded once.
#[derive(Debug, Deserialize)]
#[serde(transparent)]
struct Entry {
    frame: Frame,
    #[serde(skip)]
    json: OnceLock<String>,
}

/// A fault, or the recovery from one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Incident {
    pub time_s: f64,
    pub kind: String,
    pub node: Option<u32>,
    pub text: String,
}

#[derive(Debug, Default, Deserialize)]
pub struct History {
    frames: Vec<Entry>,
    events: VecDeque<Incident>,
    events_omitted: u64,
    /// The spacing of frames; it grows with the run.
    #[serde(skip)]
    step_s: f64,
    #[serde(skip)]
    is_urgent: bool,
}

impl History {
    pub fn push(&mut self, frame: Frame) {
        self.frames.pop_if(|last| last.frame.time_s >= frame.time_s);
        let capacity = (STATES_MAX / frame.states.len().max(1)).clamp(16, 512);
        if self.frames.len() >= capacity {
            self.step_s = frame.time_s / (capacity / 2) as f64;
            self.thin();
        }
        self.frames.push(Entry { frame, json: OnceLock::new() });
    }

    /// Keeps the frame in force at each multiple of the step. Keeping every second one would favour brief states.
    fn thin(&mut self) {
        let step_s = self.step_s;
        self.frames.reverse();
        self.frames.dedup_by_key(|entry| (entry.frame.time_s / step_s).ceil() as u64);
        self.frames.reverse();
    }

    /// The first moment from `time_s` on whose frame is worth keeping.
    #[must_use]
    pub fn next_moment_s(&self, time_s: f64) -> f64 {
        if self.step_s > 0.0 { (time_s / self.step_s).ceil() * self.step_s } else { time_s }
    }

    #[must_use]
    pub fn last(&self) -> Option<&Frame> {
        self.frames.last().map(|entry| &entry.frame)
    }

    pub fn note(&mut self, incident: Incident) {
        if self.events.len() >= INCIDENTS_MAX {
            self.events.pop_front();
            self.events_omitted = self.events_omitted.saturating_add(1);
        }
        self.events.push_back(incident);
        self.is_urgent = true;
    }

    /// Forgets what a resumed run will repeat.
    pub(super) fn rewind(&mut self, time_s: f64) {
        self.frames.retain(|entry| entry.frame.time_s <= time_s);
        self.events.retain(|event| event.time_s <= time_s);
    }

    pub(super) fn to_json(&self) -> String {
        let frames: Vec<&str> = self
            .frames
            .iter()
            .map(|entry| entry.json.get_or_init(|| entry.frame.to_json()).as_str())
            .collect();
        let events = serde_json::to_string(&self.events).expect("plain data");
        format!(
            r#"{{"frames":[{}],"events":{events},"events_omitted":{}}}"#,
            frames.join(","),
            self.events_omitted
        )
    }

    pub(super) fn take_urgency(&mut self) -> bool {
        std::mem::take(&mut self.is_urgent)
    }
}
