//! The laws of codecs, for every row of the table.

use super::*;
use proptest::prelude::*;
use serde_json::json;

fn codecs() -> Vec<Arc<dyn Codec>> {
    let build = |choice: serde_json::Value| codec(&Choice::from_value(&choice).unwrap()).unwrap();
    let mut all: Vec<_> = table().rows().iter().map(|row| build(hcddl_yaml::flow(row.example))).collect();
    all.extend([
        build(json!("top_k(0.3)")),
        build(json!({"name": "top_k", "fraction": 1, "error_feedback": false})),
        build(json!("two_bit(0.125)")),
        build(json!({"name": "random_k", "fraction": 0.3, "error_feedback": false})),
        build(json!("random_k(0.6)")),
        build(json!({"name": "sign", "error_feedback": false})),
        build(json!({"name": "qsgd", "bits": 2, "bucket": 7})),
        build(json!("qsgd(8)")),
        build(json!("terngrad(2.5)")),
        build(json!("power_sgd(1)")),
        build(json!("bi_sparse(0.2, 0)")),
        build(json!("by_size(10, qsgd, power_sgd(1))")),
        build(json!("by_size(40, two_bit, top_k(0.1))")),
        build(json!("chain(top_k(0.3), qsgd)")),
        build(json!("chain(random_k(0.4), bf16)")),
        build(json!({"name": "dgt", "block": 4, "share": 0.3})),
        build(json!({"name": "dgt", "block": 5, "share": 0.3, "rest": "four_bits"})),
    ]);
    all
}

/// Multiples of 1/64 of small size: sums of them are exact in f32.
fn vector() -> impl Strategy<Value = Vec<f32>> {
    proptest::collection::vec((-200i32..200).prop_map(|n| n as f32 / 64.0), 0..70)
}

#[test]
fn every_example_shows_the_defaults() {
    for row in table().rows() {
        let shown = codec(&Choice::from_value(&hcddl_yaml::flow(row.example)).unwrap()).unwrap();
        let default = codec(&Choice::named(row.name)).unwrap();
        assert_eq!(format!("{shown:?}"), format!("{default:?}"), "{}", row.name);
        assert_eq!(shown.name(), row.name);
        assert!(shown.cost_per_element().0 > 0.0 && shown.cost_per_element().1 > 0.0);
    }
}

proptest! {
    #[test]
    fn an_encoding_has_the_stated_size_and_decodes_to_the_plain_length(values in vector()) {
        for codec in codecs() {
            let mut residual = vec![0.0; codec.memory(values.len())];
            let residual = codec.keeps_residual().then_some(residual.as_mut_slice());
            let encode = |residual| codec.encode(&values, residual, &mut Stream::new(1, "codec", 0, 0));
            let bytes = encode(residual);
            prop_assert_eq!(bytes.len() as u64, codec.bytes(values.len()), "{:?}", codec);
            prop_assert_eq!(&bytes, &encode(None), "a residual of zero changes nothing");
            let mut out = vec![f32::NAN; values.len()];
            codec.decode(&bytes, &mut out).unwrap();
            let squares = |of: &mut dyn Iterator<Item = f32>| of.map(|x| f64::from(x).powi(2)).sum::<f64>();
            let away = squares(&mut out.iter().zip(&values).map(|(out, value)| out - value));
            let length = squares(&mut values.iter().copied());
            prop_assert!(codec.is_random() || away <= length * 1.0001, "{:?}: {} of {}", codec, away, length);
        }
    }

    /// What was sent plus what waits is what went in, after any number of vectors.
    #[test]
    fn error_feedback_loses_nothing(vectors in proptest::collection::vec(
        proptest::collection::vec((-200i32..200).prop_map(|n| n as f32 / 64.0), 33), 1..8)) {
        // Momentum makes more of what goes in.
        let plain = |codec: &Arc<dyn Codec>| codec.keeps_residual() && !format!("{codec:?}").contains("momentum: 0.9");
        for codec in codecs().into_iter().filter(plain) {
            let (mut sum, mut sent) = (vec![0.0; 33], vec![0.0; 33]);
            let mut residual = vec![0.0; codec.memory(33)];
            let mut out = vec![0.0; 33];
            for values in &vectors {
                let bytes = codec.encode(values, Some(&mut residual), &mut Stream::new(1, "codec", 0, 0));
                codec.decode(&bytes, &mut out).unwrap();
                for i in 0..33 {
                    sum[i] += values[i];
                    sent[i] += out[i];
                }
            }
            let total: Vec<f32> = sent.iter().zip(&residual).map(|(sent, left)| sent + left).collect();
            for (total, sum) in total.iter().zip(sum) {
                prop_assert!((total - sum).abs() < 1e-4, "{:?}: {} for {}", codec, total, sum);
            }
        }
    }

    #[test]
    fn other_bytes_are_refused_or_decoded_but_never_panic(
        bytes in proptest::collection::vec(any::<u8>(), 0..200),
        len in 0usize..80,
    ) {
        for codec in codecs() {
            let mut out = vec![0.0; len];
            let result = codec.decode(&bytes, &mut out);
            if bytes.len() as u64 != codec.bytes(len) {
                prop_assert!(result.unwrap_err().contains("bytes, not"));
            }
        }
    }

    #[test]
    fn a_truncated_encoding_is_refused(values in vector(), cut in 1usize..40) {
        for codec in codecs() {
            let bytes = codec.encode(&values, None, &mut Stream::new(1, "codec", 0, 0));
            if cut <= bytes.len() {
                let mut out = vec![0.0; values.len()];
                prop_assert!(codec.decode(&bytes[..bytes.len() - cut], &mut out).is_err());
            }
        }
    }
}

/// Over 10^5 draws each mean lies within five standard errors.
#[test]
fn what_is_random_is_right_in_the_mean() {
    const DRAWS: u32 = 100_000;
    let values = [0.0, 0.3, -0.7, 1.9, -2.5, 0.01, 5.0, -0.25];
    let mut tried = 0;
    for codec in codecs().into_iter().filter(|codec| {
        codec.is_random() && !codec.keeps_residual() && !format!("{codec:?}").contains("clip: Some")
    }) {
        let (mut sums, mut squares, mut out) = ([0.0; 8], [0.0; 8], [0.0; 8]);
        for draw in 0..DRAWS {
            let bytes = codec.encode(&values, None, &mut Stream::new(7, "codec", 0, u64::from(draw)));
            codec.decode(&bytes, &mut out).unwrap();
            for (i, out) in out.iter().enumerate() {
                sums[i] += f64::from(*out);
                squares[i] += f64::from(*out).powi(2);
            }
        }
        for (i, value) in values.iter().enumerate() {
            let (mean, count) = (sums[i] / f64::from(DRAWS), f64::from(DRAWS));
            let error = ((squares[i] / count - mean * mean).max(0.0) / count).sqrt();
            let off = (mean - f64::from(*value)).abs();
            assert!(off <= 5.0 * error + 1e-5, "{codec:?}: {mean} for {value}, standard error {error}");
        }
        tried += 1;
    }
    assert!(tried >= 5, "{tried}");
}

#[test]
fn bad_options_name_the_key_the_value_and_what_is_right() {
    for (value, part) in [
        (json!("top_k(0)"), "fraction: `0` is out of bounds; allowed: more than 0, up to 1"),
        (json!("top_k(1.5)"), "fraction: `1.5` is out of bounds"),
        (json!("two_bit(-1)"), "threshold: `-1` is out of bounds"),
        (json!({"name": "fp16", "scale": 2}), "unknown field `scale`"),
        (json!("random_k(0)"), "fraction: `0` is out of bounds; allowed: more than 0, up to 1"),
        (json!("qsgd(1)"), "bits: `1` is out of bounds; allowed: 2 to 8"),
        (json!({"name": "qsgd", "bucket": 0}), "bucket: `0` is out of bounds; allowed: 1 or more"),
        (json!("terngrad(0)"), "clip: `0` is out of bounds; allowed: more than 0"),
        (json!("power_sgd(0)"), "rank: `0` is out of bounds; allowed: 1 or more"),
        (json!("bi_sparse(0.1, 1)"), "momentum: `1` is out of bounds"),
        (json!("by_size(10, fp61)"), "small: unknown codec `fp61`"),
        (json!("chain(sign, fp16)"), "first: `sign` is not a sparsifier, so it cannot come first in a chain"),
        (json!("chain(top_k, dgt)"), "then: `dgt` splits whole updates into blocks"),
        (json!("by_size(10, fp16, dgt)"), "large: `dgt` splits whole updates"),
        (json!("dgt(1.5)"), "share: `1.5` is out of bounds; allowed: 0 to 1"),
        (json!("fp61"), "did you mean `fp16`?"),
    ] {
        let error = codec(&Choice::from_value(&value).unwrap()).unwrap_err().to_string();
        assert!(error.contains(part), "{value}: {error}");
    }
}
