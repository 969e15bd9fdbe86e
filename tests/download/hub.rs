use super::*;
use hcddl_download::hub::{Hub, HubError, Snapshot};
use serde_json::json;
use sha2::{Digest, Sha256};
use std::fs;
use std::path::Path;

const COMMIT: &str = "0123456789abcdef0123456789abcdef01234567";

fn content(file: &str) -> Vec<u8> {
    let header = json!({file: {"dtype": "F32", "shape": [100], "data_offsets": [0, 400]}}).to_string();
    match file {
        "config.json" => b"{}".to_vec(),
        _ if file.ends_with(".safetensors") => {
            [&(header.len() as u64).to_le_bytes(), header.as_bytes(), &[0; 400]].concat()
        }
        _ => json!({"name": file, "weight_map": {"x": "b.safetensors", "y": "a.safetensors"}})
            .to_string()
            .into(),
    }
}

fn etag(file: &str) -> String {
    // From `git hash-object`.
    if file == "config.json" {
        "9e26dfeeb6e641a33dae4961196235bdb965b21b".into()
    } else {
        hcddl::domain::text::hex(&Sha256::digest(content(file)))
    }
}

fn listing(files: &str) -> Vec<u8> {
    let siblings: Vec<_> = files.split(' ').map(|file| json!({"rfilename": file})).collect();
    reply(200, "", json!({"id": "org/model", "sha": COMMIT, "siblings": siblings}).to_string().as_bytes())
}

/// As on the real Hub, weights are behind a redirect to another server.
fn answer(path: &str, storage: &str) -> Vec<u8> {
    match path.split('/').skip(1).collect::<Vec<_>>()[..] {
        ["api", .., "v9"] => reply(404, "X-Error-Code: RevisionNotFound\r\n", b""),
        ["api", .., "absent", _, _] => reply(401, "", b""),
        ["api", .., "pickled", _, _] => listing("config.json pytorch_model.bin"),
        ["api", .., "sharded", _, _] => {
            listing("config.json model.safetensors.index.json a.safetensors b.safetensors c.safetensors")
        }
        ["api", ..] => listing(
            "config.json tokenizer.json chat_template.jinja model.safetensors pytorch_model.bin code.py",
        ),
        [_, "gated", ..] => reply(403, "X-Error-Code: GatedRepo\r\n", b""),
        [.., file] => {
            let (etag, bytes, commit) = (etag(file), content(file), format!("X-Repo-Commit: {COMMIT}\r\n"));
            if file.ends_with(".safetensors") {
                let size = bytes.len();
                reply(
                    302,
                    &format!(
                        "{commit}X-Linked-Etag: \"{etag}\"\r\nX-Linked-Size: {size}\r\nLocation: {storage}{path}\r\n"
                    ),
                    b"",
                )
            } else {
                reply(200, &format!("{commit}ETag: W/\"{etag}\"\r\n"), &bytes)
            }
        }
        [] => unreachable!(),
    }
}

struct World {
    home: tempfile::TempDir,
    hub: Server,
    storage: Server,
}

impl World {
    fn new() -> Self {
        let storage = Server::start(|path, head| {
            let mut bytes = content(path.rsplit('/').next().unwrap());
            bytes[200] = path.contains("corrupt").into();
            if head.contains("bytes=300-") {
                reply(206, "Content-Range: bytes 300-\r\n", &bytes[300..])
            } else {
                reply(200, "", &bytes)
            }
        });
        let url = storage.url.replace("127.0.0.1", "localhost");
        Self {
            home: tempfile::tempdir().unwrap(),
            hub: Server::start(move |path, _| answer(path, &url)),
            storage,
        }
    }

    fn variables(&self) -> [(&str, &str); 2] {
        [("HF_HOME", self.home.path().to_str().unwrap()), ("HF_ENDPOINT", &self.hub.url)]
    }

    fn client(&self, variables: &[(&str, &str)]) -> Hub {
        Hub::from_variables(&|name| lookup(variables, name).or_else(|| lookup(&self.variables(), name)))
    }

    fn get(
        &self,
        from: &str,
        revision: Option<&str>,
        variables: &[(&str, &str)],
    ) -> Result<Snapshot, HubError> {
        self.client(variables).snapshot(from, revision, &mut |_, _, _| ())
    }
}

fn names(paths: &[std::path::PathBuf]) -> String {
    paths.iter().map(|path| path.file_name().unwrap().to_str().unwrap()).collect::<Vec<_>>().join(" ")
}

#[test]
fn a_model_is_downloaded_once_and_then_needs_no_network() {
    let world = World::new();
    assert_eq!(fs::read(world.client(&[]).config("org/model", None).unwrap()).unwrap(), b"{}");
    assert_eq!(world.storage.heard(), "");
    let [model, twin] = std::thread::scope(|scope| {
        [0; 2]
            .map(|_| scope.spawn(|| world.get("org/model", None, &[]).unwrap()))
            .map(|thread| thread.join().unwrap())
    });
    assert_eq!((&model, model.commit.as_deref()), (&twin, Some(COMMIT)));
    assert_eq!(names(&model.files), "config.json tokenizer.json chat_template.jinja model.safetensors");
    assert_eq!(world.storage.heard().matches("GET").count(), 1);
    world.hub.heard();
    let down = Server::start(|_, _| Vec::new());
    assert_eq!(world.get("org/model", Some(COMMIT), &[]).unwrap(), model);
    assert_eq!(world.get("org/model", None, &[("HF_HUB_OFFLINE", "True")]).unwrap(), model);
    assert_eq!(world.get("org/model", None, &[("HF_ENDPOINT", &down.url)]).unwrap(), model);
    assert_eq!(world.get(model.folder.to_str().unwrap(), None, &[]).unwrap().files, model.files);
    refused(world.get("org/other", None, &[("HF_HUB_OFFLINE", "1")]), "downloads are off");
    refused(world.get("org/other", None, &[("HF_ENDPOINT", &down.url)]), "check the network");
    assert_eq!(world.hub.heard(), "");
}

#[test]
fn shards_are_found_by_their_index_and_resumed() {
    let world = World::new();
    let blobs = world.home.path().join("own/models--org--sharded/blobs");
    fs::create_dir_all(&blobs).unwrap();
    fs::write(blobs.join(etag("a.safetensors") + ".incomplete"), &content("a.safetensors")[..300]).unwrap();
    let hub = world.client(&[("HOME", world.home.path().to_str().unwrap()), ("HF_HUB_CACHE", "~/own")]);
    let mut seen = Vec::new();
    let model = hub
        .snapshot("org/sharded", Some("refs/pr/1"), &mut |file, done, _| {
            seen.extend((file == "a.safetensors").then_some(done))
        })
        .unwrap();
    assert_eq!((names(&model.weights).as_str(), seen[0]), ("a.safetensors b.safetensors", 300));
    assert_eq!(hub.offline().snapshot("org/sharded", Some("refs/pr/1"), &mut |_, _, _| ()).unwrap(), model);
}

#[test]
fn the_token_goes_to_the_hub_alone() {
    let world = World::new();
    fs::write(world.home.path().join("token"), "secret-file\n").unwrap();
    for (name, variable, sent) in
        [("org/a", "", "Bearer secret-file"), ("org/b", "secret-variable", "Bearer secret-variable")]
    {
        world.get(name, None, &[("HF_TOKEN", variable)]).unwrap();
        let (hub, storage) = (world.hub.heard(), world.storage.heard());
        assert_eq!(hub.matches(sent).count(), hub.matches("HTTP/1.1").count());
        assert!(storage.contains("GET") && !storage.contains("secret"), "{storage}");
    }
    // Another port is another origin.
    let target = world.hub.url.clone();
    let front = Server::start(move |path, _| reply(307, &format!("Location: {target}{path}\r\n"), b""));
    world.get("org/c", None, &[("HF_ENDPOINT", &front.url)]).unwrap();
    assert!(front.heard().contains("secret") && !world.hub.heard().contains("secret"));
}

#[test]
fn each_obstacle_has_its_own_error() {
    let world = World::new();
    for (name, revision, part) in [
        ("org/absent", None, "neither a folder nor a model at"),
        ("org/gated", None, "is gated; request access"),
        ("org/pickled", None, "only as a pickle (pytorch_model.bin)"),
        ("org/corrupt", None, "has the checksum"),
        ("org/model", Some("v9"), "no revision `v9`"),
        ("org/model", Some("../x"), "no revision `../x`"),
        ("./absent", None, "nor a Hugging Face model name"),
        (".", Some("main"), "has no revisions"),
        (".", None, "has no config.json"),
    ] {
        refused(world.get(name, revision, &[("HF_TOKEN", "secret")]), part);
    }
    assert_eq!(fs::read_dir(world.home.path().join("hub/models--org--corrupt/blobs")).unwrap().count(), 3);
    let file = tempfile::NamedTempFile::new().unwrap();
    refused(
        world.get("org/model", None, &[("HF_HUB_CACHE", file.path().to_str().unwrap())]),
        "move the cache",
    );
}

#[test]
fn a_damaged_file_is_named_offline_and_replaced_online() {
    let world = World::new();
    let (model, whole) = (world.get("org/model", None, &[]).unwrap(), content("model.safetensors"));
    for (file, bytes, part) in [
        ("model.safetensors", &whole[..300], "is truncated: it has 300 bytes"),
        ("model.safetensors", &whole[..20], "ends in its header"),
        ("model.safetensors", b"version https", "Git LFS pointer"),
        ("tokenizer.json", b"{\"a\":", "is truncated"),
    ] {
        fs::write(model.folder.join(file), bytes).unwrap();
        refused(world.get(model.folder.to_str().unwrap(), None, &[]), part);
        refused(world.get("org/model", None, &[("HF_HUB_OFFLINE", "1")]), part);
        world.get("org/model", Some(COMMIT), &[]).unwrap();
        assert_eq!(fs::read(model.folder.join(file)).unwrap(), content(file));
    }
}

#[test]
#[ignore = "needs Python: run scripts/python.sh"]
fn the_cache_is_shared_with_huggingface_hub() {
    let world = World::new();
    let ours = world.get("org/ours", None, &[]).unwrap();
    let script = "
import huggingface_hub as hub
print(hub.hf_hub_download('org/ours', 'model.safetensors', local_files_only=True))
for file in ['config.json', 'model.safetensors']:
    hub.hf_hub_download('org/theirs', file)
cache = hub.scan_cache_dir()
assert len(cache.repos) == 2 and not cache.warnings, cache
";
    let mut python =
        std::process::Command::new(crate::python::interpreter(Path::new(env!("CARGO_MANIFEST_DIR"))));
    let output = python
        .args(["-c", script])
        .env_clear()
        .envs(world.variables())
        .env("HF_HUB_DISABLE_TELEMETRY", "1")
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert_eq!(Path::new(String::from_utf8(output.stdout).unwrap().trim()), ours.weights[0]);
    world.storage.heard();
    assert_eq!(world.get("org/theirs", None, &[("HF_HUB_OFFLINE", "1")]).unwrap().files.len(), 2);
    assert_eq!(world.get("org/theirs", Some(COMMIT), &[]).unwrap().files.len(), 4);
    assert_eq!(world.storage.heard(), "");
}

#[test]
fn the_hub_is_given_its_pause_and_quoted() {
    let world = World::new();
    let (first, storage) = (std::sync::OnceLock::new(), world.storage.url.clone());
    let limited =
        Server::start(move |path, _| match first.get_or_init(std::time::Instant::now).elapsed().as_secs() {
            0..2 => reply(429, "RateLimit: \"api\";r=0;t=1\r\n", b""),
            _ => answer(path, &storage),
        });
    world.get("org/model", None, &[("HF_ENDPOINT", &limited.url)]).unwrap();
    for (status, header, part) in [
        (401, "X-Error-Message: This token has expired\r\n", "This token has expired; check"),
        (401, "X-Error-Message: Invalid username or password.\r\n", "neither a folder nor a model"),
        (429, "Retry-After: 86399\r\n", "a pause of 86400 s"),
    ] {
        let hub = Server::start(move |_, _| reply(status, header, b""));
        refused(world.get("org/other", None, &[("HF_ENDPOINT", &hub.url)]), part);
    }
}
