"""The LoRA example, on a tiny random model of SmolLM2's architecture."""

import os
import runpy
import subprocess
import sys
from pathlib import Path

import pytest
import torch
from tokenizers import Tokenizer, models, pre_tokenizers
from transformers import LlamaConfig, LlamaForCausalLM, PreTrainedTokenizerFast

import hcddl

EXAMPLE = Path(__file__).parents[1] / "examples/lora/smollm.py"
DEPLOYED = """
import torch, hcddl.torch
from torch import nn

def net():
    return nn.Sequential(nn.Linear(4, 8).requires_grad_(False), nn.Dropout(0.2), nn.Linear(8, 1))

def loss(model, batch):
    state = hcddl.client_state()
    state["steps"] = state.get("steps", 0) + 1
    return model(batch).square().mean() / state["steps"]

hcddl.torch.learner(net, lambda client: torch.randn(8, 4), test=torch.ones(2, 4), loss=loss)
"""


def test_the_example_sends_only_adapters_and_generates(tmp_path, monkeypatch, capsys):
    words = ["?", "<pad>", "Sensor", "reports:", "all", "quiet", "in", "the", "greenhouse."]
    tokenizer = Tokenizer(models.WordLevel({word: i for i, word in enumerate(words)}, unk_token="?"))
    tokenizer.pre_tokenizer = pre_tokenizers.WhitespaceSplit()
    PreTrainedTokenizerFast(tokenizer_object=tokenizer, pad_token="<pad>").save_pretrained(tmp_path)
    torch.manual_seed(0)
    sizes = {"hidden_size": 64, "intermediate_size": 64, "num_hidden_layers": 2, "num_attention_heads": 2}
    LlamaForCausalLM(LlamaConfig(vocab_size=len(words), tie_word_embeddings=True, **sizes)).save_pretrained(tmp_path)
    monkeypatch.setenv("BASE_MODEL", str(tmp_path))
    example = runpy.run_path(str(EXAMPLE), run_name="__main__")

    run, model = example["run"], example["model"]
    adapters = sum(4 * param.numel() for param in model.parameters() if param.requires_grad)
    assert 1 <= run.summary.bytes_up / run.summary.client_fits / adapters < 1.05
    assert run.summary.staleness["max"] > 1
    batch = example["pad"](example["reports"](9))
    assert abs(model(**batch).loss.item() - run.loss) < 1e-5
    assert run.loss < example["with_lora"]()(**batch).loss.item() - 0.1
    assert "Sensor ? reports: " in capsys.readouterr().out
    assert len(EXAMPLE.read_text().splitlines()) < 40


@pytest.mark.slow
def test_a_deployment_with_a_frozen_base_and_state_equals_its_simulation(tmp_path):
    (tmp_path / "mine.py").write_text(DEPLOYED)
    scenario = tmp_path / "s.yml"
    scenario.write_text("{topology: flat(1), learner: torch, training: {rounds: 3}, tiers: {global: {policy: fedavg}}}")
    command = tmp_path / "command"
    command.write_text(f"#!{sys.executable}\nimport sys\nfrom hcddl.__main__ import main\nsys.exit(main())\n")
    command.chmod(0o755)
    environment = {**os.environ, "HCDDL_PYTHON": "mine", "HCDDL_PROGRAM": str(command)}
    subprocess.run(
        [command, "deploy", "run", scenario, "--local", "--out", "run"], cwd=tmp_path, env=environment, check=True
    )
    runpy.run_path(str(tmp_path / "mine.py"))
    deployed, simulated = hcddl.load(tmp_path / "run"), hcddl.simulate(scenario)
    torch.testing.assert_close(deployed.state_dict(), simulated.state_dict(), rtol=0, atol=0)
