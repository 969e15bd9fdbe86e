//! What `--help` shows beyond clap's defaults: groups of commands, and the examples in `examples.txt`.

use super::Cli;
use clap::{Command, CommandFactory, Parser};
use std::ffi::OsString;
use std::fmt::Write;

const GROUPS: [(&str, &[&str]); 5] = [
    ("Main commands", &["init", "sim", "deploy"]),
    ("Scenario commands", &["check", "list", "topo", "data", "import", "schema"]),
    ("Experiment commands", &["study", "tune", "flower", "explore", "test", "attack"]),
    ("Result commands", &["view", "report", "compare", "replay", "predict", "export"]),
    ("Other commands", &["doctor", "profile", "node", "completions", "man", "help"]),
];

/// A command with more flags lists them under these headings, after the flags of its own.
const UNGROUPED_MAX: usize = 14;
const HEADINGS: [(&str, &str); 7] = [
    ("Scenario", "seed set data-dir timing-only schedule from emulate"),
    ("Hosts", "inventory inventory-json local group limit user private-key forks timeout"),
    ("Devices that register", "join token devices patience"),
    ("Programs on the hosts", "binary python requirements wheel ship"),
    ("Long runs", "resume take-over detach autostart remove-autostart checkpoint-every"),
    ("Output", "out json quiet view tensorboard no-timeline details verbose log-format"),
    ("Execution", "threads runner clock kernels"),
];

/// Parses a command line. Building the help of all commands is slow, so that happens only if clap has something to print.
pub(super) fn parse(arguments: impl IntoIterator<Item = impl Into<OsString>>) -> Result<Cli, clap::Error> {
    let arguments: Vec<OsString> = arguments.into_iter().map(Into::into).collect();
    let cli = Cli::try_parse_from(&arguments)
        .map_err(|error| documented().try_get_matches_from(&arguments).err().unwrap_or(error))?;
    let words = arguments.iter().skip(1).filter(|word| *word != "--autostart");
    Ok(Cli { service_arguments: words.map(|word| word.to_string_lossy().into_owned()).collect(), ..cli })
}

fn documented() -> Command {
    let mut cli = Cli::command();
    cli.build();
    add_examples(&mut cli, "hcddl");
    let template = grouped_template(&cli);
    cli.help_template(template)
}

/// clap has only one heading for subcommands, so the template lists them itself.
fn grouped_template(cli: &Command) -> String {
    let (header, literal) = (cli.get_styles().get_header(), cli.get_styles().get_literal());
    let mut text = String::from("{about}\n\n{usage-heading} {usage}\n");
    for (heading, names) in GROUPS {
        let _ = writeln!(text, "\n{header}{heading}:{header:#}");
        for name in names {
            let about = cli.find_subcommand(name).and_then(Command::get_about).cloned().unwrap_or_default();
            let _ = writeln!(text, "  {literal}{name:11}{literal:#}  {about}");
        }
    }
    format!("{text}\n{header}Options:{header:#}\n{{options}}{{after-help}}")
}

pub(super) fn examples(path: &str) -> Vec<&'static str> {
    let heading = format!("[{path}]");
    let lines = include_str!("examples.txt").lines().skip_while(|line| *line != heading);
    lines.skip(1).take_while(|line| !line.is_empty()).collect()
}

fn group_flags(command: &mut Command) {
    let has = |name: &str| command.get_arguments().any(|flag| flag.get_long() == Some(name));
    let (deploys, is_long) = (has("inventory-json"), command.get_arguments().count() > UNGROUPED_MAX);
    *command = std::mem::take(command).mut_args(|flag| {
        let name = flag.get_long().unwrap_or_default();
        // Other commands use some of the hosts' words in another sense.
        let mut headings = HEADINGS.iter().enumerate().filter(|(at, _)| deploys || !(1..4).contains(at));
        match headings.find(|(_, (_, names))| names.split(' ').any(|own| own == name)) {
            // These share the flags of a scenario with `sim`, but only a simulation can follow them.
            _ if deploys && ["timing-only", "schedule"].contains(&name) => flag.hide(true),
            Some((_, (heading, _))) if is_long && flag.get_help_heading().is_none() => {
                flag.help_heading(*heading)
            }
            _ => flag,
        }
    });
}

fn add_examples(command: &mut Command, path: &str) {
    group_flags(command);
    let lines = examples(path);
    if !lines.is_empty() {
        let header = command.get_styles().get_header();
        let text = format!("{header}Examples:{header:#}\n  {}", lines.join("\n  "));
        *command = std::mem::take(command).after_help(text);
    }
    for child in command.get_subcommands_mut() {
        let path = format!("{path} {}", child.get_name());
        add_examples(child, &path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check_examples(command: &Command, path: &str) {
        let help = parse(path.split(' ').chain(["--help"])).unwrap_err().to_string();
        assert!(help.contains("Examples:"), "{path}");
        assert!(examples(path).iter().any(|line| line.starts_with(path)), "{path}");
        for line in examples(path).into_iter().filter(|line| !line.starts_with('#')) {
            parse(line.split(' ')).unwrap_or_else(|error| panic!("{line}: {error}"));
        }
        for child in
            command.get_subcommands().filter(|child| !child.is_hide_set() && child.get_name() != "help")
        {
            check_examples(child, &format!("{path} {}", child.get_name()));
        }
    }

    #[test]
    fn every_command_has_examples_that_parse() {
        check_examples(&documented(), "hcddl");
    }

    #[test]
    fn every_command_is_in_one_group() {
        let cli = documented();
        let mut visible: Vec<&str> =
            cli.get_subcommands().filter(|child| !child.is_hide_set()).map(Command::get_name).collect();
        let mut grouped = GROUPS.map(|(_, names)| names).concat();
        visible.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, visible);
    }
}
