use super::*;
use hcddl_data::batch::Batch;
use hcddl_kernels::Isa;
use serde_json::{Value, json};

/// A picture of one colour.
fn picture(path: &Path, [width, height]: [u32; 2], colour: [u8; 3]) {
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    image::RgbImage::from_pixel(width, height, image::Rgb(colour)).save(path).unwrap();
}

fn build(row: &Row<BuildData>, make: impl Fn(&Path), options: Value) -> Result<DataSet, OptionError> {
    let dir = tempfile::tempdir().unwrap();
    make(dir.path());
    let options = options.as_object().unwrap().clone();
    let choice = Choice { name: row.name.into(), options, positional: vec![] };
    (row.build)(&choice, &(), &DataContext { data_dir: Some(dir.path().to_owned()), seed: 0 })
}

fn right(set: &Path) {
    picture(&set.join("train/cat/1.png"), [3, 2], [10, 20, 30]);
    picture(&set.join("train/dog/1.png"), [3, 2], [11, 21, 31]);
    picture(&set.join("train/dog/2.jpg"), [3, 2], [200, 200, 200]);
    picture(&set.join("test/dog/1.png"), [3, 2], [12, 22, 32]);
    std::fs::write(set.join("train/dog/readme.txt"), "no picture").unwrap();
}

fn any(make: impl Fn(&Path), options: Value) -> Result<DataSet, OptionError> {
    let mut options = options;
    options["directory"] = json!("set");
    build(&row("folders"), |dir| make(&dir.join("set")), options)
}

#[test]
fn folders_are_classes_and_pixels_lie_by_channel() {
    let set = any(right, json!({})).unwrap();
    assert_eq!(set.shape, DataShape::images(3, 2, 3, 2));
    let mut classes = set.train.classes().unwrap().to_vec();
    classes.sort_unstable();
    assert_eq!((classes, set.test.classes().unwrap()), (vec![0, 1, 1], &[1][..]));
    let mut batch = Batch::default();
    set.test.gather(Isa::best(), [0usize].into_iter(), &mut batch);
    let expected = [12.0, 22.0, 32.0].map(|v: f32| [v / 255.0; 6]).concat();
    assert_eq!((batch.x, set.validation.is_none()), (expected, true));
}

#[test]
fn pictures_are_resized_and_made_grey_and_valid_is_for_validation() {
    let make = |set: &Path| {
        right(set);
        picture(&set.join("train/cat/9.png"), [9, 9], [0, 0, 0]);
        picture(&set.join("valid/cat/1.png"), [5, 5], [255, 255, 255]);
    };
    let set = any(make, json!({"resize": [4, 1], "grey": true})).unwrap();
    assert_eq!((set.shape, set.train.len()), (DataShape::images(1, 1, 4, 2), 4));
    let mut batch = Batch::default();
    set.validation.unwrap().gather(Isa::best(), [0usize].into_iter(), &mut batch);
    assert_eq!(batch, Batch::of_classes(vec![1.0; 4], vec![0]));
}

#[test]
fn cinic_is_found_as_it_is_unpacked() {
    let make = |dir: &Path| {
        for part in ["train", "valid", "test"] {
            let folder = dir.join("cinic10").join(part);
            picture(&folder.join("airplane/cifar10-train-1.png"), [32, 32], [1, 2, 3]);
            picture(&folder.join("truck/n1.png"), [32, 32], [4, 5, 6]);
        }
    };
    let set = build(&row("cinic10"), make, json!({})).unwrap();
    assert_eq!((set.shape, set.train.len()), (DataShape::images(3, 32, 32, 2), 2));
    assert_eq!(set.validation.unwrap().len(), 2);
    let error = build(&row("cinic10"), |_| {}, json!({})).unwrap_err().to_string();
    assert!(error.contains("CINIC-10") && error.contains("hcddl data fetch cinic10"), "{error}");
}

#[test]
fn says_what_is_wrong() {
    let with = |path: &str, bytes: &[u8]| {
        let make = |set: &Path| {
            right(set);
            std::fs::create_dir_all(set.join(path).parent().unwrap()).unwrap();
            std::fs::write(set.join(path), bytes).unwrap();
        };
        any(make, json!({})).unwrap_err().to_string()
    };
    let error = with("train/cat/2.png", b"\x89PNG\r\n\x1a\n");
    assert!(error.contains("2.png` cannot be read"), "{error}");
    let error = with("test/bird/readme.txt", b"");
    assert!(error.contains("has the class `bird`; allowed: cat, dog"), "{error}");
    let odd = |set: &Path| {
        right(set);
        picture(&set.join("train/cat/9.png"), [9, 9], [0, 0, 0]);
    };
    let error = any(odd, json!({})).unwrap_err().to_string();
    assert!(error.contains("pixels; allowed:") && error.contains("or set `resize`"), "{error}");
    let empty = |set: &Path| {
        right(set);
        std::fs::remove_file(set.join("test/dog/1.png")).unwrap();
    };
    assert!(any(empty, json!({})).unwrap_err().message.contains("holds no images"));
    let bare = |set: &Path| std::fs::create_dir_all(set.join("train")).unwrap();
    assert!(any(bare, json!({})).unwrap_err().message.contains("holds 0 folders"));
    assert_eq!(any(right, json!({"resize": [0, 3]})).unwrap_err().key, "resize");
    assert_eq!(build(&row("folders"), |_| {}, json!({"directory": "none"})).unwrap_err().key, "directory");
    assert_eq!(build(&row("folders"), |_| {}, json!({})).unwrap_err().message, "missing field `directory`");
}
