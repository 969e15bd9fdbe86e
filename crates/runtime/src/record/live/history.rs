//! `history.json`: node states over a whole run and its latest faults, in bounded space.

use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// Node states in all frames together, unless that leaves fewer than 16 frames.
const STATES_MAX: usize = 1 << 20;
const INCIDENTS_MAX: usize = 1000;

/// The nodes' states from one moment on.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Frame {
    pub time_s: f64,
    pub commits: u64,
    /// The letter of each node's activity.
    pub states: String,
}

/// A fault, or the recovery from one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Incident {
    pub time_s: f64,
    pub kind: String,
    pub node: Option<u32>,
    pub text: String,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct History {
    frames: Vec<Frame>,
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
        self.frames.pop_if(|last| last.time_s >= frame.time_s);
        let capacity = (STATES_MAX / frame.states.len().max(1)).clamp(16, 512);
        if self.frames.len() >= capacity {
            self.step_s = frame.time_s / (capacity / 2) as f64;
            self.thin();
        }
        self.frames.push(frame);
    }

    /// Keeps the frame in force at each multiple of the step. Keeping every second one would favour brief states.
    fn thin(&mut self) {
        let step_s = self.step_s;
        self.frames.reverse();
        self.frames.dedup_by_key(|frame| (frame.time_s / step_s).ceil() as u64);
        self.frames.reverse();
    }

    /// The first moment from `time_s` on whose frame is worth keeping.
    #[must_use]
    pub fn next_moment_s(&self, time_s: f64) -> f64 {
        if self.step_s > 0.0 { (time_s / self.step_s).ceil() * self.step_s } else { time_s }
    }

    #[must_use]
    pub fn last(&self) -> Option<&Frame> {
        self.frames.last()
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
        self.frames.retain(|frame| frame.time_s <= time_s);
        self.events.retain(|event| event.time_s <= time_s);
    }

    pub(super) fn take_urgency(&mut self) -> bool {
        std::mem::take(&mut self.is_urgent)
    }
}
