//! Devices by name.
//!
//! `gflops` is what the fastest f32 matrix products reach with all cores, and `memory` the rate of memcpy on one thread
//! (bytes copied, so that twice as many move). What our kernels make of these is the table of efficiencies that was
//! measured on an x86-64 machine (`hcddl profile --device` measures one's own); its sets of data are compared with
//! `cache`. Where the figures are from, with what a step on such a board may be off by ("error"), since owners of the same
//! board differ by up to 2.6 times (top500-benchmark, issue 90) and no table was measured on one:
//!
//! | device | Gflop/s | memory | error of a step |
//! |---|---|---|---|
//! | Pi Zero 2 W | ncnn r18 10.3 with Winograd, less a third; HPL (.37) starves for memory | sbc-bench 1.3 | 2 times |
//! | Pi 3B+ | ncnn r18 13.4, less a quarter | sbc-bench 1.1-1.2 | 2 times |
//! | Pi 4B | twice HPL fp64 11.9 (top500-benchmark be7b678), less a tenth | sbc-bench 2.3-2.6 | 1.6 times |
//! | Pi 5 | twice HPL fp64 30.2-35.2, less a tenth | sbc-bench 5.3-6.0 | 1.6 times |
//! | Jetson Nano | ncnn r18 on its CPU 44 with Winograd, less two fifths | sbc-bench 3.7-4.1 | 1.8 times |
//! | mini PC (N100) | twice HPL fp64 37-63 (by its power limit) | (assumed) | 2 times |
//! | PC (i5-7400T) | twice HPL fp64 72.5 | (assumed) | 1.5 times |
//!
//! Energy has three components. Board idle (`idle_watts`) and CPU load above it (`load_watts` less `idle_watts`): Pi 4B
//! 3.1 and 6.1 W by its documentation, wall readings 3.0 and 6.3; Pi 5 12 W under HPL (top500-benchmark: 11-12.7); Jetson
//! Nano on its CPU 3.5 W above 1.9 W (an owner's readings; its 10 W mode is the module with its GPU); PC 41 W under HPL.
//! Network card (`joules_per_byte`): 3 nJ a byte on Ethernet, some 3 W of a pair of ports at 1 Gb/s; 100 nJ on WiFi, some
//! 0.5 W at 40 Mb/s; both (assumed).
//!
//! (assumed), without any source: jitters, overheads (some tens of microseconds to wake a thread and start a job on a PC,
//! scaled by clock), joules per byte; idle power of the Pi 5 and the PC, both powers of the mini PC; memory of the mini PC
//! and the PC.

use super::{Efficiency, Limits, Profile, RAM, SlowPhase, Thermal, shipped};
use crate::net::Distribution;
use crate::net::profile::LinkProfile;
use hcddl_domain::units::{Bytes, Duration, Rate};
use hcddl_domain::{Build, Choice, Name, OptionError, Pick, Pluggable, Row, Table, Tables, options};
use serde::Deserialize;
use serde_json::Value;
use std::sync::Arc;

/// Makes a device from its options.
pub type BuildDevice = Build<Profile>;

impl Pluggable for Profile {
    type Build = BuildDevice;
    const KIND: &'static str = "device";
    const LIST: &'static str = "devices";
}

/// The numbers of a device, as a scenario would write them.
struct Numbers {
    name: &'static str,
    summary: &'static str,
    example: &'static str,
    positional: &'static [&'static str],
    gflops: f64,
    threads: u32,
    /// Empty for infinite.
    memory: &'static str,
    /// Bytes of the last cache.
    cache: f64,
    overhead: &'static str,
    jitter: f64,
    idle_watts: f64,
    load_watts: f64,
    joules_per_byte: f64,
    nic: &'static str,
    /// What part of `gflops` training reaches; `None`: as the table of efficiencies says.
    utilisation: Option<f64>,
}

macro_rules! numbers {
    ($name:literal, $summary:literal, $gflops:literal, $threads:literal, $memory:literal, $cache:literal, $overhead:literal, $jitter:literal,
     $idle:literal, $load:literal, $joules:literal, $nic:literal) => {
        Numbers {
            name: $name,
            summary: $summary,
            example: concat!(
                "{name: ",
                $name,
                ", gflops: ",
                $gflops,
                ", threads: ",
                $threads,
                ", memory: ",
                $memory,
                ", cache: ",
                $cache,
                ", overhead: ",
                $overhead,
                ", jitter: ",
                $jitter,
                ", cores: 1, idle_watts: ",
                $idle,
                ", load_watts: ",
                $load,
                ", joules_per_byte: ",
                $joules,
                ", nic: ",
                $nic,
                "}"
            ),
            positional: &[],
            gflops: $gflops,
            threads: $threads,
            memory: $memory,
            cache: $cache,
            overhead: $overhead,
            jitter: $jitter,
            idle_watts: $idle,
            load_watts: $load,
            joules_per_byte: $joules,
            nic: $nic,
            utilisation: None,
        }
    };
}

/// For theory: no time but what is asked for, no energy, no network.
const IDEAL: Numbers = Numbers {
    name: "instant",
    summary: "an ideal device whose computation takes no time or energy",
    example: "{name: instant, overhead: 0ms, cores: 1, idle_watts: 0, load_watts: 0, nic: ideal}",
    positional: &[],
    gflops: f64::INFINITY,
    threads: 1,
    memory: "",
    cache: 1e6,
    overhead: "0ms",
    jitter: 0.0,
    idle_watts: 0.0,
    load_watts: 0.0,
    joules_per_byte: 0.0,
    nic: "ideal",
    utilisation: None,
};

/// name, summary, Gflop/s, threads, memory, cache, overhead of a job, jitter, idle and load watts, joules per byte, network
#[rustfmt::skip]
const ROWS: &[Numbers] = &[
    numbers!("pi-zero-2w", "Raspberry Pi Zero 2 W, 4 x A53 at 1.0 GHz; Gflop/s from ncnn, memory and power from owners; a \
                            step may be off by 2 times",
             7.0, 4, "1.3GB/s", 0.5e6, "300us", 0.1, 0.6, 2.1, 1e-7, "wifi4"),
    numbers!("pi-3b-plus", "Raspberry Pi 3B+, 4 x A53 at 1.4 GHz; Gflop/s from ncnn, memory from sbc-bench, power from \
                            PiDramble; a step may be off by 2 times",
             10.0, 4, "1.15GB/s", 0.5e6, "200us", 0.1, 1.9, 5.1, 3e-9, "lan-3b-plus"),
    numbers!("pi-4b", "Raspberry Pi 4B, 4 x A72 at 1.8 GHz (18 Gflop/s at 1.5 GHz); Gflop/s from HPL (top500-benchmark), \
                       memory from sbc-bench, power from its documentation; a step may be off by 1.6 times",
             22.0, 4, "2.45GB/s", 1e6, "100us", 0.1, 3.1, 6.1, 3e-9, "lan-gige"),
    numbers!("pi-5", "Raspberry Pi 5 with a fan, 4 x A76 at 2.4 GHz; Gflop/s and power from HPL (top500-benchmark), \
                      memory from sbc-bench; a step may be off by 1.6 times",
             62.0, 4, "5.6GB/s", 2e6, "50us", 0.03, 3.1, 12.0, 3e-9, "lan-gige"),
    numbers!("jetson-nano", "Jetson Nano on its CPU, 4 x A57 (its GPU: 80 Gflop/s, 10 W with it); Gflop/s from ncnn, \
                             memory from sbc-bench, power of the CPU alone from an owner; a step may be off by 1.8 times",
             25.0, 4, "3.9GB/s", 2e6, "100us", 0.03, 1.9, 5.4, 3e-9, "lan-gige"),
    numbers!("mini-pc", "mini PC with an Intel N100; Gflop/s from HPL (top500-benchmark); a step may be off by 2 times",
             95.0, 4, "10GB/s", 6e6, "30us", 0.03, 6.0, 25.0, 3e-9, "lan-gige"),
    numbers!("pc", "desktop PC with an Intel i5-7400T; Gflop/s and power from HPL (top500-benchmark); a step may be off \
                    by 1.5 times",
             140.0, 4, "15GB/s", 6e6, "20us", 0.03, 12.0, 41.0, 3e-9, "lan-gige"),
    IDEAL,
    Numbers {
        name: "fixed", summary: "an ideal device on which a gradient step takes `step_time` and other work takes no time",
        example: "{name: fixed, step_time: 20ms, overhead: 0ms, cores: 1, idle_watts: 0, load_watts: 0, nic: ideal}",
        positional: &["step_time"],
        ..IDEAL
    },
    Numbers {
        name: "a100", summary: "NVIDIA A100 (80 GB): 312 Tflop/s of bf16 by its data sheet, of which training reaches 40 % \
         (assumed); for timing-only models",
        example: "{name: a100, gflops: 312000, efficiency: 0.4, memory: 2000GB/s, overhead: 0ms, cores: 1, idle_watts: 50, \
                  load_watts: 400, nic: ideal}",
        gflops: 312_000.0, memory: "2000GB/s", idle_watts: 50.0, load_watts: 400.0, utilisation: Some(0.4),
        ..IDEAL
    },
    Numbers {
        name: "h100", summary: "NVIDIA H100 (SXM): 989 Tflop/s of bf16 by its data sheet, of which training reaches 40 % \
         (assumed); for timing-only models",
        example: "{name: h100, gflops: 989000, efficiency: 0.4, memory: 3350GB/s, overhead: 0ms, cores: 1, idle_watts: 70, \
                  load_watts: 700, nic: ideal}",
        gflops: 989_000.0, memory: "3350GB/s", idle_watts: 70.0, load_watts: 700.0, utilisation: Some(0.4),
        ..IDEAL
    },
];

#[derive(Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Peak float32 matrix multiplication speed with all threads, in Gflop/s. Default: the device's, as in the example.
    gflops: Option<f64>,
    /// Number of threads used for a large step. Default: the device's, as in the example.
    threads: Option<u32>,
    /// Fraction of `gflops` that each kind of kernel reaches. Give a file written by `hcddl profile --device`, its content, or
    /// one number in (0, 1]. With a number, a step takes the longer of its compute time and its memory time. Default: the
    /// built-in table; 1 if `gflops` is infinite, 0.4 for accelerators.
    #[schemars(with = "Option<EfficiencyWritten>")]
    efficiency: Option<Value>,
    /// Memory bandwidth of a single-threaded copy. Default: the device's, as in the example.
    memory: Option<Rate>,
    /// Factor on `gflops` and `memory` together, as `hcddl profile` fits it. Default: 1.
    speed: Option<f64>,
    /// Size of the main memory, as in `2GB`. A node that needs more draws a warning. Default: that of a common version of the
    /// board, such as 4 GiB for `pi-4b`.
    ram: Option<Bytes>,
    /// Time to draw one value of secret privacy noise. Default: estimated from `gflops`.
    noise_time: Option<Duration>,
    /// Floating-point operations of the smallest and the largest gradient step that `hcddl profile` measured. A step far
    /// outside this range draws a warning. Default: none.
    measured_flops: Option<[f64; 2]>,
    /// Size of the last-level cache in bytes. Default: the device's, as in the example.
    cache: Option<f64>,
    /// Fixed time added to each job. Default: the device's, as in the example.
    overhead: Option<Duration>,
    /// Standard deviation of the logarithm of a job's time, from 0 to 2. Default: the device's, as in the example.
    jitter: Option<f64>,
    /// Random phases in which the device is slower. Default: none.
    slow: Option<Slow>,
    /// Thermal throttling. Default: none.
    thermal: Option<Warm>,
    /// Time of each gradient step, instead of one computed from operations and memory.
    step_time: Option<Pick<dyn Distribution>>,
    /// Number of jobs that run in parallel. Default: 1.
    cores: Option<u32>,
    /// Idle power in watts. Default: the device's, as in the example.
    idle_watts: Option<f64>,
    /// Power under load in watts. Default: the device's, as in the example.
    load_watts: Option<f64>,
    /// Energy per byte sent or received. Default: the device's, as in the example.
    joules_per_byte: Option<f64>,
    /// The NIC, as the name of a link profile. Default: the device's, as in the example.
    #[schemars(with = "Option<Name<LinkProfile>>")]
    nic: Option<String>,
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
struct Slow {
    /// Factor on compute time during a slow phase.
    factor: f64,
    /// Mean time between two slow phases.
    normal_mean: Duration,
    /// Mean length of a slow phase.
    slow_mean: Duration,
}

/// Kernel efficiency: a fraction, a file name or a table.
#[derive(schemars::JsonSchema)]
#[serde(untagged)]
#[allow(dead_code)]
enum EfficiencyWritten {
    Share(f64),
    File(String),
    Table(serde_json::Map<String, Value>),
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
struct Warm {
    /// Thermal resistance from chip to air in kelvin per watt: about 10 for a bare Pi 4B, 6 with a heat sink (assumed).
    resistance: f64,
    /// Time in which the chip covers 63 % of the way to its steady temperature, typically a few minutes.
    time_constant: Duration,
    /// Ambient temperature in degrees Celsius. Default: 25.
    ambient: Option<f64>,
    /// Temperature in degrees Celsius at which the clock drops to `soft_clock`. Default: 80.
    soft: Option<f64>,
    /// Temperature in degrees Celsius at which the clock drops to `hard_clock`. Default: 85.
    hard: Option<f64>,
    /// Fraction of the full clock speed above `soft`. Default: 0.8.
    soft_clock: Option<f64>,
    /// Fraction of the full clock speed above `hard`. Default: 0.5.
    hard_clock: Option<f64>,
}

/// Every device.
#[must_use]
pub fn table() -> Table<BuildDevice> {
    let row = |n: &Numbers| Row {
        name: n.name,
        summary: n.summary,
        example: n.example,
        positional: n.positional,
        options: options::<Options>,
        build: build as BuildDevice,
    };
    Table::new::<Profile>(ROWS.iter().map(row).collect())
}

fn build(choice: &Choice, tables: &dyn Tables) -> Result<Profile, OptionError> {
    let numbers = ROWS.iter().find(|row| row.name == choice.name).expect("the table is made of these rows");
    let options: Options = choice.options()?;
    let speed = options.speed.unwrap_or(1.0);
    OptionError::check(speed > 0.0 && speed.is_finite(), "speed", speed, "more than zero")?;
    OptionError::check(options.ram != Some(Bytes(0)), "ram", 0, "more than zero, as in `2GB`")?;
    if let Some([low, high]) = options.measured_flops {
        OptionError::check(
            0.0 < low && low <= high,
            "measured_flops",
            format!("[{low}, {high}]"),
            "two ascending numbers above zero",
        )?;
    }
    let Rate(memory) = match options.memory {
        Some(rate) => rate,
        None if numbers.memory.is_empty() => Rate(f64::INFINITY),
        None => numbers.memory.parse()?,
    };
    let Duration(overhead) = options.overhead.map_or_else(|| numbers.overhead.parse(), Ok)?;
    let step_time = match options.step_time {
        Some(pick) => Some(pick.build(tables).map_err(|error| error.below("step_time"))?),
        None if numbers.positional.contains(&"step_time") => {
            return Err(OptionError::new(
                "step_time",
                "this option is required",
                "a duration or a distribution of durations",
            ));
        }
        None => None,
    };
    let nic = options.nic.unwrap_or_else(|| numbers.nic.to_owned());
    tables.of::<LinkProfile>().get(&nic).map_err(|error| error.below("nic"))?;
    let gflops = options.gflops.unwrap_or(numbers.gflops);
    let written = options.efficiency.or(numbers.utilisation.map(Value::from));
    let share = written.as_ref().and_then(Value::as_f64).filter(|share| *share > 0.0 && *share <= 1.0);
    let profile = Profile {
        name: numbers.name.to_owned(),
        flops_per_second: gflops * 1e9 * share.unwrap_or(1.0) * speed,
        threads: options.threads.unwrap_or(numbers.threads),
        efficiency: if share.is_some() { None } else { efficiency(written, gflops)? },
        cache_bytes: options.cache.unwrap_or(numbers.cache),
        memory_bytes_per_second: memory * speed,
        overhead,
        jitter_sigma: options.jitter.unwrap_or(numbers.jitter),
        slow_phase: options.slow.map(slow_phase).transpose()?,
        thermal: options.thermal.map(thermal).transpose()?,
        step_time,
        sample_time: None,
        cores: options.cores.unwrap_or(1),
        idle_watts: options.idle_watts.unwrap_or(numbers.idle_watts),
        load_watts: options.load_watts.unwrap_or(numbers.load_watts),
        joules_per_byte: options.joules_per_byte.unwrap_or(numbers.joules_per_byte),
        nic,
    };
    check(&profile)?;
    Ok(profile)
}

impl Limits {
    /// Those of a valid choice. A user's own kind of device has none.
    #[must_use]
    pub fn of(choice: &Choice) -> Self {
        let options: Options = choice.options().unwrap_or_default();
        let preset = RAM.iter().find(|(name, _)| *name == choice.name).map(|(_, bytes)| *bytes);
        Self {
            ram_bytes: options.ram.map(|ram| ram.0).or(preset),
            measured_flops: options.measured_flops,
            noise_time: options.noise_time.map(|time| time.0),
        }
    }
}

fn check(profile: &Profile) -> Result<(), OptionError> {
    let Profile { jitter_sigma, cores, idle_watts, load_watts, joules_per_byte, .. } = profile;
    let gflops = profile.flops_per_second / 1e9;
    OptionError::check(gflops > 0.0, "gflops", gflops, "more than zero")?;
    let memory = profile.memory_bytes_per_second;
    OptionError::check(memory > 0.0, "memory", Rate(memory), "more than zero")?;
    OptionError::check(profile.threads > 0, "threads", profile.threads, "one or more")?;
    let cache = profile.cache_bytes;
    OptionError::check(cache > 0.0 && cache.is_finite(), "cache", cache, "bytes, more than zero")?;
    OptionError::check((0.0..=2.0).contains(jitter_sigma), "jitter", jitter_sigma, "0 to 2")?;
    OptionError::check(*cores > 0, "cores", cores, "one or more")?;
    let finite = |value: f64| value >= 0.0 && value.is_finite();
    OptionError::check(finite(*idle_watts), "idle_watts", idle_watts, "zero or more")?;
    let load_is_more = finite(*load_watts) && load_watts >= idle_watts;
    OptionError::check(load_is_more, "load_watts", load_watts, "at least `idle_watts`")?;
    OptionError::check(finite(*joules_per_byte), "joules_per_byte", joules_per_byte, "zero or more")
}

/// The table that is written, or that of the program.
fn efficiency(written: Option<Value>, gflops: f64) -> Result<Option<Arc<Efficiency>>, OptionError> {
    let allowed = "a fraction in (0, 1], a file written by `hcddl profile --device`, or its content";
    let table = match written {
        None => return Ok(gflops.is_finite().then(shipped::table)),
        Some(Value::Object(map)) => serde_json::from_value::<Efficiency>(Value::Object(map)),
        Some(other) => {
            let what = format!("expected a fraction or a table, found `{other}`");
            return Err(OptionError::new("efficiency", what, allowed));
        }
    };
    match table.map_err(|error| error.to_string()).and_then(|table| table.check().map(|()| table)) {
        Ok(table) => Ok(Some(Arc::new(table))),
        Err(problem) => {
            let hint = "if another version of hcddl wrote it, measure again".to_owned();
            Err(OptionError { hint, ..OptionError::new("efficiency", problem, allowed) })
        }
    }
}

fn thermal(warm: Warm) -> Result<Thermal, OptionError> {
    let Warm { resistance, time_constant, .. } = warm;
    let thermal = Thermal {
        resistance,
        time_constant: time_constant.0,
        ambient: warm.ambient.unwrap_or(25.0),
        soft: warm.soft.unwrap_or(80.0),
        hard: warm.hard.unwrap_or(85.0),
        soft_clock: warm.soft_clock.unwrap_or(0.8),
        hard_clock: warm.hard_clock.unwrap_or(0.5),
    };
    let Thermal { ambient, soft, hard, soft_clock, hard_clock, .. } = thermal;
    let check = |ok, key: &str, value: f64, allowed| {
        OptionError::check(ok && value.is_finite(), &format!("thermal.{key}"), value, allowed)
    };
    check(resistance > 0.0, "resistance", resistance, "above 0, in kelvin per watt")?;
    let constant_is_long = time_constant.0.0 >= 1_000_000_000;
    OptionError::check(constant_is_long, "thermal.time_constant", time_constant, "1s or more")?;
    check((-60.0..=100.0).contains(&ambient), "ambient", ambient, "-60 to 100 degrees Celsius")?;
    check(soft > ambient, "soft", soft, "above `ambient`")?;
    check(hard >= soft, "hard", hard, "at least `soft`")?;
    check(soft_clock > 0.0 && soft_clock <= 1.0, "soft_clock", soft_clock, "above 0, at most 1")?;
    check(
        hard_clock > 0.0 && hard_clock <= soft_clock,
        "hard_clock",
        hard_clock,
        "above 0, at most `soft_clock`",
    )?;
    Ok(thermal)
}

fn slow_phase(slow: Slow) -> Result<SlowPhase, OptionError> {
    let Slow { factor, normal_mean, slow_mean } = slow;
    OptionError::check(factor >= 1.0 && factor.is_finite(), "slow.factor", factor, "1 or more")?;
    for (key, mean) in [("slow.normal_mean", normal_mean), ("slow.slow_mean", slow_mean)] {
        OptionError::check(mean.0.0 >= 1_000_000, key, mean, "1ms or more")?;
    }
    Ok(SlowPhase { factor, normal_mean: normal_mean.0, slow_mean: slow_mean.0 })
}
