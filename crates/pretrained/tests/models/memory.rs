//! The estimates against what a step allocates, and the sharing of the base.

use crate::{Case, FAMILIES, LENGTH, lora};
use hcddl_pretrained::{Base, Compute, Config, Extent, Family, Lora, Model, Options, Task, Tuning};
use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

thread_local! {
    /// Bytes that this thread holds, and their peak.
    static HELD: Cell<(isize, isize)> = const { Cell::new((0, 0)) };
}

struct Counting;

#[global_allocator]
static ALLOCATOR: Counting = Counting;

fn count(bytes: isize) {
    let (held, peak) = HELD.get();
    HELD.set((held + bytes, peak.max(held + bytes)));
}

// SAFETY: every call goes to the system's allocator unchanged.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size() as isize);
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        count(-(layout.size() as isize));
        unsafe { System.dealloc(pointer, layout) }
    }
}

#[test]
fn the_estimate_covers_a_step_without_tripling_it_and_recomputation_saves_memory() {
    for (family, tuning) in
        FAMILIES.into_iter().flat_map(|family| [(family, Tuning::Lora(lora(&[]))), (family, Tuning::All)])
    {
        let case = Case::new(family, tuning);
        let (weights, mut gradient) = (case.model.initial().unwrap(), vec![0.0; case.model.size()]);
        // The first step also allocates the thread's buffers.
        let [_, kept, recomputed] = [false, false, true].map(|recompute| {
            HELD.set((0, 0));
            let compute = Compute { recompute, ..Compute::new(1) };
            case.model.gradient(&weights, case.input(0), &case.targets, &mut gradient, compute).unwrap();
            HELD.get().1 as u64
        });
        let extent = match family {
            Family::ResNet => Extent::Images { rows: Case::ROWS, height: 32, width: 32 },
            _ => Extent::Tokens { rows: Case::ROWS, length: LENGTH },
        };
        for (recompute, peak) in [(false, kept), (true, recomputed)] {
            let estimate = case.model.cost(extent, recompute).step_bytes;
            assert!((peak..3 * peak).contains(&estimate), "{:?}: {estimate} for {peak} bytes", case.model);
        }
        // The tiny ResNet peaks in its first stage.
        assert!(recomputed < kept || family == Family::ResNet, "{family:?}: {recomputed} and {kept} bytes");
    }
}

#[test]
fn the_cost_of_smollm2_follows_from_its_config() {
    let text = r#"{"model_type": "llama", "hidden_size": 576, "intermediate_size": 1536, "num_hidden_layers": 30,
        "num_attention_heads": 9, "num_key_value_heads": 3, "vocab_size": 49152, "tie_word_embeddings": true}"#;
    let base = Base::without_weights(Config::parse(text, "config.json".as_ref()).unwrap());
    let model =
        |tuning| Model::new(base.clone(), Options { task: Task::NextToken, tuning, seed: 0 }).unwrap();
    let (all, adapted) = (model(Tuning::All), model(Tuning::Lora(Lora { rank: 8, ..lora(&[]) })));
    assert_eq!((all.size(), adapted.size()), (134_515_008, 30 * 8 * (3 * 576 + 192)));
    let cost = adapted.cost(Extent::Tokens { rows: 64, length: 128 }, false);
    // Each token meets each weight in one multiply-add forward and one backward; attention adds a little.
    let share = cost.step_flops as f64 / (4.0 * 64.0 * 128.0 * all.size() as f64);
    assert!((1.0..1.06).contains(&share) && cost.step_bytes < 250 << 20, "{cost:?}");
}

#[test]
#[cfg(target_os = "linux")]
fn a_base_is_mapped_once_and_only_while_it_is_open() {
    let folder = crate::folder(Family::Llama);
    let name = folder.path().file_name().unwrap().to_str().unwrap();
    let maps = || std::fs::read_to_string("/proc/self/maps").unwrap().matches(name).count();
    let bases = [(); 3].map(|()| Base::open(folder.path()).unwrap());
    assert_eq!(maps(), 1);
    drop(bases);
    assert_eq!(maps(), 0);
}
