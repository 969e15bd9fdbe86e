//! FedML's launch scripts, which hand their arguments to a program by position.

pub const RANK: &str = "fl_worker_index";
/// The setting that names a script whose options were taken from [`CROSS_ZONE`].
pub const SCRIPT: &str = "launch_script";

/// `run_fedavg_cross_zone.sh` takes only a rank, and holds these options itself.
const CROSS_ZONE: [(&str, &str); 11] = [
    (SCRIPT, "run_fedavg_cross_zone.sh"),
    ("model", "lr"),
    ("dataset", "mnist"),
    ("partition_method", "hetero"),
    ("client_num_in_total", "2"),
    ("client_num_per_round", "2"),
    ("comm_round", "50"),
    ("epochs", "2"),
    ("client_optimizer", "adam"),
    ("batch_size", "32"),
    ("lr", "0.01"),
];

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

/// What a script starts.
pub struct Call<'a> {
    pub program: &'static str,
    /// Names and values. The script's arguments come first, in their order.
    pub options: Vec<(&'static str, &'a str)>,
}

pub fn call<'a>(script: &str, arguments: &[&'a str]) -> Result<Call<'a>, UnknownArguments> {
    if let [rank] = arguments
        && script.ends_with(CROSS_ZONE[0].1)
    {
        let options = [(RANK, *rank)].into_iter().chain(CROSS_ZONE).collect();
        return Ok(Call { program: "main_fedavg_rpc", options });
    }
    let fits = |(kind, names): &&(&str, &str)| {
        script.ends_with(&format!("run_fedavg_{kind}_pytorch.sh"))
            && names.split(' ').count() == arguments.len()
            && names.split(' ').zip(arguments).all(|(name, value)| {
                !["model", "partition_method"].contains(&name) || value.parse::<f64>().is_err()
            })
    };
    let (_, names) = LAYOUTS
        .iter()
        .find(fits)
        .ok_or_else(|| UnknownArguments { script: script.to_owned(), arguments: arguments.join(" ") })?;
    Ok(Call { program: "main_fedavg", options: names.split(' ').zip(arguments.iter().copied()).collect() })
}
