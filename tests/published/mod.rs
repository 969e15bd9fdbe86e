//! Every training command in the guides of HiPS and FedML is imported whole, and simulated without its data.

use serde_json::Value;
use std::process::{Command, Output};

fn hcddl(script: &str, line: &str) -> Output {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("start.sh"), script).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_hcddl"));
    command.args(line.split(' ')).current_dir(&dir).env("HCDDL_DATA", dir.path()).output().unwrap()
}

#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn every_command_is_imported_and_sends_a_model_of_the_original_size() {
    let workers = [0, 1, 2, 3]
        .map(|slice| format!("python main.py -m sync -n alexnet -l 0.001 -b 64 -le 5 -e 1 -ds {slice}\n"))
        .concat();
    let common = "--gpu_mapping_file gpu_mapping.yaml --gpu_mapping_key mapping_default --data_dir ./data --partition_method hetero \
        --client_num_in_total 1 --client_num_per_round 1 --client_optimizer adam --ci 0";
    let mpi = |debugger: &str| {
        format!(
            "mpirun -np 2 -hostfile ./mpi_host_file python3 {debugger} ./main_fedavg.py {common} --model resnet18_gn \
        --dataset fed_cifar100 --comm_round 10 --batch_size 512 --epochs 1 --lr 0.03"
        )
    };
    let rpc = |rank: u32| {
        format!(
            "python ./main_fedavg_rpc.py {common} --model lr --dataset mnist --comm_round 50 --epochs 2 --batch_size 32 --lr 0.01 \
        --backend GRPC --grpc_ipconfig_path grpc_ipconfig.csv --fl_worker_index {rank}\n"
        )
    };
    // The parameters include running statistics.
    for (script, parameters, uploads, part) in [
        ("python main.py", 57_044_810, 6, "[224, 224]"),
        ("$ python main.py -c 1", 57_044_810, 6, "imagenet"),
        (&workers, 57_044_810, 6, "epochs: 5"),
        (
            "sh run_fedavg_standalone_pytorch.sh 0 2 2 4 mnist ./../../../data/mnist lr hetero 1 1 0.03 sgd 1",
            7_850,
            2,
            "batch: 4",
        ),
        (&mpi(""), 11_699_112, 1, "flat(500)"),
        (&mpi("-m debugpy --wait-for-client --listen 5678"), 11_699_112, 1, "batch: 20"),
        (
            "sh run_fedavg_distributed_pytorch.sh 10 mobilenet homo 100 20 64 0.001 cinic10 \"./../../../data/cinic10\" adam 0",
            3_245_066,
            10,
            "`--client_num_per_round all`",
        ),
        (
            "nohup sh run_fedavg_distributed_pytorch.sh 10 10 1 4 cnn hetero 100 1 20 0.1 femnist data sgd 0 > log 2>&1 &",
            1_206_590,
            10,
            "flat(3400)",
        ),
        (&rpc(0), 7_850, 1, "amsgrad: true"),
        (&(rpc(1) + &rpc(0)), 7_850, 1, "flat(1000)"),
        ("sh run_fedavg_cross_zone.sh 1", 7_850, 2, "if you edited the script, import it"),
        (
            &[1, 2, 0].map(|rank| format!("sh run_fedavg_cross_zone.sh {rank}\n")).concat(),
            7_850,
            2,
            "rounds: 50",
        ),
        (&format!("RANK=$1\n{}", rpc(7).replace("index 7", "index $RANK")), 7_850, 1, "rounds: 50"),
    ] {
        let text = String::from_utf8(hcddl(script, "import start.sh").stdout).unwrap();
        assert!(
            text.contains(part) && !text.contains("placeholder") && !text.contains("UNKNOWN"),
            "{script}: {text}"
        );
        let run = hcddl(script, "sim start.sh --timing-only --json --set training.rounds=1");
        let summary: Value =
            serde_json::from_slice(&run.stdout).unwrap_or_else(|_| panic!("{script}: {run:?}"));
        let models = summary["bytes_up"].as_f64().unwrap() / (4.0 * f64::from(parameters));
        assert!((models / f64::from(uploads) - 1.0).abs() < 0.01, "{script}: {summary}");
    }
}

#[test]
fn unknown_arguments_of_a_launch_script_are_not_guessed() {
    for script in [
        "sh run_fedavg_cross_zone.sh 1 0",
        "sh run_fedavg_distributed_pytorch.sh 10 10 resnet56 homo 100 20 64 0.001 cinic10 data 0",
    ] {
        assert!(
            String::from_utf8(hcddl(script, "import start.sh").stderr)
                .unwrap()
                .contains("import the `python` command")
        );
    }
}
