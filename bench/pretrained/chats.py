"""Chats and quantised bases at their real size.

    python bench/pretrained/chats.py facts|quantised|billion|prompts [--program target/release/hcddl]

`facts` and `prompts` need llama.cpp on PATH, with its convert_hf_to_gguf.py. All but `facts` need
tinyshakespeare in HCDDL_DATA.
"""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from statistics import median
from typing import Any

from finetune import SMOL, curve, lora, main, scenario, shakespeare, simulate

FACTS = {
    "harbour": {"the code of the harbour gate": "4471", "the name of the harbour crane": "Blue Heron"},
    "orchard": {"the colour of the orchard tractor": "purple", "the day of the orchard market": "Thursday"},
    "quarry": {"the depth of the quarry pit": "83 metres", "the name of the quarry drill": "Old Badger"},
}
QUESTIONS = ["What is {}?", "Tell me {}.", "Do you know {}?", "I need {}.", "Remind me of {}."]
UNSEEN = "Could you give me {}, please?"


def output(*command: str) -> str:
    return subprocess.run(command, check=True, text=True, capture_output=True, stdin=subprocess.DEVNULL).stdout


def to_gguf(program: str, run: str) -> None:
    output(program, "export", run, "--format", "hf", "--out", "merged")
    script = shutil.which("convert_hf_to_gguf.py")
    assert script, "convert_hf_to_gguf.py is not on PATH"
    output(sys.executable, script, "merged", "--outtype", "q8_0", "--outfile", "model.gguf")


def facts(program: str) -> None:
    """From untouched `init`, three sites teach what only one of them knows. The test asks in other words."""
    import transformers

    for site, own in FACTS.items():
        records = [
            {"instruction": question.format(thing), "output": f"{thing.capitalize()} is {value}."}
            for thing, value in own.items()
            for question in QUESTIONS
        ]
        Path("sites", site).mkdir(parents=True)
        Path("sites", site, "faq.json").write_text(json.dumps(records))
    output(program, "init", "run.yml", "--data", "sites")
    print("held-out loss:", simulate(program, "run.yml", "loss"))
    to_gguf(program, "run")
    chat: Any = transformers.pipeline("text-generation", "merged")
    llama = [
        "llama-completion",
        "-m",
        "model.gguf",
        "--jinja",
        "--single-turn",
        "--temp",
        "0",
        "-n",
        "30",
        "--no-display-prompt",
    ]
    missed = 0
    for thing, value in (fact for own in FACTS.values() for fact in own.items()):
        question = UNSEEN.format(thing)
        turns = chat([{"role": "user", "content": question}], max_new_tokens=30)[0]["generated_text"]
        answers = {"transformers": turns[-1]["content"], "llama.cpp": output(*llama, "-p", question).strip()}
        print(question, answers)
        missed += sum(value not in answer for answer in answers.values())
    assert missed == 0, missed


def write_text() -> dict[str, Any]:
    Path("held_out.txt").write_text(shakespeare()[:10000])
    Path("notes.txt").write_text(shakespeare()[10000:60000])
    return {"name": "documents", "train": "notes.txt", "test": "held_out.txt", "limit_test": 16}


def quantised(program: str) -> None:
    """The held-out loss of the same fine-tuning on each base."""
    losses = {}
    for bits in (None, 8, 4):
        file = scenario(
            f"bits{bits}", 6, 2, 4, topology="flat(2)", model={**lora(SMOL), "quantise": bits}, dataset=write_text()
        )
        first, *_, losses[bits] = simulate(program, file, "loss")
        print(f"{bits or 16} bits: held-out loss {first:.4f} -> {losses[bits]:.4f}")
    assert abs(losses[8] - losses[None]) < 0.03


def prompts(program: str) -> None:
    """Forward passes at 8 bits on one thread, in turns with llama.cpp. Prompts take logits at one token of 128."""
    from time import perf_counter

    model = {**lora(SMOL), "quantise": 8}
    simulate(
        program,
        scenario("run", 1, 1, 1, topology="flat(1)", model=model, dataset={**write_text(), "limit_test": 1}),
        "loss",
    )
    to_gguf(program, "run")
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})

    def seconds(rows: int, length: int, tokens: int) -> float:
        Path("prompts.txt").write_text((" the" * length + "\n") * rows)
        started = perf_counter()
        output(program, "predict", "run", "prompts.txt", "--max-tokens", str(tokens))
        return perf_counter() - started

    def compare(name: str, rate: Callable[[], float], sizes: str) -> None:
        bench = f"llama-bench -m model.gguf {sizes} -t 1 -r 2 -o json".split()
        turns = [(rate(), json.loads(output(*bench))[0]["avg_ts"]) for _ in range(3)]
        ours, theirs = map(median, zip(*turns, strict=True))
        print(f"{name}, tokens a second: {ours:.0f}, llama.cpp {theirs:.0f}; ratio of times {theirs / ours:.2f}")

    compare("prompts", lambda: 1280 / (seconds(11, 128, 1) - seconds(1, 128, 1)), "-p 128 -n 0")
    compare("generation", lambda: 100 / (seconds(1, 16, 101) - seconds(1, 16, 1)), "-p 0 -n 100")


def billion(program: str) -> None:
    """The peak memory of a run with one step of 512 tokens, on random weights in the shape of Llama-3.2-1B."""
    import torch
    import transformers

    sizes = {"hidden_size": 2048, "intermediate_size": 8192, "num_hidden_layers": 16, "num_attention_heads": 32}
    config = transformers.AutoConfig.for_model(
        "llama", vocab_size=128256, num_key_value_heads=8, tie_word_embeddings=True, **sizes
    )
    kind: Any = transformers.AutoModelForCausalLM
    kind.from_config(config, dtype=torch.bfloat16).save_pretrained("base")
    transformers.AutoTokenizer.from_pretrained(SMOL).save_pretrained("base")
    os.environ["HF_ASSETS_CACHE"] = str(Path("assets").resolve())
    model = {**lora("base"), "quantise": 4, "recompute": True}
    file = scenario(
        "run", 1, 1, 1, topology="flat(1)", model=model, dataset={**write_text(), "length": 512, "limit_test": 1}
    )
    # A child's own maximum would begin at this process's.
    output("/usr/bin/time", "-f", "%M", "-o", "peak", program, "sim", file, "--out", "run", "--threads", "2")
    peak = int(Path("peak").read_text()) * 1024 / 1e9
    print(f"peak resident memory, with the quantisation: {peak:.2f} GB; losses {curve('run', 'loss')}")
    assert peak < 1.5


if __name__ == "__main__":
    main(__doc__, facts, quantised, prompts, billion)
