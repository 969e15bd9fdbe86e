//! FedML's datasets and models, as its programs build them.
//!
//! Its MNIST is that of FedProx: 1,000 users with two digits each and sizes from a power law, whatever
//! `client_num_in_total` says; its logistic regression has a sigmoid before the cross-entropy.

use super::{Reading, differs, keep, unsupported};
use hcddl_domain::error::UserError;
use serde_json::{Value, json};

pub(super) struct Workload {
    pub data: Value,
    pub partition: Value,
    /// The number of clients, where the data decide it.
    pub users: Option<u64>,
    pub fixed_batch: Option<u64>,
    pub model: Value,
}

pub(super) fn read(reading: &mut Reading, notes: &mut Vec<String>) -> Result<Workload, UserError> {
    let name =
        keep::<String>(reading, "dataset", "data")?.map_or("mnist".to_owned(), |name| name.to_lowercase());
    let (split, model) = (split(reading, notes)?, model(reading, &name, notes)?);
    let (data, own, users) = match name.as_str() {
        "mnist" => {
            if let Some(path) = reading.find("dataset") {
                reading.replace(&path, "MNIST dealt to users by the rule that made FedML's files");
            }
            let data = json!({"name": "mnist", "pool": true, "normalise": "per_pixel"});
            (data, Some(json!({"name": "power_law", "test_share": 0.1})), Some(1000))
        }
        "femnist" => (json!(name), Some(json!("natural")), Some(3400)),
        "fed_cifar100" => (
            json!({"name": name, "classes": (model == "resnet18").then_some(1000)}),
            Some(json!("natural")),
            Some(500),
        ),
        "shakespeare" | "fed_shakespeare" => {
            differs(
                reading,
                "client_num_in_total",
                "workers that share the users; for FedML's one client per user, set `topology` to their number in your files",
                notes,
            );
            if name != "shakespeare" {
                differs(
                    reading,
                    "dataset",
                    "LEAF's Shakespeare, which predicts only the last character of a sequence",
                    notes,
                );
            }
            (json!("shakespeare"), Some(json!("natural")), None)
        }
        "fashionmnist" | "fashion_mnist" => (json!("fashion_mnist"), None, None),
        "cifar10" | "cifar100" | "cinic10" => (augmented(reading, &name), None, None),
        other => {
            let allowed =
                "mnist, femnist, shakespeare, fashionmnist, cifar10, cifar100, fed_cifar100, cinic10";
            unsupported(reading, "dataset", other, allowed, notes)?;
            notes.push("`mnist` is a placeholder: set `data` (`hcddl list datasets`)".to_owned());
            (json!("mnist"), None, None)
        }
    };
    for name in ["partition_method", "partition_alpha"] {
        if let Some(path) = reading.find(name).filter(|_| own.is_some()) {
            reading.drop(&path, "the samples have owners");
        }
    }
    let fixed_batch = matches!(name.as_str(), "femnist" | "fed_cifar100").then_some(20);
    Ok(Workload { data, partition: own.unwrap_or(split), users, fixed_batch, model })
}

fn split(reading: &mut Reading, notes: &mut Vec<String>) -> Result<Value, UserError> {
    let method: String =
        keep(reading, "partition_method", "partition")?.unwrap_or_else(|| "hetero".to_owned());
    let alpha: f64 = keep(reading, "partition_alpha", "partition.alpha")?.unwrap_or(0.5);
    Ok(match method.as_str() {
        "homo" => json!("iid"),
        "hetero" => json!({"name": "dirichlet", "alpha": alpha}),
        other => {
            unsupported(reading, "partition_method", other, "homo, hetero", notes)?;
            notes.push("`iid` is a placeholder: set `partition`".to_owned());
            json!("iid")
        }
    })
}

fn augmented(reading: &mut Reading, name: &str) -> Value {
    let (normalise, steps) = match name {
        "cifar10" => ([[0.4914, 0.4822, 0.4465], [0.2470, 0.2435, 0.2616]], 3),
        "cifar100" => ([[0.5071, 0.4865, 0.4409], [0.2673, 0.2564, 0.2762]], 3),
        _ => ([[0.4789, 0.4723, 0.4305], [0.2421, 0.2383, 0.2587]], 2),
    };
    if let Some(path) = reading.find("dataset") {
        reading.replace(&path, "the same images; crops are padded with the mean colour, no batch is dropped, and test images stay as they are");
    }
    json!({"name": name, "normalise": normalise, "augment": &["crop(4)", "flip", "cutout(16)"][..steps]})
}

fn model(reading: &mut Reading, dataset: &str, notes: &mut Vec<String>) -> Result<Value, UserError> {
    let name: String = keep(reading, "model", "model")?.unwrap_or_else(|| "lr".to_owned());
    Ok(match name.as_str() {
        "lr" => json!({"name": "softmax", "activation": "sigmoid", "init": "torch"}),
        "cnn" => {
            if dataset != "femnist" {
                differs(
                    reading,
                    "model",
                    "FedML's CNN for FEMNIST, with an output for each class instead of 62",
                    notes,
                );
            }
            let layers = [
                "conv2d(32, 3)",
                "relu",
                "conv2d(64, 3)",
                "relu",
                "max_pool(2)",
                "dropout(0.25)",
                "linear(128)",
                "relu",
                "dropout(0.5)",
                "linear(classes)",
            ];
            json!({"name": "layers", "layers": layers})
        }
        "rnn" => {
            differs(reading, "model", "`char_lstm`, with the 80 characters that occur instead of 90", notes);
            json!("char_lstm")
        }
        "resnet18_gn" if dataset == "fed_cifar100" => {
            notes.push("despite its name, FedML's `resnet18_gn` has batch norm and 1000 outputs; for group norm, set `model: resnet18_gn`".to_owned());
            json!("resnet18")
        }
        "resnet18_gn" => {
            differs(
                reading,
                "model",
                "ResNet-18 with group norm; FedML defines this name only for fed_cifar100",
                notes,
            );
            json!(name)
        }
        "resnet56" | "mobilenet" => json!(name),
        other => {
            unsupported(reading, "model", other, "lr, cnn, rnn, resnet18_gn, resnet56, mobilenet", notes)?;
            notes.push("`mlp` is a placeholder: set `model` (`hcddl list models`)".to_owned());
            json!("mlp")
        }
    })
}
