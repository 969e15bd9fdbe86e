"""Fine-tunes real models with the program, and checks the results.

    python bench/pretrained/finetune.py loss|images|clients|lab [--program target/release/hcddl]

It needs torch, transformers and peft, and tinyshakespeare and fashion_mnist in HCDDL_DATA. `lab` needs root, as
tests/lab/lab.sh does.
"""

from __future__ import annotations

import argparse
import csv
import gzip
import json
import os
import re
import resource
import subprocess
import tempfile
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
GPT2, SMOL = "distilbert/distilgpt2", "HuggingFaceTB/SmolLM2-135M-Instruct"
LENGTH = 128


def data(name: str) -> Path:
    return Path(os.environ["HCDDL_DATA"]) / name


def shakespeare() -> str:
    return data("tinyshakespeare/input.txt").read_text()


def scenario(name: str, rounds: int, batch: int, steps: int, rate: float = 0.002, **keys: Any) -> str:
    """Writes a FedAvg scenario, and returns its file."""
    optimizer = {"name": "adamw", "learning_rate": rate}
    training = {"rounds": rounds, "batch_size": batch, "local": {"steps": steps}, "optimizer": optimizer}
    usual = {"topology": "flat(4)", "tiers": {"global": {"policy": "fedavg"}}, "evaluation": {"every": rounds}}
    Path(f"{name}.yml").write_text(json.dumps({**usual, "training": training, **keys}))
    return f"{name}.yml"


def lora(name: str) -> dict[str, Any]:
    return {"name": "pretrained", "from": name, "lora": {"rank": 8}}


def curve(run: str, metric: str) -> list[float]:
    with Path(run, "metrics.csv").open() as file:
        return [float(row[metric]) for row in csv.DictReader(file) if row[metric]]


def simulate(program: str, file: str, metric: str) -> list[float]:
    run = Path(file).stem
    subprocess.run([program, "sim", file, "--out", run, "--threads", "2"], check=True, stdout=subprocess.DEVNULL)
    return curve(run, metric)


def compare_adapter(program: str, run: str, name: str, texts: list[str], limit: int) -> None:
    """Checks that the loss fell, and that transformers gets the same on the first `limit` rows of each text."""
    import peft
    import torch
    import transformers

    subprocess.run([program, "export", run, "--format", "peft", "--out", "adapter"], check=True)
    tokenizer = transformers.AutoTokenizer.from_pretrained(name)
    model = peft.AutoPeftModelForCausalLM.from_pretrained("./adapter", dtype=torch.float32).eval()
    ids = [torch.tensor(tokenizer(text, add_special_tokens=False).input_ids) for text in texts]
    rows = torch.cat([one.unfold(0, LENGTH, LENGTH)[:limit] for one in ids])
    with torch.no_grad():
        theirs = model(rows, labels=rows).loss.item()
    first, *_, last = curve(run, "loss")
    print(f"held-out loss {first:.5f} -> {last:.5f}; the adapter in transformers: {theirs:.5f}")
    assert last < first and abs(last - theirs) < 1e-3


def loss(program: str) -> None:
    """distilgpt2 on the first 512 tokens."""
    text = shakespeare()
    Path("held_out.txt").write_text(text[:3000])
    Path("notes.txt").write_text(text[3000:30000])
    documents = {"name": "documents", "train": "notes.txt", "test": "held_out.txt", "limit_test": 4}
    first = simulate(program, scenario("run", 1, 1, 2, model=lora(GPT2), dataset=documents), "loss")[0]
    compare_adapter(program, "run", GPT2, [text[:3000]], 4)
    assert abs(first - 4.60612) < 1e-4


def write_images(split: str, prefix: str, per_class: int) -> None:
    from PIL import Image

    pixels = gzip.decompress(data(f"fashion_mnist/{prefix}-images-idx3-ubyte.gz").read_bytes())[16:]
    labels = gzip.decompress(data(f"fashion_mnist/{prefix}-labels-idx1-ubyte.gz").read_bytes())[8:]
    for label in range(10):
        folder = Path("images", split, str(label))
        folder.mkdir(parents=True)
        for index in [i for i, own in enumerate(labels) if own == label][:per_class]:
            Image.frombytes("L", (28, 28), pixels[784 * index : 784 * (index + 1)]).save(folder / f"{index}.png")


def images(program: str) -> None:
    """A head on a frozen ResNet-18 against a CNN from scratch, with 50 training images per class."""
    write_images("train", "train", 50)
    write_images("test", "t10k", 50)
    frozen = {"name": "pretrained", "from": "timm/resnet18.a1_in1k"}
    accuracy = {}
    for name, model, rate in [("head", frozen, 0.01), ("lenet", "lenet", 0.003), ("cnn", "cnn", 0.001)]:
        file = scenario(name, 40, 25, 5, rate, model=model, dataset="folders(images)")
        accuracy[name] = simulate(program, file, "accuracy")[-1]
    print(f"accuracy: {accuracy}")
    assert accuracy.pop("head") > max(accuracy.values())


def clients(program: str) -> None:
    """The memory of 100 simulated clients that all train in one round."""
    Path("notes.txt").write_text(shakespeare()[:60000])
    documents = {"name": "documents", "train": "notes.txt", "limit_test": 2}
    simulate(program, scenario("run", 1, 1, 1, topology="flat(100)", model=lora(SMOL), dataset=documents), "loss")
    print(f"peak resident memory: {resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss // 1024} MiB")


def peaks(controller: subprocess.Popen[bytes], namespaces: list[str]) -> dict[str, int]:
    """The highest resident MiB of any process in each network namespace, until the controller ends."""
    found = dict.fromkeys(namespaces, 0)
    while controller.poll() is None:
        for name in namespaces:
            for pid in subprocess.check_output(["ip", "netns", "pids", name], text=True).split():
                with suppress(OSError):
                    for kib in re.findall(r"VmHWM:\s*(\d+)", Path("/proc", pid, "status").read_text()):
                        found[name] = max(found[name], int(kib) // 1024)
        time.sleep(0.5)
    assert controller.returncode == 0
    return found


def lab(program: str) -> None:
    """A tree of four workers over SSH, on text that only they hold."""
    script, prefix, text = str(ROOT / "tests/lab/lab.sh"), f"ft{os.getpid()}", shakespeare()
    os.environ.update(LAB_DIR=str(Path("lab").resolve()), LAB_PREFIX=prefix)
    Path().chmod(0o755)
    parts = {f"h{i}": text[200000 * (i - 1) :][:20000] for i in range(2, 6)}
    keys: dict[str, Any] = {
        "topology": {"name": "tree", "fanout": [2, 2]},
        "tiers": {"global": {"policy": "fedavg"}, "local": {"policy": "fedavg"}},
        "dataset": {"name": "documents", "limit_test": 2},
        "deploy": {"data": "local", "threads": 1, "placement": dict.fromkeys(["global", "local1", "local2"], "h1")},
    }
    file = scenario("run", 2, 4, 1, model=lora(SMOL), **keys)
    try:
        subprocess.run([script, "up", "5"], check=True)
        with Path("lab/inventory.ini").open("a") as inventory:
            inventory.write("hcddl_data=~/text\n")
        for host, part in parts.items():
            for name, content in [("test", part[:2000]), ("train", part[2000:])]:
                store = f"mkdir -p /home/pi/text && cat > /home/pi/text/{name}.txt"
                subprocess.run([script, "exec", host, "sh", "-c", store], input=content, text=True, check=True)
        # The lab has no route to the Hub.
        subprocess.run([program, "check", file], check=True, stdout=subprocess.DEVNULL)
        deploy = [script, "ctl", program, "deploy", file, "-i", "lab/inventory.ini", "--out", "run"]
        controller = subprocess.Popen(deploy, env={**os.environ, "HF_HUB_OFFLINE": "1"})
        servers, *workers = peaks(controller, [f"{prefix}-h{i}" for i in range(1, 6)]).values()
    finally:
        subprocess.run([script, "down"], check=True)
    print(f"peak resident MiB: servers {servers}, workers {workers}")
    compare_adapter(program, "run", SMOL, [part[:2000] for part in parts.values()], 2)
    assert max(workers) < 1024


def main(description: str, *functions: Callable[[str], None]) -> None:
    checks = {check.__name__: check for check in functions}
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("check", choices=checks)
    parser.add_argument("--program", type=Path, default=ROOT / "target/release/hcddl")
    arguments = parser.parse_args()
    program = str(arguments.program.resolve())
    os.environ["HCDDL_DATA"] = str(data("").resolve())
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        checks[arguments.check](program)


if __name__ == "__main__":
    main(__doc__, loss, images, clients, lab)
