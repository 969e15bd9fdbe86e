//! What a bug report needs to know about a machine. The result is meant to be published.

use hcddl_learn::kernels::Isa;
use serde_json::{Map, Value};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Only these variables are shown with their values. Any other may hold a token or an address with a password.
const HARMLESS: [&str; 5] =
    ["HCDDL_KERNELS", "HCDDL_LOG", "HCDDL_MEMORY_CHECK", "HF_HUB_OFFLINE", "OMP_NUM_THREADS"];

/// A fact that this system does not reveal is left out.
pub(super) fn gather() -> Map<String, Value> {
    let system = rustix::system::uname();
    let kernel =
        [system.sysname(), system.release(), system.machine()].map(|part| part.to_string_lossy()).join(" ");
    let available: Vec<&str> = Isa::available().iter().map(|isa| isa.name()).collect();
    let text = |text: Option<String>| Value::from(text);
    let megabytes = |key| Value::from(kibibytes("/proc/meminfo", key).map(|size| size * 1024 / 1_000_000));
    let millidegrees =
        read("/sys/class/thermal/thermal_zone0/temp").and_then(|text| text.parse::<i64>().ok());
    let facts: [(&str, Value); _] = [
        ("target", env!("HCDDL_BUILD_TARGET").into()),
        ("build", if cfg!(debug_assertions) { "debug" } else { "release" }.into()),
        ("program", text(hcddl_files::program().ok().map(without_home))),
        (
            "os",
            text(
                field("/etc/os-release", "PRETTY_NAME").or_else(|| first_line("sw_vers", "-productVersion")),
            ),
        ),
        ("os_kernel", kernel.into()),
        ("board", text(read("/proc/device-tree/model"))),
        (
            "processor",
            text(field("/proc/cpuinfo", "model name").or_else(|| field("/proc/cpuinfo", "CPU part"))),
        ),
        ("cores", std::thread::available_parallelism().map(usize::from).ok().into()),
        ("instruction_set", Isa::best().name().into()),
        ("instruction_sets", available.join(", ").into()),
        ("memory_mb", megabytes("MemTotal")),
        ("memory_free_mb", megabytes("MemAvailable")),
        ("page_kib", kibibytes("/proc/self/smaps", "KernelPageSize").into()),
        (
            "disk_free_mb",
            rustix::fs::statvfs(".")
                .ok()
                .map(|disk| disk.f_bavail.saturating_mul(disk.f_frsize) / 1_000_000)
                .into(),
        ),
        ("temperature_c", millidegrees.map(|value| value / 1000).into()),
        ("undervoltage", undervoltage().into()),
        ("data_directory", text(hcddl_plan::scenario::data_files::fetch_dir().map(without_home))),
        ("model_cache", without_home(hcddl_download::hub::Hub::from_env().cache().to_owned()).into()),
        ("ssh", text(first_line("ssh", "-V"))),
        ("python", text(first_line("python3", "--version"))),
        ("variables", text(variables())),
    ];
    facts
        .into_iter()
        .filter(|(_, value)| !value.is_null())
        .map(|(name, value)| (name.to_owned(), value))
        .collect()
}

fn read(path: impl AsRef<Path>) -> Option<String> {
    Some(std::fs::read_to_string(path).ok()?.trim_end_matches(['\0', '\n']).to_owned())
}

/// The value in a line `KEY: VALUE` or `KEY="VALUE"`.
fn field(path: &str, key: &str) -> Option<String> {
    read(path)?
        .lines()
        .find_map(|line| Some(line.strip_prefix(key)?.trim_matches([':', '=', '"', ' ', '\t']).to_owned()))
}

fn kibibytes(path: &str, key: &str) -> Option<u64> {
    field(path, key)?.strip_suffix(" kB")?.parse().ok()
}

/// A weak power supply slows a Raspberry Pi down.
fn undervoltage() -> Option<bool> {
    let mut sensors = std::fs::read_dir("/sys/class/hwmon").ok()?.flatten().map(|entry| entry.path());
    let sensor = sensors.find(|sensor| read(sensor.join("name")).as_deref() == Some("rpi_volt"))?;
    Some(read(sensor.join("in0_lcrit_alarm"))? != "0")
}

fn first_line(program: &str, argument: &str) -> Option<String> {
    let output =
        Command::new(program).arg(argument).output().ok().filter(|output| output.status.success())?;
    String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).lines().next().map(str::to_owned)
}

/// The home directory would give away the user's name.
fn without_home(path: PathBuf) -> String {
    let short =
        std::env::home_dir().and_then(|home| Some(Path::new("~").join(path.strip_prefix(home).ok()?)));
    short.unwrap_or(path).display().to_string()
}

fn variables() -> Option<String> {
    let describe = |name: String| {
        if HARMLESS.contains(&name.as_str()) {
            return Some(format!("{name}={}", std::env::var(&name).ok()?));
        }
        let matters = ["HCDDL_", "HF_", "SSL_CERT_"].iter().any(|prefix| name.starts_with(prefix));
        (matters || name.to_uppercase().ends_with("_PROXY")).then_some(name)
    };
    let mut set: Vec<String> =
        std::env::vars_os().filter_map(|(name, _)| describe(name.into_string().ok()?)).collect();
    set.sort();
    (!set.is_empty()).then(|| set.join(", "))
}
