//! Hands a run's trace to the loggers `hcddl.commit`, `hcddl.policy` and so on.

use hcddl::app::log::{Level, Line, Lines, TOPICS};
use pyo3::prelude::*;
use pyo3::types::IntoPyDict;
use std::sync::Arc;

const LEVELS: [(Level, u8); 2] = [(Level::DEBUG, 10), (Level::INFO, 20)];

fn logger<'py>(py: Python<'py>, name: &str) -> PyResult<Bound<'py, PyAny>> {
    py.import("logging")?.call_method1("getLogger", (name,))
}

/// The topics that Python listens to now.
pub fn levels(py: Python<'_>) -> PyResult<Vec<(&'static str, Level)>> {
    let mut levels = Vec::new();
    for topic in TOPICS {
        let least: i64 =
            logger(py, &format!("hcddl.{topic}"))?.call_method0("getEffectiveLevel")?.extract()?;
        levels.extend(
            LEVELS.iter().find(|(_, number)| i64::from(*number) >= least).map(|(level, _)| (topic, *level)),
        );
    }
    Ok(levels)
}

fn emit(py: Python<'_>, line: &Line) -> PyResult<()> {
    let number = LEVELS.iter().find(|(level, _)| *level == line.level).map_or(30, |(_, number)| *number);
    let fields = py.import("json")?.call_method1("loads", (serde_json::json!(line.fields).to_string(),))?;
    let extra = [("extra", [("fields", fields)].into_py_dict(py)?)].into_py_dict(py)?;
    logger(py, &line.target.replace("::", "."))?
        .call_method("log", (number, line.to_string()), Some(&extra))
        .map(drop)
}

pub fn lines() -> Lines {
    Lines(Arc::new(|line| {
        Python::try_attach(|py| emit(py, &line).unwrap_or_else(|error| error.write_unraisable(py, None)));
    }))
}
