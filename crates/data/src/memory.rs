//! Refuses allocations that cannot succeed. Linux grants them and kills the process later, so trying is not enough.

use hcddl_domain::OptionError;
use serde::de::{Deserialize, Deserializer, Error, SeqAccess, Visitor};
use std::path::Path;

/// Smaller requests are not worth reading the limits for.
const UNCHECKED_BYTES: u64 = 16 << 20;
/// A damaged file rarely has so many values after a wrong length.
const TRUSTED_LEN: usize = 1 << 18;

/// Checks that this process can hold `bytes` more for `what`, such as "the model".
///
/// # Errors
/// [`OptionError`] with the need and the limit.
pub fn ensure(bytes: u64, what: &str) -> Result<(), OptionError> {
    if bytes <= UNCHECKED_BYTES || std::env::var_os("HCDDL_MEMORY_CHECK").is_some_and(|value| value == "off")
    {
        return Ok(());
    }
    let (room, source) = room(&|path| std::fs::read_to_string(path).ok());
    if bytes <= room {
        return Ok(());
    }
    let message =
        format!("{what} would need about {} of memory, but {source} leaves {}", size(bytes), size(room));
    let hint = "make it smaller or use a larger machine; HCDDL_MEMORY_CHECK=off tries anyway".to_owned();
    Err(OptionError { hint, ..OptionError::new("", message, "") })
}

/// An empty vector with room for `len` values.
pub fn with_room<T>(len: u64, what: &str) -> Result<Vec<T>, OptionError> {
    let mut values = Vec::new();
    reserve(&mut values, len, what)?;
    Ok(values)
}

/// Makes room for `len` more values in a vector whose final length is unknown.
pub(crate) fn grow(values: &mut Vec<f32>, len: usize, what: &str) -> Result<(), OptionError> {
    if values.capacity() - values.len() >= len {
        Ok(())
    } else {
        reserve(values, values.len().max(len) as u64, what)
    }
}

/// Reads a long list into one allocation. Serde distrusts its length, and would grow the vector by copying.
pub(crate) fn exact<'de, D: Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<Vec<T>, D::Error> {
    struct Exact<T>(Vec<T>);

    impl<'de, T: Deserialize<'de>> Visitor<'de> for Exact<T> {
        type Value = Vec<T>;

        fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str("a list of numbers")
        }

        fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> Result<Vec<T>, A::Error> {
            while let Some(value) = list.next_element()? {
                self.0.push(value);
                if self.0.len() == TRUSTED_LEN {
                    reserve(&mut self.0, list.size_hint().unwrap_or(0) as u64, "the samples")
                        .map_err(A::Error::custom)?;
                }
            }
            Ok(self.0)
        }
    }

    from.deserialize_seq(Exact(Vec::new()))
}

fn reserve<T>(values: &mut Vec<T>, len: u64, what: &str) -> Result<(), OptionError> {
    let bytes = len.saturating_mul(size_of::<T>() as u64);
    ensure(bytes, what)?;
    values.try_reserve_exact(len as usize).map_err(|_| {
        OptionError::new("", format!("cannot allocate {} of memory for {what}", size(bytes)), "")
    })
}

fn size(bytes: u64) -> String {
    match bytes {
        0..1_000_000_000 => format!("{} MB", bytes / 1_000_000),
        _ => format!("{:.1} GB", bytes as f64 / 1e9),
    }
}

/// The bytes left under the tightest limit, and its name. Other processes are ignored, so that a refusal is repeatable.
fn room(read: &dyn Fn(&Path) -> Option<String>) -> (u64, &'static str) {
    let field = |file: &str, key: &str| -> Option<u64> {
        read(Path::new(file))?
            .lines()
            .find_map(|line| line.strip_prefix(key)?.split_whitespace().next()?.parse().ok())
    };
    // zram swaps into the same memory, and weights hardly compress.
    let swaps = read(Path::new("/proc/swaps")).unwrap_or_default();
    let on_disk = swaps.lines().filter(|line| !line.starts_with("/dev/zram"));
    let swap =
        1024 * on_disk.filter_map(|line| line.split_whitespace().nth(2)?.parse::<u64>().ok()).sum::<u64>();
    let limits = [
        (field("/proc/meminfo", "MemTotal:").map(|total| total * 1024 + swap), "this machine"),
        (cgroup_limit(read, swap), "the cgroup's limit"),
        (field("/proc/self/limits", "Max address space"), "`ulimit -v`"),
        (field("/proc/self/limits", "Max data size"), "`ulimit -d`"),
    ];
    let known = limits.into_iter().filter_map(|(limit, source)| Some((limit?, source)));
    let (limit, source) = known.fold((isize::MAX as u64, "the address space"), Ord::min);
    (limit.saturating_sub(field("/proc/self/status", "RssAnon:").unwrap_or(0) * 1024), source)
}

/// With as much of the machine's swap as the group may use.
fn cgroup_limit(read: &dyn Fn(&Path) -> Option<String>, swap: u64) -> Option<u64> {
    let groups = read(Path::new("/proc/self/cgroup"))?;
    let least = |root: &str, group: &str, file: &str| {
        let files = Path::new(group).ancestors().map(|group| Path::new(root).join(group).join(file));
        files.filter_map(|file| read(&file)?.trim().parse::<u64>().ok()).min()
    };
    let limit = |line: &str| -> Option<u64> {
        if let Some(group) = line.strip_prefix("0::/") {
            let [memory, own_swap] =
                ["memory.max", "memory.swap.max"].map(|file| least("/sys/fs/cgroup", group, file));
            return Some(memory?.saturating_add(swap.min(own_swap.unwrap_or(swap))));
        }
        let group = line.split_once(":memory:/")?.1;
        let [memory, both] = ["memory.limit_in_bytes", "memory.memsw.limit_in_bytes"]
            .map(|file| least("/sys/fs/cgroup/memory", group, file));
        Some(memory?.saturating_add(swap).min(both.unwrap_or(u64::MAX)))
    };
    groups.lines().filter_map(limit).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zram_is_no_further_memory() {
        let read = |path: &Path| match path.to_str()? {
            "/proc/meminfo" => Some("MemTotal: 100 kB\nSwapTotal: 70 kB\n".to_owned()),
            "/proc/swaps" => {
                Some("Filename Type Size\n/dev/zram0 partition 50\n/var/swap file 20\n".to_owned())
            }
            _ => None,
        };
        assert_eq!(room(&read), (120 * 1024, "this machine"));
    }

    #[test]
    fn the_limit_of_a_parent_cgroup_counts() {
        let files = [
            ("/proc/meminfo", "MemTotal: 100 kB\nSwapTotal: 0 kB\n"),
            ("/proc/self/limits", "Max address space unlimited unlimited bytes\n"),
            ("/proc/self/status", "RssAnon: 1 kB\n"),
            ("/proc/self/cgroup", "0::/a/b\n"),
            ("/sys/fs/cgroup/a/b/memory.max", "max\n"),
            ("/sys/fs/cgroup/a/memory.max", "5024\n"),
        ];
        let read =
            |path: &Path| files.iter().find(|file| Path::new(file.0) == path).map(|file| file.1.to_owned());
        assert_eq!(room(&read), (4000, "the cgroup's limit"));
    }
}
