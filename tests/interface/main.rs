//! The Rust names and examples of every release still compile. That takes long, so they are a program of their own, which the gate
//! runs with `cargo test --test interface`.
//!
//! `add_release.py` writes `releases/`. When a test here fails or does not compile, add an alias to the product;
//! do not edit the recorded files.

/// Compiles only while the struct has this public field.
macro_rules! field {
    ($owner:ty, $name:ident) => {
        let _ = std::mem::offset_of!($owner, $name);
    };
}

/// Runs an example without its `main`, which reads the command line or writes into the repository.
macro_rules! test_example {
    (figures) => {
        #[test]
        fn runs() {
            assert!(timeline().unwrap().starts_with("<svg"));
        }
    };
    (storm) => {
        #[test]
        fn runs() {
            assert!(nodes(0, tempfile::tempdir().unwrap().path()).unwrap() > 0);
        }
    };
    (candle_model) => {
        #[test]
        fn runs() {
            if hcddl_domain::sweep::is_full() {
                return compare().unwrap();
            }
            let scenario = "{topology: flat(2), model: gelu_mlp(32), training: {rounds: 3}}";
            let run = hcddl::simulate_text(scenario, &[], &registry(), &SimOptions::default(), &mut Silent);
            assert_eq!(run.unwrap().summary.commits, 3);
        }
    };
    (custom_algorithm) => {
        #[test]
        fn runs() {
            let options = options::<NoOptions>;
            let row =
                Row { name: "own", summary: "", example: "own", positional: &[], options, build: build as _ };
            let laws = hcddl::test::Laws::named("own").register(|registry| registry.policies.add(row));
            laws.schedules(1).check().unwrap();
        }
    };
    ($comparison:ident) => {
        #[test]
        fn runs() {
            compare().unwrap();
        }
    };
}

#[rustfmt::skip]
#[allow(deprecated, unused, clippy::all)]
mod releases;
