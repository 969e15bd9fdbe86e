//! The throttling flags of a Raspberry Pi's firmware.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// Reads the flags from the firmware's sysfs file, which current kernels lack, else from `vcgencmd`, else from hwmon.
#[derive(Debug)]
pub(super) struct Throttling {
    sysfs: PathBuf,
    vcgencmd: PathBuf,
    /// The pending `vcgencmd`. It is collected at the next sample, so that hanging firmware cannot block the supervisor.
    query: Option<Child>,
}

impl Throttling {
    pub fn new(sysfs: &Path, vcgencmd: &Path) -> Self {
        let mut throttling = Self { sysfs: sysfs.to_owned(), vcgencmd: vcgencmd.to_owned(), query: None };
        if throttling.firmware_file().is_none() {
            throttling.ask();
        }
        throttling
    }

    pub fn read(&mut self) -> Option<u32> {
        self.firmware_file().or_else(|| self.answer()).or_else(|| self.undervoltage())
    }

    fn firmware_file(&self) -> Option<u32> {
        flags(&fs::read_to_string(self.sysfs.join("devices/platform/soc/soc:firmware/get_throttled")).ok()?)
    }

    fn ask(&mut self) {
        let mut command = Command::new(&self.vcgencmd);
        command.arg("get_throttled").stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
        self.query = command.spawn().ok();
    }

    /// A command that fails, as it does for users outside the group `video`, is not run again.
    fn answer(&mut self) -> Option<u32> {
        self.query.as_mut()?.try_wait().ok()??;
        let output = self.query.take()?.wait_with_output().ok()?;
        let answer = flags(String::from_utf8_lossy(&output.stdout).strip_prefix("throttled=0x")?)?;
        self.ask();
        Some(answer)
    }

    /// hwmon knows only bit 0.
    fn undervoltage(&self) -> Option<u32> {
        let mut sensors =
            fs::read_dir(self.sysfs.join("class/hwmon")).ok()?.flatten().map(|entry| entry.path());
        let is_firmware =
            |dir: &PathBuf| fs::read_to_string(dir.join("name")).is_ok_and(|name| name.trim() == "rpi_volt");
        flags(&fs::read_to_string(sensors.find(is_firmware)?.join("in0_lcrit_alarm")).ok()?)
    }
}

impl Drop for Throttling {
    fn drop(&mut self) {
        // It has inherited the host's lock.
        if let Some(query) = &mut self.query {
            let _ = query.kill();
        }
    }
}

fn flags(hex: &str) -> Option<u32> {
    u32::from_str_radix(hex.trim(), 16).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_detailed_source_is_used() {
        let folder = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| {
            let path = folder.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        };
        let read = |answer: &str| {
            let mut throttling = Throttling::new(folder.path(), &folder.path().join("absent"));
            let query = Command::new("echo").arg(answer).stdout(Stdio::piped()).spawn().unwrap();
            throttling.query.insert(query).wait().unwrap();
            throttling.read()
        };
        assert_eq!(read("VCHI initialization failed"), None);
        write("class/hwmon/hwmon0/name", "cpu_thermal\n");
        write("class/hwmon/hwmon1/name", "rpi_volt\n");
        write("class/hwmon/hwmon1/in0_lcrit_alarm", "1\n");
        assert_eq!(read("VCHI initialization failed"), Some(1));
        assert_eq!(read("throttled=0x50005"), Some(0x50005));
        write("devices/platform/soc/soc:firmware/get_throttled", "e0000\n");
        assert_eq!(read("throttled=0x50005"), Some(0xe0000));
    }
}
