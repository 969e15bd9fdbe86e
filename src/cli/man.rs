//! `hcddl man DIR`

use super::{Cli, Ending, help, output};
use anyhow::Context;
use clap::{Args, Command, CommandFactory};
use clap_mangen::Man;
use clap_mangen::roff::{Roff, roman};
use std::path::{Path, PathBuf};

#[derive(Debug, Args)]
pub struct ManArgs {
    /// The directory for the pages, such as ~/.local/share/man/man1
    dir: PathBuf,
}

pub fn execute(args: &ManArgs) -> anyhow::Result<Ending> {
    let mut cli = Cli::command().disable_help_subcommand(true);
    cli.build();
    let pages = std::fs::create_dir_all(&args.dir)
        .and_then(|()| write_pages(&cli, "hcddl", &args.dir))
        .with_context(|| format!("cannot write man pages to `{}`", args.dir.display()))?;
    output::result(&format!("wrote {pages} man pages to {}\n", args.dir.display()))?;
    Ok(Ending::Done)
}

/// Writes the pages of a command and its subcommands, and counts them.
fn write_pages(command: &Command, words: &str, dir: &Path) -> std::io::Result<usize> {
    let name = words.replace(' ', "-");
    // An empty date would vanish from the title line, and shift the fields after it.
    let man = Man::new(command.clone())
        .title(name.to_uppercase())
        .date(" ")
        .source(concat!("hcddl ", env!("CARGO_PKG_VERSION")));
    let mut page = Vec::new();
    man.render(&mut page)?;
    examples(words).to_writer(&mut page)?;
    std::fs::write(dir.join(format!("{name}.1")), page)?;
    let mut pages = 1;
    for child in command.get_subcommands().filter(|child| !child.is_hide_set()) {
        pages += write_pages(child, &format!("{words} {}", child.get_name()), dir)?;
    }
    Ok(pages)
}

fn examples(words: &str) -> Roff {
    let mut roff = Roff::new();
    roff.control("SH", ["EXAMPLES"]).control("nf", []);
    for line in help::examples(words) {
        roff.text([roman(line)]);
    }
    roff.control("fi", []);
    roff
}
