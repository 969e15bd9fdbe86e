//! Every system: what its files mean, and that each setting has its fate.

use super::*;
use hcddl_plan::registry::Registry;

fn given(file: &str, text: &str) -> Given {
    let (source, value) = read(file, text).unwrap();
    Given { source, value }
}

/// Imports files; every scenario must resolve as it is, and no setting may be unknown but those named here.
fn imported(files: &[(&str, &str)], unknown: &[&str]) -> (Import, String) {
    let import = import(files.iter().map(|(file, text)| given(file, text)).collect()).unwrap();
    let left = import.settings.iter().filter(|setting| setting.became == Became::Unknown);
    assert_eq!(left.map(|setting| setting.key.as_str()).collect::<Vec<_>>(), unknown);
    for meant in &import.meant {
        let text = import.yaml(meant);
        let written =
            hcddl_plan::scenario::parse("made.yml", &text, &[]).unwrap_or_else(|e| panic!("{e}\n{text}"));
        hcddl_plan::scenario::resolve(&written, &Registry::default())
            .unwrap_or_else(|e| panic!("{e}\n{text}"));
    }
    let yaml = import.yaml(&import.meant[0]);
    (import, yaml)
}

fn has(yaml: &str, lines: &[&str]) {
    for line in lines {
        assert!(yaml.lines().any(|found| found.trim() == *line), "`{line}` is not in\n{yaml}");
    }
}

#[test]
fn an_older_config_tells_what_became_of_it() {
    let text = "num_server_rounds: 5\nbatch_size: 8\narch: flat\nparameter_server: {aggr_type: sync, num_workers: 4}\ncolour: red\n";
    let (import, yaml) = imported(&[("config.yml", text)], &["colour"]);
    assert_eq!(import.meant.len(), 1);
    has(
        &yaml,
        &[
            "#   config.yml:1: num_server_rounds = 5: kept as training.rounds",
            "#   config.yml:4: parameter_server.num_workers = 4: kept as topology.workers",
            "#   config.yml:5: colour = red: UNKNOWN, left out",
            "rounds: 5  # num_server_rounds",
            "workers: 4  # parameter_server.num_workers",
        ],
    );
}

#[test]
fn a_setting_that_went_into_a_list_counts_as_kept() {
    let text = "num_server_rounds: 5\narch: hierarchical\nglobal_server: {type: sync, local_servers: [{type: sync, num_workers: 3}]}\n";
    let (_, yaml) = imported(&[("config.yml", text)], &[]);
    assert!(yaml.contains("num_workers = 3: kept as topology.servers.0.workers"), "{yaml}");
}

/// Waves of 4 updates: it ended after the second one, and evaluated where 5 divides the number of updates.
#[test]
fn an_older_asynchronous_server_has_waves() {
    let text = "num_server_rounds: 5\narch: flat\nparameter_server: {aggr_type: async, num_workers: 4}\n";
    let (_, yaml) = imported(&[("config.yml", text)], &[]);
    for part in ["waves", "rounds: 8", "every: 20", "8 updates instead of 5"] {
        assert!(yaml.contains(part), "`{part}` is not in\n{yaml}");
    }
}

const ENV: &str = "#!/bin/bash\nexport SUSML_PARALLELISM_LEVEL=12\n# export RAY_PARAMETER_SERVER_STRATEGY='sync'\n\
                   export RAY_PARAMETER_SERVER_STRATEGY='async'  # for asynchronous parameter server architecture\n\
                   export SUSML_MIN_FREQ=2\nexport SUSML_RAND_SEED=1234\nexport SUSML_NUM_EPOCHS=5\n\
                   export SUSML_BATCH_SIZE=128\nexport SUSML_LR=0.001\nexport SUSML_EVAL_BETWEEN_BATCHES=false\n\
                   export SUSML_EVAL_EVERY_X_BATCHES=2\n";

/// 12,544 sentences on 12 machines are 1,046 each and 9 batches: 108 updates an epoch.
#[test]
fn the_pos_tagger() {
    let (_, yaml) =
        imported(&[("env.sh", ENV), ("hostfile", "pi01.local slots=1\npi02.local slots=1\n")], &[]);
    has(
        &yaml,
        &["topology: flat(12)  # SUSML_PARALLELISM_LEVEL", "rounds: 540", "policy: async", "every: 108"],
    );
    assert!(yaml.contains("2 slots for 12 processes"), "{yaml}");
    let (_, yaml) = imported(&[("env.sh", &ENV.replace("='async'", "='sync'"))], &[]);
    has(&yaml, &["fold: sum", "rounds: 45"]);
    let all_reduce = ENV.replace("export RAY_PARAMETER_SERVER_STRATEGY='async'", "");
    has(&imported(&[("env.sh", &all_reduce)], &[]).1, &["topology: ring(12)  # SUSML_PARALLELISM_LEVEL"]);
    has(&imported(&[("env.sh", &ENV.replace("LEVEL=12", "LEVEL=1"))], &[]).1, &["rounds: 490"]);
}

#[test]
fn hips() {
    let script = "#!/bin/bash\nNET=alexnet\nsudo docker exec -di s bash -c \"python main.py\"\n\
                  sudo docker exec w0 bash -c \"python main.py -m sync -n $NET -l 0.001 -b 64 -le 5 -e 1 -ds 0\"\n\
                  sudo docker exec w1 bash -c \"python main.py -m sync -n $NET -l 0.001 -b 64 -le 5 -e 1 -ds 1\"\n\
                  sudo docker exec w2 bash -c \"python main.py -m sync -n $NET -l 0.001 -b 64 -le 5 -e 1 -ds 2\"\n\
                  sudo docker exec w3 bash -c \"python main.py -m sync -n $NET -l 0.001 -b 64 -le 5 -e 1 -ds 3\"\n";
    let (_, yaml) = imported(&[("start.sh", script)], &[]);
    has(
        &yaml,
        &[
            "fanout: [2, 2]",
            "model:  # main.0.n, main.1.n, main.2.n, main.3.n",
            "name: alexnet",
            "variant: imagenet",
            "partition: slices",
        ],
    );
    let meta = r#"{"global_iters": 94, "test_acc": 0.69, "learning_rate": 0.001, "batch_size": 64, "begin_time": 1.5}"#;
    let (_, yaml) = imported(&[("start.sh", script), ("logs/net.meta", meta)], &[]);
    has(&yaml, &["init_from: logs/net.params"]);
    let environment = "export DMLC_NUM_WORKER=2\nexport DMLC_NUM_ALL_WORKER=6\nexport MXNET_KVSTORE_USE_HFA=1\n\
                       export MXNET_KVSTORE_HFA_K1=20\nexport MXNET_KVSTORE_HFA_K2=10\n";
    let (_, yaml) = imported(&[("hfa.env", environment)], &[]);
    has(&yaml, &["fanout: [3, 2]", "push: every(10)  # MXNET_KVSTORE_HFA_K2"]);
    let environment =
        format!("{environment}export DMLC_NUM_GLOBAL_SERVER=3\nexport MXNET_KVSTORE_BIGARRAY_BOUND=5000\n");
    let (_, yaml) = imported(&[("geomx.env", &environment)], &[]);
    has(
        &yaml,
        &["global_servers: 3  # DMLC_NUM_GLOBAL_SERVER", "whole_below: 5000  # MXNET_KVSTORE_BIGARRAY_BOUND"],
    );
    let config = "LEARNING_RATE = 0.001\nNETWORK = \"simplenet\"\nMODE = \"async\"\nUSE_DCASGD = 1\nNUM_LOCAL_EPOCHS = 1\n\
                  USE_2BIT_COMPRESSION = 1\nDATA_TYPE = \"fashion-mnist\"\nDATA_DIR = \"/root/data\"\n";
    let (_, yaml) = imported(&[("config.py", config)], &[]);
    has(
        &yaml,
        &[
            "policy: dc_asgd  # USE_DCASGD",
            "data: fashion_mnist  # DATA_TYPE",
            "up: two_bit(0.000001)  # USE_2BIT_COMPRESSION",
        ],
    );
}

const FEDML: &str = "common_args:\n  training_type: simulation\n  random_seed: 0\ndata_args:\n  dataset: mnist\n  \
                     partition_method: hetero\n  partition_alpha: 0.5\nmodel_args:\n  model: lr\ntrain_args:\n  \
                     federated_optimizer: FedAvg\n  client_id_list: \"[]\"\n  client_num_in_total: 1000\n  \
                     client_num_per_round: 10\n  comm_round: 200\n  epochs: 1\n  batch_size: 10\n  client_optimizer: sgd\n  \
                     learning_rate: 0.03\n  weight_decay: 0.001\nvalidation_args:\n  frequency_of_the_test: 5\n";

#[test]
fn fedml() {
    let (_, yaml) = imported(&[("fedml_config.yaml", FEDML)], &[]);
    has(
        &yaml,
        &[
            "topology: flat(1000)  # train_args.client_num_in_total",
            "name: power_law",
            "lr: 0.03  # train_args.learning_rate",
        ],
    );
    let groups = FEDML
        .replace("FedAvg", "HierarchicalFL")
        .replace("  epochs: 1\n", "  epochs: 1\n  group_num: 5\n  group_comm_round: 2\n");
    has(
        &imported(&[("fedml_config.yaml", &groups)], &[]).1,
        &["push: every(2)  # train_args.group_comm_round"],
    );
    let (_, yaml) = imported(
        &[("fedml_config.yaml", &groups.replace("client_num_per_round: 10", "client_num_per_round: 12"))],
        &[],
    );
    // 12 = 3 + 3 + 2 + 2 + 2
    assert!(yaml.contains("local2:") && !yaml.contains("local3:"), "{yaml}");
    let opt = FEDML
        .replace("FedAvg", "FedOpt")
        .replace("  epochs: 1\n", "  epochs: 1\n  server_optimizer: adam\n  server_lr: 0.001\n");
    imported(&[("fedml_config.yaml", &opt)], &[]);
    let flags = "mpirun -np 2 -hostfile ./mpi_host_file python3 ./main_fedavg.py \\\n  --model resnet56 --dataset cifar10 \\\n  \
                 --partition_method hetero --client_num_in_total 10 --client_num_per_round 10 \\\n  --comm_round 10 --batch_size 64 \
                 --epochs 20 --lr 0.001 --client_optimizer adam --ci 0 --extra 3\n";
    let (_, yaml) = imported(&[("run.sh", flags)], &["main_fedavg.extra"]);
    has(&yaml, &["topology: flat(10)  # main_fedavg.client_num_in_total", "name: dirichlet"]);
}

#[test]
fn flower() {
    let text = "[project]\nname = \"app\"\n[tool.flwr.app.config]\nnum-server-rounds = 3\nfraction-train = 0.5\nlocal-epochs = 1\n\
                learning-rate = 0.1\nbatch-size = 32\n[tool.flwr.federations]\ndefault = \"local-simulation\"\n\
                [tool.flwr.federations.local-simulation]\noptions.num-supernodes = 20\n";
    let (_, yaml) = imported(&[("pyproject.toml", text)], &[]);
    has(
        &yaml,
        &[
            "rounds: 3  # tool.flwr.app.config.num-server-rounds",
            "clients: 10  # tool.flwr.app.config.fraction-train",
        ],
    );
    assert!(yaml.contains("topology: flat(20)"), "{yaml}");
}

/// Errors name the setting of the file, also of what only the scenario refuses.
#[test]
fn mistakes_name_their_place() {
    let sim = |file: &str, text: &str| -> String {
        let written = hcddl_plan::scenario::parse(file, text, &[]);
        let plan = written.and_then(|written| hcddl_plan::scenario::resolve(&written, &Registry::default()));
        plan.map(|_| String::new()).unwrap_or_else(|error| error.to_string())
    };
    let fedml = |from: &str, to: &str| sim("fedml_config.yaml", &FEDML.replace(from, to));
    for (error, told) in [
        (
            sim("env.sh", &ENV.replace("'async'", "'semi'")),
            "env.sh:4: RAY_PARAMETER_SERVER_STRATEGY: unknown strategy `semi`",
        ),
        (
            sim("env.sh", &ENV.replace("=12", "=many")),
            "env.sh:2: SUSML_PARALLELISM_LEVEL: the text `many` does not fit",
        ),
        (
            sim("env.sh", &ENV.replace("=12", "=0")),
            "env.sh:2: SUSML_PARALLELISM_LEVEL: SUSML_PARALLELISM_LEVEL is 0",
        ),
        (sim("env.sh", &format!("{ENV}export SUSML_COLOUR=red\n")), "env.sh:12: SUSML_COLOUR: unknown key"),
        (sim("run.sh", "python main.py -m semi -ds 0"), "run.sh:1: main.m: unknown mode `semi`"),
        (
            sim("run.sh", "python main_fedavg.py --lr 0.1\npython main_fedavg.py --lr 0.2\n"),
            "run.sh: main_fedavg: found 2 commands, each of which is a separate run",
        ),
        (
            sim("run.sh", "python main.py -m sync -n resnet50-v1"),
            "run.sh:1: main.n: there is no model for `resnet50-v1`",
        ),
        (
            sim("run.sh", "python main.py -m sync -l 1 -ds 0\npython main.py -m sync -l 2 -ds 1"),
            "run.sh:2: main.1.l: workers with",
        ),
        (
            sim("hfa.env", "DMLC_ROLE=worker\nMXNET_KVSTORE_USE_HFA=1\nMXNET_KVSTORE_HFA_K1=0"),
            "hfa.env:3: MXNET_KVSTORE_HFA_K1",
        ),
        (
            fedml("batch_size: 10", "batch_size: 0"),
            "fedml_config.yaml:17: train_args.batch_size: `0` is out of bounds",
        ),
        (
            fedml("batch_size: 10", "batchsize: 10"),
            "fedml_config.yaml:17: train_args.batchsize: unknown key `batchsize`",
        ),
        (
            fedml("dataset: mnist", "dataset: imagenet"),
            "fedml_config.yaml:5: data_args.dataset: `imagenet` has no counterpart",
        ),
        (
            fedml("FedAvg", "FedGAN"),
            "fedml_config.yaml:11: train_args.federated_optimizer: `fedgan` has no counterpart",
        ),
        (
            fedml("sgd", "rmsprop"),
            "fedml_config.yaml:18: train_args.client_optimizer: `rmsprop` has no counterpart",
        ),
        (fedml("hetero", "odd"), "fedml_config.yaml:6: data_args.partition_method: `odd` has no counterpart"),
        (
            sim("pyproject.toml", "[tool.flwr.federations]\ndefault = \"gone\"\n"),
            "pyproject.toml:2: tool.flwr.federations.default: there is no",
        ),
        (sim("pyproject.toml", "[tool.flwr"), "pyproject.toml:1: is not TOML"),
    ] {
        assert!(error.starts_with(told), "{error}\nexpected {told}");
    }
}

#[test]
fn what_nobody_knows_is_told_so() {
    let error = import(vec![given("x.yml", "colour: red")]).unwrap_err();
    assert!(
        error.message.starts_with("is not in a recognised configuration format")
            && error.allowed.contains("config.yml"),
        "{error}"
    );
}

/// Whatever is written, there is an answer and no panic: each file with each of its characters gone, or cut there.
#[test]
#[ignore = "gate: takes many seconds"]
fn damaged_files_have_an_answer() {
    for (file, text) in [
        ("env.sh", ENV),
        ("fedml_config.yaml", FEDML),
        ("run.sh", "python main.py -m \"sync\" -ds '0' $A ${B:-1}"),
    ] {
        for at in (0..text.len()).filter(|at| text.is_char_boundary(*at) && text.is_char_boundary(*at + 1)) {
            for damaged in [text[..at].to_owned(), format!("{}{}", &text[..at], &text[at + 1..])] {
                _ = hcddl_plan::scenario::parse(file, &damaged, &[]);
            }
        }
    }
}

const DINNO: &str = "experiment:\n  name: mine\n  data_dir: ../data/\n  output_metadir: ./outputs/\n  use_cuda: true\n  \
                     writeout: false\n  data_split_type: hetero\n  loss: NLL\n  graph: {num_nodes: 5, type: wheel, p: 0.6, \
                     gen_attempts: 10}\n  model: {num_filters: 3, kernel_size: 5, linear_width: 64}\n  individual_training: \
                     {train_solo: false, optimizer: adam, lr: 0.005, epochs: 6}\nproblem_configs:\n  problem1:\n    \
                     problem_name: vanilla\n    train_batch_size: 64\n    val_batch_size: 128\n    evaluate_frequency: 20\n    \
                     verbose_evals: true\n    metrics: [forward_pass_count, validation_loss, consensus_error, \
                     top1_accuracy, current_epoch]\n    optimizer_config: {alg_name: cadmm, rho_init: 1.0, rho_scaling: 1.0, \
                     outer_iterations: 30, primal_iterations: 5, primal_optimizer: adam, primal_lr: 0.005, profile: \
                     false}\n  problem2:\n    problem_name: tracking\n    train_batch_size: 32\n    metrics: \
                     [top1_accuracy]\n    metrics_config: {evaluate_frequency: 10}\n    optimizer_config: {alg_name: dsgt, \
                     outer_iterations: 20, alpha: 0.005, init_grads: true}\n";

/// Each problem is a scenario; a schedule counts steps, so 30 rounds of 5 are 150.
#[test]
fn dinno() {
    let (import, yaml) = imported(&[("dist_mnist_template.yaml", DINNO)], &[]);
    let names: Vec<&str> = import.meant.iter().map(|meant| meant.name.as_str()).collect();
    assert_eq!(names, ["vanilla", "tracking"]);
    has(
        &yaml,
        &[
            "rounds: 30  # problem_configs.problem1.optimizer_config.outer_iterations",
            "steps: 5  # problem_configs.problem1.optimizer_config.primal_iterations",
            "filters: 3  # experiment.model.num_filters",
        ],
    );
    let falling = DINNO.replace(
        "primal_lr: 0.005",
        "primal_lr_start: 0.005, primal_lr_finish: 0.0005, lr_decay_type: log, persistant_primal_opt: false",
    );
    has(&imported(&[("x.yaml", &falling)], &[]).1, &["over: 150"]);
    let alone = DINNO.replace("train_solo: false", "train_solo: true");
    assert_eq!(imported(&[("x.yaml", &alone)], &[]).0.meant[0].name, "solo");
    for (from, to, told) in [
        ("type: wheel", "type: star", "unknown graph `star`; allowed: wheel, cycle, complete, random"),
        ("loss: NLL", "loss: MSE", "unknown loss `MSE`; allowed: NLL"),
        ("alg_name: dsgt", "alg_name: choco", "unknown algorithm `choco`"),
        ("[top1_accuracy]", "[f1]", "unknown metric `f1`"),
    ] {
        let error = super::import(vec![given("x.yaml", &DINNO.replace(from, to))]).unwrap_err().to_string();
        assert!(error.contains(told), "{error}");
    }
}
