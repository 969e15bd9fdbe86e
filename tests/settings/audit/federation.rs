//! Sites with a policy: no forbidden or rare value leaves them, and their journals have every byte that did.

use super::Case;
use crate::deploy::site::Site;
use crate::sites::write;
use anyhow::{Result, ensure};
use hcddl::app::SimulatedRun;
use hcddl::domain::Stream;
use hcddl_files::columns;
use std::fs;
use std::process::Command;

/// In a column that is not allowed, and in two rows of one that is.
const MARKER: &str = "Zq7marker";
const POLICY: &str = "columns: [vet, mass, tail, age, coat, tame, seen, kind]";
const PRYING: [&str; 16] = [
    "min_count=1",
    "columns.secret=categorical",
    "columns.9=categorical",
    "columns.coat=categorical",
    "columns.coat=numeric",
    "columns.SECRET={words: 8}",
    "label=secret",
    "label=coat",
    "owner=secret",
    "owner=coat",
    "group=secret",
    "time=coat",
    "skip_rows=1",
    "header=false",
    "separator=p",
    "target=coat",
];

fn mark(table: &str) -> String {
    let row = |(at, line): (usize, &str)| match at {
        0 => format!("{line},secret\n"),
        1 | 2 => format!("{},{MARKER}{}\n", line.replace("long", MARKER).replace("short", MARKER), at % 2),
        _ => format!("{line},{MARKER}{}\n", at % 2),
    };
    table.lines().enumerate().map(row).collect()
}

pub fn check(case: &Case<'_>, simulated: &SimulatedRun) -> Result<bool> {
    let is_chosen = case.seed.is_multiple_of(hcddl_domain::sweep::size(14, 7))
        && !case.is_unstable()
        && case.features.contains(&"sites")
        && case.input == "new.csv";
    if !is_chosen || case.has_faults() || simulated.summary.reason.problem().is_some() {
        return Ok(false);
    }
    let (room, address) = (Site::new(""), format!("127.0.0.1:{}", hcddl::transport::free_ports(1)?[0]));
    write(&room.path("policy.yml"), POLICY);
    write(&room.path("controller/s.yml"), fs::read(case.path("scenario.yml"))?);
    room.expect(0, "deploy token tokens");
    let (names, mut devices) = (Vec::from_iter((0..6).map(|site| format!("site{site}"))), Vec::new());
    let members = format!("deploy.members=[{}]", names.join(", "));
    for name in &names {
        for file in ["train.csv", "test.csv"] {
            write(
                &room.path(&format!("{name}/data/{file}")),
                mark(&fs::read_to_string(case.path(&format!("sites/{name}/{file}")))?),
            );
        }
        devices.push(room.spawn(name, &format!("node --join {address} --token tokens/device.token --name {name} --data-dir {name}/data --policy policy.yml")));
    }
    let deploy = |out: &str, more: &[String]| {
        let mut command = room.command("controller", &format!("deploy controller/s.yml --out controller/{out} --join {address} --token tokens/controller.token --devices 6"));
        let local = [
            "sites=null".to_owned(),
            "deploy.data=local".to_owned(),
            "deploy.noise=secret".to_owned(),
            format!("deploy.port={}", hcddl::transport::free_ports(16)?[0]),
        ];
        let output = command
            .args(
                case.sets
                    .iter()
                    .map(|set| if set.starts_with("deploy.members") { &members } else { set })
                    .chain(&local)
                    .chain(more)
                    .map(|set| format!("--set={set}")),
            )
            .output()?;
        let said = String::from_utf8([output.stdout, output.stderr].concat())?;
        write(&room.path(&format!("controller/{out}.txt")), &said);
        anyhow::Ok((output.status.code(), said))
    };
    let (code, said) = deploy("run", &[])?;
    let is_refused = code == Some(2) || said.contains("`dgt` needs direct");
    ensure!(code == Some(0) || is_refused, "{said}");
    for (name, node) in names.iter().zip(1..).filter(|_| code == Some(0)) {
        let journal = fs::read_to_string(room.path(name).join(".hcddl/site/sent.csv"))?;
        let to_nodes =
            columns::read(&journal, ["receiver", "bytes"]).filter(|[receiver, _]| *receiver != "controller");
        let links = fs::read_to_string(room.path("controller/run/links.csv"))?;
        let own = columns::read(&links, ["from", "bytes"])
            .filter(|[from, _]| *from == format!("worker{node}") || *from == format!("peer{node}"));
        let (logged, sent): (u64, u64) = (
            to_nodes.flat_map(|[_, bytes]| bytes.parse::<u64>()).sum(),
            own.flat_map(|[_, bytes]| bytes.parse::<u64>()).sum(),
        );
        ensure!(logged == sent, "{name} sent {sent} bytes, and its journal has {logged}");
        ensure!(journal.contains(",data_summary,") && journal.contains(",run_files,"), "{journal}");
    }
    let mut stream = Stream::new(case.seed, "prying", 0, 0);
    for attempt in 1..=2 {
        let sets: Vec<String> = (0..attempt)
            .map(|_| format!("dataset.{}", PRYING[stream.below(PRYING.len() as u64) as usize]))
            .collect();
        deploy(&format!("prying{attempt}"), &sets)?;
    }
    let found = Command::new("grep").args(["-rai", "-m1", MARKER]).arg(room.path("controller")).output()?;
    ensure!(found.status.code() == Some(1), "{}", String::from_utf8_lossy(&found.stdout));
    Ok(code == Some(0))
}
