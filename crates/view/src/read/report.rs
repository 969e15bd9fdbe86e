//! Renders the report in memory, because the viewer writes no files.

use crate::folder::{Folder, ReadError, Result};
use hcddl_report::carbon::Carbon;
use hcddl_report::compose::Subject;
use hcddl_report::page::{Report, html};
use hcddl_report::read::Source;
use hcddl_report::validity;

pub fn page(folders: &[Folder]) -> Result<String> {
    if folders.is_empty() {
        return Err(ReadError::NotFound);
    }
    if let [search] = folders
        && super::listing::is_search(search)
    {
        return search
            .text("report.html")?
            .ok_or_else(|| ReadError::file("report.html", "a search writes it when it ends"));
    }
    let subjects = folders.iter().map(subject).collect::<Result<Vec<_>>>()?;
    let report = Report::about(&subjects, &Carbon::parse("world").expect("a built-in region"))?;
    Ok(html::page_with_footer(&report, "`hcddl report` saves this page with its figures and tables."))
}

fn subject(folder: &Folder) -> Result<Subject> {
    folder.check_all()?;
    let source = Source::read_so_far(folder.path())?;
    let omitted = "`hcddl report` lists the simulation's assumptions. They depend on the files that the scenario names, \
                   and the viewer reads nothing outside its directory.";
    let validity = match &source {
        Source::Run(run) if run.deployed => validity::deployed(),
        _ => vec![("not shown".to_owned(), omitted.to_owned())],
    };
    Ok(Subject { source, validity })
}
