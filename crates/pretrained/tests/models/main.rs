//! Tiny random models: against transformers, timm and peft, across machines, and with bad files.

mod bridge;
mod determinism;
mod memory;
mod quantised;
mod refusals;

use hcddl_pretrained::{Base, Family, IGNORE, Input, Lora, Model, Options, Task, Tuning, write_tiny};
use tempfile::TempDir;

/// More than one chunk of the cross-entropy.
const VOCABULARY: usize = 600;
const LENGTH: usize = 64;
const FAMILIES: [Family; 4] = [Family::Llama, Family::Gpt2, Family::Bert, Family::ResNet];
const CLASSIFY: Task = Task::Classify { classes: 3 };

fn folder(family: Family) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    write_tiny(folder.path(), family, VOCABULARY).unwrap();
    folder
}

fn lora(targets: &[&str]) -> Lora {
    Lora { rank: 4, alpha: 8.0, targets: targets.iter().map(|&name| name.into()).collect(), freeze_a: false }
}

/// A model with a batch; its text is two micro-batches of rows of different lengths.
struct Case {
    model: Model,
    ids: Vec<u32>,
    pixels: Vec<f32>,
    targets: Vec<u32>,
}

impl Case {
    const ROWS: usize = 5;

    fn new(family: Family, tuning: Tuning) -> Self {
        Self::on(Base::open(folder(family).path()).unwrap(), tuning)
    }

    fn on(base: std::sync::Arc<Base>, tuning: Tuning) -> Self {
        let family = base.config().family();
        let generates = matches!(family, Family::Llama | Family::Gpt2) && tuning != Tuning::Head;
        let options = Options { task: if generates { Task::NextToken } else { CLASSIFY }, tuning, seed: 3 };
        let model = Model::new(base, options).unwrap();
        let text = |shift: usize| {
            let token = |i: usize| {
                if i % LENGTH + i / LENGTH < LENGTH { ((i + shift) * 37 % VOCABULARY) as u32 } else { IGNORE }
            };
            (0..Self::ROWS * LENGTH).map(token).collect()
        };
        let values = if family == Family::ResNet { Self::ROWS * 3 * 32 * 32 } else { 0 };
        let pixels = (0..values).map(|i| (i * i % 101) as f32 / 50.0 - 1.0).collect();
        Self { model, ids: text(0), pixels, targets: if generates { text(1) } else { vec![0, 1, 2, 1, 0] } }
    }

    /// The samples from this one on.
    fn input(&self, first: usize) -> Input<'_> {
        if self.pixels.is_empty() {
            Input::Tokens { ids: &self.ids[first * LENGTH..], length: LENGTH }
        } else {
            Input::Images { pixels: &self.pixels[first * 3 * 32 * 32..], height: 32, width: 32 }
        }
    }
}

#[test]
#[ignore = "needs Python: run scripts/python.sh"]
fn losses_gradients_and_exports_equal_those_of_transformers_timm_and_peft() {
    bridge::serve("tiny.py", &[]);
}
