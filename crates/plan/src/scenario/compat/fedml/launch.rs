//! FedML's launch scripts, which hand their arguments to `main_fedavg.py` by position.

pub const RANK: &str = "fl_worker_index";

/// The options that a script's arguments stand for. Its versions differ in their number.
const LAYOUTS: [(&str, &str); 4] = [
    (
        "standalone",
        "gpu client_num_in_total client_num_per_round batch_size dataset data_dir model partition_method comm_round epochs lr client_optimizer ci",
    ),
    (
        "distributed",
        "client_num_in_total client_num_per_round model partition_method comm_round epochs batch_size lr dataset data_dir client_optimizer ci",
    ),
    (
        "distributed",
        "client_num_in_total client_num_per_round gpu_server_num gpu_num_per_server model partition_method comm_round epochs batch_size lr dataset data_dir client_optimizer ci",
    ),
    // FedML's README omits the second number for CINIC-10. The import says what it takes for that.
    (
        "distributed",
        "client_num_in_total model partition_method comm_round epochs batch_size lr dataset data_dir client_optimizer ci",
    ),
];

#[derive(Debug, thiserror::Error)]
#[error(
    "the meaning of the arguments `{arguments}` of `{script}` is not known, so import the `python` command in that script"
)]
pub struct UnknownArguments {
    script: String,
    arguments: String,
}

pub fn is_script(word: &str) -> bool {
    word.rsplit('/').next().is_some_and(|name| name.starts_with("run_fedavg_") && name.ends_with(".sh"))
}

/// The names of the arguments, separated by spaces.
pub fn options(script: &str, arguments: &[&str]) -> Result<&'static str, UnknownArguments> {
    let fits = |(kind, names): &&(&str, &str)| {
        script.ends_with(&format!("run_fedavg_{kind}_pytorch.sh"))
            && names.split(' ').count() == arguments.len()
            && names.split(' ').zip(arguments).all(|(name, value)| {
                !["model", "partition_method"].contains(&name) || value.parse::<f64>().is_err()
            })
    };
    LAYOUTS
        .iter()
        .find(fits)
        .map(|(_, names)| *names)
        .ok_or_else(|| UnknownArguments { script: script.to_owned(), arguments: arguments.join(" ") })
}
