use super::*;
use hcddl_data::batch::Batch;
use hcddl_data::dataset::readers::Unpacked;
use hcddl_kernels::Isa;
use serde_json::{Value, json};
use std::io::Write;

/// A kind of number as NumPy names and stores it.
trait Number {
    const KIND: &'static str;
    fn to_bytes(&self) -> Vec<u8>;
}

macro_rules! numbers {
        ($($type:ty: $kind:literal),*) => {$(
            impl Number for $type {
                const KIND: &'static str = $kind;
                fn to_bytes(&self) -> Vec<u8> {
                    self.to_le_bytes().to_vec()
                }
            }
        )*};
    }
numbers! { i8: "|i1", i16: "<i2", i32: "<i4", i64: "<i8", u8: "|u1", u16: "<u2", u64: "<u8", f32: "<f4", f64: "<f8" }

impl Number for bool {
    const KIND: &'static str = "|b1";
    fn to_bytes(&self) -> Vec<u8> {
        vec![u8::from(*self)]
    }
}

fn array<T: Number>(shape: &[usize], values: &[T], fortran: bool) -> Vec<u8> {
    let head = npy::Head { kind: T::KIND.to_owned(), fortran, shape: shape.to_vec() };
    npy::write(&head, &values.iter().flat_map(T::to_bytes).collect::<Vec<u8>>())
}

fn c<T: Number>(shape: &[usize], values: &[T]) -> Vec<u8> {
    array(shape, values, false)
}

fn build(arrays: &[(&str, Vec<u8>)], options: Value) -> Result<DataSet, OptionError> {
    let mut zip = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
    for (name, bytes) in arrays {
        zip.start_file(format!("{name}.npy"), zip::write::SimpleFileOptions::default()).unwrap();
        zip.write_all(bytes).unwrap();
    }
    build_from(&zip.finish().unwrap().into_inner(), options)
}

fn build_from(bytes: &[u8], options: Value) -> Result<DataSet, OptionError> {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("set.npz"), bytes).unwrap();
    let mut options = options.as_object().unwrap().clone();
    options.entry("file").or_insert(json!("set.npz"));
    let choice = Choice { name: "npz".into(), options, positional: vec![] };
    (row("npz").build)(&choice, &(), &DataContext { data_dir: Some(dir.path().to_owned()), seed: 0 })
}

/// Two images of two channels and 1x3 pixels to train on, one to test on.
fn images() -> Vec<(&'static str, Vec<u8>)> {
    vec![
        ("x_train", c(&[2, 2, 1, 3], &(0u8..12).collect::<Vec<_>>())),
        ("y_train", c(&[2, 1], &[1i64, 0])),
        ("x_test", c(&[1, 2, 1, 3], &[9u8; 6])),
        ("y_test", c(&[1], &[1u8])),
    ]
}

fn first(set: &DataSet) -> Batch {
    let mut batch = Batch::default();
    set.train.gather(Isa::best(), [0usize].into_iter(), &mut batch);
    batch
}

#[test]
fn bytes_are_images_with_channels_first_or_last() {
    let set = build(&images(), json!({"normalise": [0, 0.5]})).unwrap();
    assert_eq!(set.shape, DataShape::images(2, 1, 3, 2));
    let unit = |v: f32| v / 255.0 / 0.5;
    assert_eq!(first(&set), Batch::of_classes([0.0, 1.0, 2.0, 3.0, 4.0, 5.0].map(unit).to_vec(), vec![1]));
    let mut last = images();
    last[0].1 = c(&[2, 1, 3, 2], &(0u8..12).collect::<Vec<_>>());
    last[2].1 = c(&[1, 1, 3, 2], &[9u8; 6]);
    let set = build(&last, json!({"channels_last": true, "normalise": [0, 0.5], "classes": 5})).unwrap();
    assert_eq!(set.shape, DataShape::images(2, 1, 3, 5));
    assert_eq!(first(&set).x, [0.0, 2.0, 4.0, 1.0, 3.0, 5.0].map(unit));
}

#[test]
fn floats_are_features_and_names_are_options() {
    let arrays = [
        ("a", c(&[2, 2], &[0.5f64, 1.0, 1.5, 2.0])),
        ("b", c(&[2], &[2i32, 0])),
        ("c", c(&[1, 2], &[0.5f32, 3.0])),
        ("d", c(&[1], &[1i32])),
    ];
    let names = json!({"x_train": "a", "y_train": "b", "x_test": "c", "y_test": "d"});
    let set = build(&arrays, names.clone()).unwrap();
    assert_eq!(set.shape, DataShape::features(2, 3));
    assert_eq!(first(&set), Batch::of_classes(vec![0.5, 1.0], vec![2]));
    let mut options = names;
    options["normalise"] = json!("per_pixel");
    assert_eq!(build(&arrays, options).unwrap_err().key, "normalise");
}

/// The same numbers are the same features, however many bytes they take; only pixels are brought to 0 to 1.
#[test]
fn bytes_that_are_no_pixels_are_numbers() {
    let with = |most: u8| {
        let mut arrays = images();
        (arrays[0].1, arrays[2].1) = (c(&[2, 3], &[0u8, 1, most, 0, 0, 1]), c(&[1, 3], &[1u8, 0, 0]));
        first(&build(&arrays, json!({})).unwrap()).x
    };
    assert_eq!(with(16), [0.0, 1.0, 16.0]);
    assert_eq!(with(255), [0.0, 1.0 / 255.0, 1.0]);
}

#[test]
fn every_kind_and_order_of_numbers_is_read() {
    let mut arrays = [
        ("x_train", c(&[2, 2], &[1u8, 2, 3, 4])),
        ("y_train", c(&[2], &[1i64, 0])),
        ("x_test", c(&[1, 2], &[1i16, 2])),
        ("y_test", c(&[1], &[1u8])),
    ];
    let floats = |arrays: &[(&str, Vec<u8>)]| first(&build(arrays, json!({})).unwrap()).x;
    for numbers in [
        c(&[2, 2], &[1i8, 2, 3, 4]),
        c(&[2, 2], &[1i16, 2, 3, 4]),
        c(&[2, 2], &[1i32, 2, 3, 4]),
        c(&[2, 2], &[1i64, 2, 3, 4]),
        c(&[2, 2], &[1u16, 2, 3, 4]),
        c(&[2, 2], &[1u64, 2, 3, 4]),
        array(&[2, 2], &[1f32, 3.0, 2.0, 4.0], true),
        array(&[2, 2], &[1f64, 3.0, 2.0, 4.0], true),
        npy::write(
            &npy::Head { kind: ">i2".to_owned(), fortran: false, shape: vec![2, 2] },
            &[0, 1, 0, 2, 0, 3, 0, 4],
        ),
    ] {
        arrays[0].1 = numbers;
        assert_eq!(floats(&arrays), [1.0, 2.0]);
    }
    arrays[0].1 = c(&[2, 2], &[true, false, false, true]);
    assert_eq!(floats(&arrays), [1.0, 0.0]);
    arrays[1].1 = c(&[2, 2], &[false, true, true, false]);
    arrays[3].1 = c(&[1], &[1.0f32]);
    let set = build(&arrays, json!({})).unwrap();
    assert_eq!(set.train.classes().unwrap(), [1, 0]);
}

#[test]
fn owners_are_an_array_of_their_own() {
    let mut arrays = images();
    arrays.push(("user", c(&[2], &[70i64, -3])));
    arrays.push(("wrong", c(&[3], &[1i64, 2, 3])));
    let set = build(&arrays, json!({"owner": "user"})).unwrap();
    let owners = set.train.owners().unwrap();
    assert_eq!((&owners.of[..], &owners.names[..]), (&[1, 0][..], &["-3".to_owned(), "70".to_owned()][..]));
    let error = |name: &str| build(&arrays, json!({"owner": name})).unwrap_err().to_string();
    assert!(error("wrong").contains("`wrong` of shape [3]"), "{}", error("wrong"));
    assert!(error("who").contains("owner"), "{}", error("who"));
    assert!(build(&arrays, json!({})).unwrap().train.owners().is_none());
}

#[test]
fn channels_that_must_be_last_are_found() {
    let mut arrays = images();
    arrays[0].1 = c(&[2, 5, 6, 3], &[7u8; 180]);
    arrays[2].1 = c(&[1, 5, 6, 3], &[7u8; 90]);
    let told = |options| build(&arrays, options).unwrap().shape;
    assert_eq!(told(json!({})), DataShape::images(3, 5, 6, 2));
    assert_eq!(told(json!({"channels_last": false})), DataShape::images(5, 6, 3, 2));
}

#[test]
fn an_archive_that_unpacks_to_far_too_much_is_refused() {
    let bomb = Unpacked::new(std::io::repeat(0), 10);
    let read = std::io::copy(&mut { bomb }, &mut std::io::sink()).unwrap_err();
    assert!(read.to_string().contains("unpacks to more than"), "{read}");
}

#[test]
fn says_what_is_wrong_with_a_file() {
    let with = |at: usize, array: Vec<u8>| {
        let mut arrays = images();
        arrays[at].1 = array;
        build(&arrays, json!({})).unwrap_err().to_string()
    };
    let whole = images().swap_remove(0).1;
    for (at, array, expected) in [
        (0, c(&[12], &[0u8; 12]), "holds `x_train` of shape [12]"),
        (0, c(&[3, 2, 1, 2], &[0u8; 12]), "and `y_train` of shape [2, 1]"),
        (0, c(&[2, 2, 1, 3], &[f32::NAN; 12]), "has `NaN` in sample 0 of `x_train`"),
        (0, whole[..whole.len() - 2].to_vec(), "array `x_train` cannot be read"),
        (0, vec![], "array `x_train` cannot be read"),
        (1, c(&[2], &[-1i64, 0]), "label -1 for sample 0"),
        (1, c(&[2], &[0.5f64, 0.0]), "label 0.5 for sample 0"),
        (1, c(&[2, 2], &[1u8, 1, 0, 1]), "has 2 classes for sample 0"),
        (2, c(&[1, 2, 3, 1], &[9u8; 6]), "has samples of [2, 1, 3] to train on, of [2, 3, 1]"),
        (3, c(&[1], &[2u8]), "label 2 for sample 0 of `y_test`; allowed: labels from 0 to 1"),
    ] {
        let error = with(at, array);
        assert!(error.contains(expected) && error.contains("set.npz"), "{expected}: {error}");
    }
    let mut arrays = images();
    (arrays[0].1, arrays[2].1) = (c(&[2, 2, 1, 3], &[200u8; 12]), c(&[1, 2, 1, 3], &[9i16; 6]));
    let error = build(&arrays, json!({})).unwrap_err().to_string();
    assert!(error.contains("only one of the training and test sets as bytes"), "{error}");
    let error = build(&images()[1..], json!({})).unwrap_err().to_string();
    assert!(error.contains("no array `x_train`") && error.contains("y_train, x_test, y_test"), "{error}");
    let error = build_from(b"no archive", json!({})).unwrap_err().to_string();
    assert!(error.contains("cannot be read"), "{error}");
    assert_eq!(build(&images(), json!({"file": "none.npz"})).unwrap_err().key, "file");
    assert_eq!(build(&images(), json!({"x": "a"})).unwrap_err().key, "x");
}
