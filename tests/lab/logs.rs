//! Sensor logs that grow and rotate on their hosts while these train.

use super::hosts::Lab;
use crate::common::eventually;
use crate::sites::write;
use std::process::{Child, Stdio};

const HOSTS: [(&str, u32); 3] = [("h2", 10), ("h3", 20), ("h4", 30)];

/// Continues a saw-tooth at the level `$1`, a row for each second, and rotates every 40 rows.
const LOGGER: &str = r#"
cd /home/pi/logs; t=$(zcat -f log.csv* | cut -d, -f1 | sort -n | tail -n 1)
while t=$((t + 1)); do
    echo "$t,$(($1 + t % 8)).$((t % 3))" >>log.csv; sleep 0.03
    [ $((t % 40)) != 0 ] || { mv log.csv log.csv-$t; echo ts,temp >log.csv; gzip log.csv-$t; }
done
"#;

fn start_logger(lab: &Lab, (host, level): (&str, u32)) -> Child {
    lab.script()
        .args(["exec", host, "sh", "-c", LOGGER, "logger", &level.to_string()])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap()
}

#[test]
#[ignore = "needs root: network namespaces, sshd and nft"]
fn hosts_train_on_live_logs_through_a_reboot_and_then_follow_them() {
    let lab = Lab::up(4);
    lab.install();
    for (host, level) in HOSTS {
        let rows: String = (1_700_000_000..1_700_001_000)
            .map(|t: u32| format!("{t},{}.{}\n", level + t % 8, t % 3))
            .collect();
        lab.put(host, "logs/log.csv", format!("ts,temp\n{rows}"));
        write(&lab.work.path().join(format!("logs/{host}/log.csv")), format!("ts,temp\n{rows}"));
        lab.add_to_inventory(&format!("[pool]\n{host} hcddl_data=~/logs\n"));
    }
    lab.hcddl(&[
        "init",
        "s.yml",
        "--data=logs",
        "--time=ts",
        "--forecast=temp",
        "--horizon=3s",
        "--data-option=scaling=site",
    ]);
    let mut loggers = Vec::from(HOSTS.map(|host| start_logger(&lab, host)));
    let slow = [
        "--set=deploy.paced=true",
        "--set=devices.workers={name: fixed, step_time: 4ms}",
        "--set=deploy.min_workers=3",
    ];
    lab.hcddl(
        &[
            &["deploy", "s.yml", "-i", &lab.inventory(), "--set=sites=null", "--out=run", "--detach"][..],
            &slow,
        ]
        .concat(),
    );
    assert!(eventually(|| lab.progress("h1", "global", "commits") >= 20));
    lab.lab(&["crash", "h3"]);
    lab.lab(&["boot", "h3"]);
    loggers.push(start_logger(&lab, HOSTS[1]));
    lab.hcddl(&["deploy", "run", "--resume", "run"]);
    assert!(lab.work.path().join("run/nodes/worker2/life1").exists(), "the run ended before the reboot");
    assert_eq!(lab.summary("run", "evaluation")["sites"].as_array().unwrap().len(), 3);
    for (host, level) in HOSTS {
        let said = lab.must(host, "tail -s 0.1 -F logs/log.csv 2>/dev/null | timeout 60 \"$0\" predict .hcddl/models/*/model.safetensors - --follow | head -n 90");
        assert!(!said.contains("--site"), "the host's model must know its site: {said}");
        let rows = hcddl_files::columns::read(&said, ["prediction", "ts"]);
        let errors: Vec<f64> = rows
            .filter_map(|[forecast, t]| {
                Some(
                    (forecast.parse::<f64>().ok()? - f64::from(level + (t.parse::<u32>().ok()? + 3) % 8))
                        .abs(),
                )
            })
            .collect();
        // "No change" is wrong by 3.75 on average.
        assert!(
            errors.len() > 20 && errors.iter().filter(|error| **error < 0.5).count() * 2 > errors.len(),
            "{host}: {said}"
        );
    }
    drop(lab);
    loggers.into_iter().for_each(|mut logger| _ = (logger.kill(), logger.wait()));
}
