"""Federated LoRA fine-tuning. To deploy: HCDDL_PYTHON=smollm hcddl deploy run smollm.yml --local"""

import os
from pathlib import Path

import torch
from peft import LoraConfig, get_peft_model
from transformers import AutoModelForCausalLM, AutoTokenizer, DataCollatorForLanguageModeling

import hcddl.torch

BASE = os.environ.get("BASE_MODEL", "HuggingFaceTB/SmolLM2-135M-Instruct")
tokenizer = AutoTokenizer.from_pretrained(BASE)


def with_lora() -> torch.nn.Module:
    base = AutoModelForCausalLM.from_pretrained(BASE, dtype=torch.float32)
    return get_peft_model(base, LoraConfig(r=8, lora_alpha=32, target_modules=["q_proj", "v_proj"]))


def reports(client: int) -> list[object]:
    return [tokenizer(f"Sensor {4 * client + i} reports: all quiet in the greenhouse.") for i in range(4)]


pad = DataCollatorForLanguageModeling(tokenizer, mlm=False)
hcddl.torch.learner(with_lora, reports, test=reports(9), loss=lambda model, batch: model(**batch).loss, collate_fn=pad)

if __name__ == "__main__":
    run = hcddl.simulate(Path(__file__).with_suffix(".yml"))
    print(f"loss {run.loss:.2f}, {run.summary.bytes_up // run.summary.client_fits} bytes per update")
    model = with_lora().eval()
    model.load_state_dict(run.state_dict(model), strict=True)
    prompt = tokenizer("Sensor 50 reports:", return_tensors="pt")
    print(tokenizer.decode(model.generate(**prompt, max_new_tokens=6)[0]))  # type: ignore[operator]
