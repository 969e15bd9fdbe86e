use super::*;

type Value = (u64, Vec<f32>, Option<String>);

fn value(n: u64) -> Value {
    (n, vec![1.5; 100], Some("label".to_owned()))
}

#[test]
fn the_last_one_written_comes_back() {
    let dir = tempfile::tempdir().unwrap();
    assert!(matches!(read::<Value>(dir.path()), Err(CheckpointError::Missing(_))));
    write(dir.path(), &value(1)).unwrap();
    write(dir.path(), &value(2)).unwrap();
    assert_eq!(read::<Value>(dir.path()).unwrap(), value(2));
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1, "no temporary file is left");
}

#[test]
fn every_cut_and_every_changed_byte_is_noticed() {
    let dir = tempfile::tempdir().unwrap();
    write(dir.path(), &value(1)).unwrap();
    let path = dir.path().join(FILE);
    let whole = fs::read(&path).unwrap();
    for at in 0..whole.len() {
        fs::write(&path, &whole[..at]).unwrap();
        assert!(matches!(read::<Value>(dir.path()), Err(CheckpointError::Damaged { .. })), "cut at {at}");
        let mut changed = whole.clone();
        changed[at] ^= 1;
        fs::write(&path, changed).unwrap();
        match (at, read::<Value>(dir.path())) {
            (8..12, Err(CheckpointError::Version { found, .. })) => assert_ne!(found, CHECKPOINT_VERSION),
            (_, other) => assert!(matches!(other, Err(CheckpointError::Damaged { .. })), "byte {at}"),
        }
    }
}

#[test]
fn a_failed_write_keeps_the_old_one() {
    let dir = tempfile::tempdir().unwrap();
    write(dir.path(), &value(1)).unwrap();
    // A directory in the place of the temporary file: creating it fails, whoever the user is.
    fs::create_dir(dir.path().join(format!(".{FILE}.part"))).unwrap();
    assert!(matches!(write(dir.path(), &value(2)), Err(CheckpointError::Io { doing: "write", .. })));
    assert_eq!(read::<Value>(dir.path()).unwrap(), value(1));
}

fn file(format: u32, versions: &Versions) -> Vec<u8> {
    let mut payload = Vec::new();
    append_named(&mut payload, versions).unwrap();
    append_named(&mut payload, &value(1)).unwrap();
    [head(format, payload.len() as u64, of_bytes(&payload)), payload].concat()
}

#[test]
fn a_newer_release_is_refused_by_name() {
    let current = || Versions::current(Content::Simulation);
    let open = |format, versions| decode::<Value>(FILE.into(), &file(format, &versions));
    for format in [CHECKPOINT_VERSION, CHECKPOINT_VERSION + 1] {
        let error = open(format, Versions { hcddl_version: "10.0.0".into(), ..current() }).unwrap_err();
        assert!(error.to_string().contains("`checkpoint.bin` was written by hcddl 10.0.0"), "{error}");
    }
    for versions in [
        Versions { node_state: NODE_STATE + 1, ..current() },
        Versions { simulator_state: Some(SIMULATOR_STATE + 1), ..current() },
    ] {
        assert!(matches!(open(CHECKPOINT_VERSION, versions), Err(CheckpointError::Newer { .. })));
    }
    assert!(matches!(open(12, current()), Err(CheckpointError::Version { found: 12, .. })));
    assert!(open(CHECKPOINT_VERSION, Versions { hcddl_version: "0.0.9".into(), ..current() }).is_ok());
}

#[test]
fn a_deployed_node_does_not_depend_on_the_simulator_version() {
    let dir = tempfile::tempdir().unwrap();
    Content::Node.write(dir.path(), &value(1)).unwrap();
    let versions: Versions = from_named(&fs::read(dir.path().join(FILE)).unwrap()[HEAD..]).unwrap();
    assert_eq!((versions.node_state, versions.simulator_state), (NODE_STATE, None));
}

#[test]
fn an_added_field_needs_no_migration() {
    #[derive(Serialize)]
    struct Before {
        round: u64,
        cursor: u64,
    }
    #[derive(Debug, PartialEq, Deserialize)]
    struct After {
        #[serde(default)]
        added: Vec<u64>,
        cursor: u64,
        round: u64,
    }
    let dir = tempfile::tempdir().unwrap();
    write(dir.path(), &Before { round: 3, cursor: 7 }).unwrap();
    assert_eq!(read::<After>(dir.path()).unwrap(), After { added: vec![], cursor: 7, round: 3 });
}

#[test]
fn tensors_and_bytes_are_raw_blocks_that_keep_every_bit() {
    use hcddl_domain::Params;
    let bits = [0x8000_0000_u32, 0x7fa0_0001, 1, 0x3f80_0000].repeat(250);
    let state = (Params::new(bits.iter().copied().map(f32::from_bits).collect()), vec![255_u8; 1000]);
    let mut bytes = Vec::new();
    append_named(&mut bytes, &state).unwrap();
    assert!(bytes.len() < 5000 + 32, "{} bytes", bytes.len());
    let (tensor, payload): (Params, Vec<u8>) = from_named(&bytes).unwrap();
    assert!(tensor.values().unwrap().iter().map(|value| value.to_bits()).eq(bits));
    assert_eq!(payload, state.1);
}

#[test]
fn old_layouts_bound_lengths_and_nesting() {
    let read = |root, bytes: &[u8]| FORMAT_26.read(root, bytes, |_, _| {}).unwrap_err();
    assert_eq!(read("OptState", &[0xff; 64]), LayoutError::Truncated);
    assert_eq!(read("OptState", &[0; 20]), LayoutError::Trailing(4));
    assert_eq!(read("NodeState", &[0xff; 64]), LayoutError::Invalid("variant"));
    let empty_reliable_wrapper = [&[2, 0, 0, 0][..], &[0; 48]].concat();
    assert_eq!(read("NodeState", &empty_reliable_wrapper.repeat(10_000)), LayoutError::TooDeep);
}
