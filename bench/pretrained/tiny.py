"""Compares tiny random models of each family; a test of hcddl-pretrained runs this."""

import json
import tempfile
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import timm
import torch
import transformers
from native import IGNORE, Case
from reference import compare, follow, shifted
from safetensors.torch import save_file

VOCABULARY = 600
LABELS = torch.tensor([0, 2, 1, 1, 0, 2])
SIZES = {"hidden_size": 48, "num_hidden_layers": 2, "num_attention_heads": 4, "max_position_embeddings": 128}
TOKENS = {"vocab_size": VOCABULARY, "pad_token_id": 0, "bos_token_id": 1, "eos_token_id": 1}
LLAMA3 = {"factor": 8.0, "low_freq_factor": 1.0, "high_freq_factor": 4.0, "original_max_position_embeddings": 64}
ROPE = {"rope_type": "llama3", "rope_theta": 500.0, **LLAMA3}
WINDOW = {"num_key_value_heads": 1, "sliding_window": 9}
GEMMA = {
    "head_dim": 16,
    "query_pre_attn_scalar": 24,
    "sliding_window_pattern": 2,
    "rope_scaling": {"rope_type": "linear", "factor": 8.0},
}
# Each with a late LoRA target, before which no gradient is needed.
TEXT_MODELS: list[tuple[str, torch.dtype, str, dict[str, Any]]] = [
    ("llama", torch.bfloat16, "1.mlp.up_proj", {"num_key_value_heads": 2, "tie_word_embeddings": True}),
    (
        "llama",
        torch.float16,
        "gate_proj",
        {"head_dim": 20, "attention_bias": True, "mlp_bias": True, "rope_scaling": ROPE},
    ),
    ("gpt2", torch.float32, "mlp.c_proj", {}),
    ("bert", torch.float32, "key", {}),
    ("qwen2", torch.bfloat16, "o_proj", {**WINDOW, "use_sliding_window": True, "max_window_layers": 1}),
    ("qwen3", torch.float32, "k_proj", {"num_key_value_heads": 2, "head_dim": 16, "tie_word_embeddings": True}),
    ("gemma3_text", torch.bfloat16, "up_proj", {**WINDOW, **GEMMA}),
    ("distilbert", torch.float32, "lin1", {"hidden_dim": 72}),
    ("roberta", torch.float32, "key", {}),
]


def randomise(model: Any) -> Any:
    """Moves biases, scales and statistics off 0 and 1, where a mistake would not show."""
    for values in model.state_dict().values():
        if values.dim() == 1:
            values += 0.4 * torch.rand_like(values) - 0.2
    return model


def text_cases(root: Path) -> Iterator[Case]:
    # Two micro-batches, and rows of several attention blocks.
    ids = torch.randint(1, VOCABULARY, (6, 70))
    ids[torch.arange(70) >= torch.tensor([70, 33, 2, 64, 69, 50])[:, None]] = IGNORE
    ids[0, 20] = TOKENS["pad_token_id"]
    targets = shifted(ids)
    targets[3, :40] = IGNORE
    for number, (family, dtype, late, options) in enumerate(TEXT_MODELS):
        folder = str(root / f"{family}-{number}")
        config = transformers.AutoConfig.for_model(
            family, intermediate_size=72, initializer_range=0.1, **SIZES, **TOKENS, **options
        )
        kind: Any = transformers.AutoModel if "bert" in family else transformers.AutoModelForCausalLM
        randomise(kind.from_config(config)).to(dtype).save_pretrained(folder, max_shard_size="200KB")
        yield Case(folder, ids, LABELS, classes=3, layers=(late,))
        if "bert" not in family:
            yield Case(folder, ids, targets, layers=(late,))


def image_cases(root: Path) -> Iterator[Case]:
    arguments: dict[str, Any] = {"layers": [1, 2, 1, 1], "channels": [8, 8, 12, 16]}
    for name in ("resnet18", "resnet50"):
        model = randomise(timm.create_model(name, zero_init_last=False, **arguments))
        config = {"architecture": name, "model_args": arguments, "pretrained_cfg": model.pretrained_cfg}
        (root / name).mkdir()
        (root / name / "config.json").write_text(json.dumps(config))
        save_file(model.state_dict(), root / name / "model.safetensors")
        yield Case(str(root / name), torch.randn(3, 3, 37, 26), LABELS[:3], classes=3, layers=("downsample.0",))
    vit = transformers.AutoConfig.for_model("vit", image_size=24, patch_size=4, intermediate_size=72, **SIZES)
    kind: Any = transformers.AutoModel
    randomise(kind.from_config(vit)).save_pretrained(root / "vit")
    yield Case(str(root / "vit"), torch.randn(3, 3, 24, 24), LABELS[:3], classes=3, layers=("fc1",))


def main(root: Path) -> None:
    torch.manual_seed(0)
    torch.set_num_threads(1)
    for case in [*text_cases(root), *image_cases(root)]:
        name = f"{Path(case.folder).name}, {case.classes} classes"
        ways = [("all", ()), ("lora", ("all-linear",)), ("frozen_a", case.layers)]
        for tuning, layers in ways + ([("head", ())] if case.classes else []):
            print(f"{name}, {tuning}:", compare(replace(case, tuning=tuning, layers=layers)))
        # The families share what carries over from step to step.
        if name.startswith(("llama-0", "gpt2", "bert", "resnet18")):
            print(f"{name}, AdamW:", follow(replace(case, layers=()), lr=2e-3))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        main(Path(scratch))
