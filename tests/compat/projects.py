"""Stores runs that have inputs of their own: tables, logs, sites and pretrained models. Also a ledger and a search."""

import json
import math
import random
import shutil
import struct
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from workspace import DEPLOYED_SETTINGS, Release, StoreError, Workspace, commits, interrupt_midway, stop_midway

# These runs record their inputs' paths under a digest, so the paths cannot be replaced afterwards.
FOLDER = Path("/tmp/hcddl-project")
COMMON = "topology: flat(2)\ntiers: {global: {policy: fedavg}}\nevaluation: {every: 10}\n"
SMALL = "model: {name: mlp, hidden: [4]}\ntraining: {rounds: 150, batch_size: 8}\n"
LOG = "training: {rounds: 150, batch_size: 8}\ndataset: {name: table, train: room.csv, time: ts, window: 6, "
SCENARIOS = {
    "table": SMALL + "dataset: {name: table, train: pets.csv, label: kind, validation: 0.2}",
    "regression": SMALL + "dataset: {name: table, train: pets.csv, target: mass, validation: 0.2}",
    "sites": SMALL + "sites: clinics\ndataset: {name: table, train: pets.csv, label: kind}",
    "ledger": "model: softmax\ntraining: {rounds: 150, batch_size: 8, privacy: {clip: 1, noise: 2}}\nsites: clinics\n"
    "dataset: {name: table, train: pets.csv, label: kind, "
    "schema: {classes: [cat, dog], features: [{name: mass, type: numeric, mean: 10, std: 5}]}}",
    "adapters": "model: {name: pretrained, from: tiny/llama, lora: {rank: 2, alpha: 4}}\n"
    "dataset: {name: documents, train: notes.txt, length: 8}\n"
    "training: {rounds: 30, batch_size: 2, local: {steps: 2}, optimizer: {name: adamw, learning_rate: 0.02}}",
    "forecast": LOG + "validation: 0.2, forecast: temp, horizon: 10min}\nmodel: forecaster(4)",
    "adapting": LOG + "validation: 0.2, forecast: temp, horizon: 10min, adapt: true}\n"
    "model: {name: forecaster, refit: true}",
    "detector": LOG + "validation: 0.2, anomalies: true}\nmodel: mahalanobis",
}
SCENARIOS["quantised"] = SCENARIOS["adapters"].replace("lora:", "quantise: 4, lora:")
# Only rows of whole blocks of 32 values are quantised.
LLAMA_WIDTHS = {"adapters": 8, "quantised": 32}
SEARCHED = """topology: flat(3)
model: softmax
dataset: {name: digits, limit_train: 300, limit_test: 100}
training: {rounds: 40, target_accuracy: 0.7}
tiers: {global: {policy: fedavg}}
network: {lan: {bandwidth: 1Mbps, latency: 20ms}}
"""
WITH_PYTHON = """python: components.py
topology: {name: tree, fanout: [2, 2]}
data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
model: softmax
training: {rounds: 100, batch_size: 8, local: {steps: 2}}
tiers: {global: {policy: buffered, aggregator: with_momentum}, local: {policy: buffered, aggregator: with_momentum}}
network: {lan: {latency: "lognormal(2ms, 0.5)"}, wan: {latency: 5ms}}
evaluation: {every: 25}
"""
WORDS = ["?", "the", "end", "cat", "dog", "sees", "a", "bird"]


def write(path: Path, content: str | bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content.encode() if isinstance(content, str) else content)


def pets(rows: int) -> str:
    """Numbers with gaps, a category, a boolean and a date."""
    draw, lines = random.Random(rows), ["mass,age,coat,tame,seen,kind"]
    for row in range(rows):
        kind, mass = [("cat", 6), ("dog", 13)][row % 2]
        age = "" if row % 7 == 3 else draw.randint(1, 15)
        coat, tame = draw.choice(["long", "short", "curly"]), draw.choice(["yes", "no"])
        seen = f"2024-{draw.randint(1, 12):02}-{draw.randint(1, 28):02}"
        lines.append(f"{draw.gauss(mass, 3):.2f},{age},{coat},{tame},{seen},{kind}")
    return "\n".join(lines) + "\n"


def room(rows: int) -> str:
    """A reading every five minutes, with a daily cycle."""
    draw, lines = random.Random(rows), ["ts,temp,humidity"]
    for row in range(rows):
        temp = draw.gauss(20 + 3 * math.sin(row * math.tau / 288), 0.1)
        lines.append(f"{1743465600 + 300 * row},{temp:.2f},{draw.gauss(90 - 2 * temp, 0.3):.1f}")
    return "\n".join(lines) + "\n"


def write_llama(cache: Path, width: int) -> None:
    """A random model with one layer, as the Hugging Face cache would hold it."""
    commit, draw = "1" * 40, random.Random(0)
    folder = cache / "snapshots" / commit
    write(cache / "refs/main", commit)
    config = {"model_type": "llama", "num_hidden_layers": 1, "num_attention_heads": 2, "max_position_embeddings": 16}
    config |= dict.fromkeys(["vocab_size", "hidden_size", "intermediate_size"], width)
    write(folder / "config.json", json.dumps(config | {"tie_word_embeddings": True, "eos_token_id": 2}))
    vocabulary = WORDS + [f"word{i}" for i in range(len(WORDS), width)]
    words = {"type": "WordLevel", "vocab": {word: i for i, word in enumerate(vocabulary)}, "unk_token": "?"}
    write(folder / "tokenizer.json", json.dumps({"pre_tokenizer": {"type": "Whitespace"}, "model": words}))
    layer = [f"self_attn.{one}_proj" for one in "qkvo"] + [f"mlp.{one}_proj" for one in ("gate", "up", "down")]
    layer += ["input_layernorm", "post_attention_layernorm"]
    header, values = {}, b""
    for name in ["embed_tokens", "norm", *(f"layers.0.{one}" for one in layer)]:
        shape, mean = ([width], 1) if name.endswith("norm") else ([width, width], 0)
        start = len(values)
        values += b"".join(struct.pack("<f", draw.gauss(mean, 0.3)) for _ in range(math.prod(shape)))
        header[f"model.{name}.weight"] = {"dtype": "F32", "shape": shape, "data_offsets": [start, len(values)]}
    text = json.dumps(header).encode()
    text += b" " * (-len(text) % 8)
    write(folder / "model.safetensors", struct.pack("<Q", len(text)) + text + values)


def write_inputs(name: str) -> None:
    write(FOLDER / "scenario.yml", COMMON + SCENARIOS[name] + "\n")
    if name in LLAMA_WIDTHS:
        write_llama(FOLDER / "hub/models--tiny--llama", LLAMA_WIDTHS[name])
        write(FOLDER / "notes.txt", "the cat sees a bird\n" * 20)
        write(FOLDER / "new.txt", "the cat\nsees a\n")
        return
    if SCENARIOS[name].startswith(LOG):
        write(FOLDER / "room.csv", room(900))
        # A forecast adapts only after some of its predictions have come due.
        write(FOLDER / "new.csv", room(400 if name == "adapting" else 40))
        return
    write(FOLDER / "new.csv", pets(9))
    for i, site in enumerate(["clinics/east", "clinics/west"] if "sites:" in SCENARIOS[name] else ["."]):
        write(FOLDER / site / "pets.csv", pets(80 + 20 * i))


@contextmanager
def project(release: Release, target: str) -> Iterator[Workspace]:
    FOLDER.mkdir()
    try:
        # A deployment records the path of its program.
        program = Path(shutil.copy(release.program, FOLDER / "hcddl"))
        yield Workspace(program, FOLDER)
        program.unlink()
        shutil.copytree(FOLDER, release.out / target, symlinks=True)
        print(f"stored {target}", flush=True)
    finally:
        shutil.rmtree(FOLDER)


def store_deployment(space: Workspace, data: str) -> None:
    """Leaves a stopped deployment in `run`, and what the release made of it in `resumed`."""
    sets = [f"--set={item}" for item in (*DEPLOYED_SETTINGS, f"deploy.data={data}", "training.local={steps: 1}")]
    stop_midway(space, ["deploy", "scenario.yml", "--local", "--out", "run", *sets])
    shutil.copytree(FOLDER / "run", FOLDER / "stopped", symlinks=True)
    space.run("deploy", "--resume", "run")
    (FOLDER / "run").rename(FOLDER / "resumed")
    (FOLDER / "stopped").rename(FOLDER / "run")


def store_projects(release: Release) -> None:
    for name, scenario in SCENARIOS.items():
        if (release.out / "projects" / name).exists():
            continue
        with project(release, f"projects/{name}") as space:
            write_inputs(name)
            args = ["sim", "scenario.yml", "--threads", "1", "--quiet", "--no-timeline", "--out"]
            space.run(*args, "whole")
            interrupt_midway(space, [*args, "run"], commits(FOLDER / "whole/summary.json"))
            (FOLDER / "run").rename(FOLDER / "half")
            space.run("predict", "whole", next(FOLDER.glob("new.*")).name, "--out", "predictions.csv")
            if name in LLAMA_WIDTHS:
                space.run("export", "whole", "--format", "peft", "--out", "peft")
            if "sites:" in scenario:
                store_deployment(space, "local")
            if name == "forecast":
                store_deployment(space, "push")


def store_python(release: Release) -> None:
    if release.python is None or (release.out / "python").exists():
        return
    with project(replace(release, program=release.python), "python") as space:
        write(FOLDER / "scenario.yml", WITH_PYTHON)
        shutil.copy(Path(__file__).with_name("components.py"), FOLDER)
        args = ["sim", "scenario.yml", "--threads", "1", "--quiet", "--no-timeline", "--out"]
        space.run(*args, "whole")
        interrupt_midway(space, [*args, "run"], commits(FOLDER / "whole/summary.json"))
        shutil.rmtree(FOLDER / "__pycache__", ignore_errors=True)
        forget_interpreter()


def forget_interpreter() -> None:
    for record in FOLDER.glob("*/repeat.json"):
        interpreter = json.loads(record.read_text())["command"][0]
        record.write_text(record.read_text().replace(interpreter, "/nonexistent/bin/python"))


def store_search(release: Release) -> None:
    if (release.out / "tune").exists():
        return

    def stages(name: str) -> int:
        path = FOLDER / name / "tune.json"
        return len(json.loads(path.read_text())["stages"]) if path.is_file() else 0

    with project(release, "tune") as space:
        write(FOLDER / "scenario.yml", SEARCHED)
        args = ["tune", "scenario.yml", "--budget", "4000steps", "--candidates", "6", "--threads", "1", "--out"]
        space.run(*args, "whole")
        space.interrupt([*args, "half"], lambda: stages("half") >= stages("whole") // 2, delay_s=0.02)
        if (FOLDER / "half/best.yml").exists():
            raise StoreError("the search was interrupted too late; try again")
