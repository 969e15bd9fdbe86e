"""Compares real models with PyTorch; `cargo bench --bench pretrained -- ARGUMENTS` runs this."""

import argparse
import os
import time
from dataclasses import replace
from pathlib import Path
from statistics import median

import torch
import transformers
from huggingface_hub import snapshot_download
from native import Case, Native
from reference import TOLERANCE, Reference, compare, follow, shifted

MODELS = {
    "llama": "HuggingFaceTB/SmolLM2-135M-Instruct",
    "gpt2": "distilbert/distilgpt2",
    "bert": "sentence-transformers/all-MiniLM-L6-v2",
    "distilbert": "distilbert/distilbert-base-uncased",
    "roberta": "FacebookAI/roberta-base",
    "vit": "google/vit-base-patch16-224",
    "resnet": "timm/resnet18.a1_in1k",
}


def make_case(family: str, rows: int, length: int) -> Case:
    """The first tokens of tinyshakespeare, or random images."""
    folder = snapshot_download(MODELS[family], allow_patterns=["config.json", "model.safetensors", "tokenizer*.json"])
    labels = torch.arange(rows) % 3
    if family in ("resnet", "vit"):
        return Case(folder, torch.randn(rows, 3, 224, 224), labels, classes=3)
    text = Path(os.environ["HCDDL_DATA"], "tinyshakespeare/input.txt").read_text()[: 10 * rows * length]
    tokens = transformers.AutoTokenizer.from_pretrained(folder)(text)["input_ids"]
    ids = torch.tensor(tokens[: rows * length]).view(rows, length)
    return Case(folder, ids, labels, classes=3) if "bert" in family else Case(folder, ids, shifted(ids))


def seconds(reference: Reference) -> float:
    started = time.perf_counter()
    if reference.case.tuning == "head":
        with torch.no_grad():
            reference.features()
    else:
        reference.backward()
    return time.perf_counter() - started


def speed(case: Case, arguments: argparse.Namespace) -> str:
    """The two take turns, so that load hits them alike. The first turn warms up."""
    native = Native(case)
    reference = Reference(native)
    turns, call = [], "features" if case.tuning == "head" else "gradient"
    for _ in range(1 + arguments.pairs):
        reply = native.call(call, threads=arguments.threads, recompute=arguments.recompute)[1]
        turns.append([reply["seconds"], seconds(reference)])
    ours, f32 = map(median, zip(*turns[1:], strict=True))
    ratios = [turn[0] / turn[1] for turn in turns[1:]]
    return (
        f"{ours:.3f} s, PyTorch f32 {f32:.3f} s; "
        f"ratio to f32 {median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
    )


def memory(case: Case, arguments: argparse.Namespace) -> str:
    """The peak is that of the parent's whole life, so measure one model at a time."""
    native = Native(case)
    for _ in range(2):
        reply = native.call("gradient", threads=arguments.threads, recompute=arguments.recompute)[1]
    peak_kib = int(Path(f"/proc/{os.getppid()}/status").read_text().split("VmHWM:")[1].split()[0])
    return f"{peak_kib >> 10} MiB resident at most, {reply['bytes'] >> 20} MiB estimated, {reply['seconds']:.2f} s"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "measure", choices=["gradients", "adamw", "speed", "features", "memory"], nargs="?", default="speed"
    )
    parser.add_argument("--models", choices=MODELS, nargs="+", default=["llama"])
    parser.add_argument("--recompute", action="store_true")
    parser.add_argument("--bits", type=int, choices=[8, 4])
    for name, default in {"threads": 1, "pairs": 3, "rows": 4, "length": 128}.items():
        parser.add_argument(f"--{name}", type=int, default=default)
    arguments = parser.parse_args()
    torch.set_num_threads(arguments.threads)
    for family in arguments.models:
        torch.manual_seed(0)
        case = replace(make_case(family, arguments.rows, arguments.length), bits=arguments.bits)
        if arguments.measure == "gradients":
            # Among millions of ReLUs, rounding may flip one. That moves PyTorch's own gradient by 3e-3 from its f64 one.
            tolerance = 1e-2 if family == "resnet" else TOLERANCE
            for tuning in ["lora", "all"] + (["head"] if case.classes else []):
                print(f"{family}, {tuning}:", compare(replace(case, tuning=tuning), tolerance))
        elif arguments.measure == "features":
            print(f"{family}:", speed(replace(case, tuning="head"), arguments))
        elif arguments.measure == "adamw":
            print(f"{family}:", follow(case, lr=1e-3))
        else:
            print(f"{family}:", {"speed": speed, "memory": memory}[arguments.measure](case, arguments))


if __name__ == "__main__":
    main()
