"""Layouts of records and features of templates, against the tokens of transformers."""

import json
import re
from pathlib import Path

import pytest
from test_finetune import llama, tokenizer, torch  # noqa: F401

import hcddl

pandas = pytest.importorskip("pandas")
pytestmark = pytest.mark.usefixtures("tokenizer")

TEMPLATE = """{%- macro said(text) %}{{ text.split('</think>')[-1].lstrip('\\n ') }}{% endmacro %}
{%- set seen = namespace(last=0) %}
{%- for m in messages[::-1] %}{% if m.role == 'user' %}{% set seen.last = loop.revindex0 %}{% break %}{% endif %}{% endfor %}
{{- strftime_now('%Y')[:2] }} {{ mood | default('calm') }} {{ documents }} {{ documents is iterable }} {{ seen.last > 0 }}
{% if tools is not none %}
    {{ tools | tojson }} {{ tools[0] | tojson(indent=2, sort_keys=true, ensure_ascii=true) }}
    {% for key, value in tools[0].function.items() %}{{ key }}={{ value }} {% endfor %}
{% endif %}
{% for m in messages %}
{{ m.role.upper() }}{% if m.content.endswith(('?', '!')) %}*{% endif %}:
    {% if m.role == 'assistant' %}
        {% generation %}
{{ 'think ' if loop.index0 > seen.last }}{{ said(m.content) }}{{ m.get('tool_calls', []) | map(attribute='function') | list | tojson }}{{ eos_token }}
        {%- endgeneration %}
    {% else %}{{ m.content }}{% endif %}
{% endfor %}
{% if add_generation_prompt %}ASSISTANT:
{% endif %}"""
TOOLS = [{"type": "function", "function": {"name": "größe", "about": "a <b> & 'c' 😀", "limits": [0.5, 2.0, {}, None]}}]
CALL = {"type": "function", "function": {"name": "größe", "arguments": {"z": 1e-5, "a": True}}}


def chat(*texts):
    return [{"role": ("user", "assistant")[i % 2], "content": text} for i, text in enumerate(texts)]


def first_loss(file):
    scenario = {
        "topology": "flat(1)",
        "model": "pretrained(base)",
        "data": {"name": "documents", "train": file, "test": file, "assistant_only": True},
        "training": {"rounds": 1, "batch_size": 1},
    }
    return hcddl.simulate(scenario, out=f"run-{file}").metrics["loss"].to_pylist()[0]


def loss_of(model, ids, mask):
    ids = torch.tensor([ids])
    return pytest.approx(model(ids, labels=ids.where(torch.tensor([mask]) == 1, -100)).loss.item(), abs=2e-5)


@pytest.mark.parametrize("has_generation", [True, False])
def test_a_template_gives_the_tokens_and_the_mask_of_transformers(tokenizer, has_generation):  # noqa: F811
    (model := llama()).save_pretrained("base")
    messages = chat("the cat?", "hm</think>\n here", "a dog " * 60, "")
    messages[-1]["tool_calls"] = [CALL]
    Path("c.jsonl").write_text(
        json.dumps({"messages": messages, "tools": TOOLS, "chat_template_kwargs": {"mood": "glad"}})
    )
    # Without the tag, each answer is found by its prompt, so nothing before it may depend on later messages.
    tagged = TEMPLATE if has_generation else TEMPLATE.replace("{{ seen.last > 0 }}", "")
    plain = re.sub(r"\bgeneration", "if true", tagged).replace("endgeneration", "endif")
    Path("base/chat_template.jinja").write_text(tagged if has_generation else plain)
    theirs = tokenizer.apply_chat_template(
        messages, TOOLS, chat_template=tagged, return_assistant_tokens_mask=True, mood="glad"
    )
    assert first_loss("c.jsonl") == loss_of(model, theirs["input_ids"], theirs["assistant_masks"])
    assert "date: " in Path("run-c.jsonl/plan.yml").read_text()


def test_every_layout_in_every_format_is_the_same_chat():
    llama().save_pretrained("base")
    pairs = [('Größe, "cat";', "here\nor there", "007"), ("a dog", "", '[{"a": 1}]')]
    chats = [chat(f"{asked}\n\n{more}" if more else asked, answer) for asked, more, answer in pairs]
    layouts = [
        [{"messages": one} for one in chats],
        [dict(zip(["instruction", "input", "output"], pair, strict=True), text="unused") for pair in pairs],
        [
            {"conversations": [{"from": "human", "value": a["content"]}, {"from": "gpt", "value": b["content"]}]}
            for a, b in chats
        ],
        [{"prompt": [a], "completion": [b]} for a, b in chats],
        [{"prompt": a["content"], "completion": b["content"]} for a, b in chats],
    ]
    for number, frame in enumerate(map(pandas.DataFrame, layouts)):
        frame.to_json(f"c{number}.json", orient="records", indent=2)
        frame.to_json(f"c{number}.jsonl.gz", orient="records", lines=True)
        frame.to_parquet(f"c{number}.parquet")
        flat = frame.map(lambda cell: cell if isinstance(cell, str) else json.dumps(cell))
        flat.to_csv(f"c{number}.csv", sep=",;"[number % 2])
        flat.to_excel(f"c{number}.xlsx")
    losses = {file.name: first_loss(file.name) for file in Path().glob("c?.*")}
    assert len(losses) == 25 and len(set(losses.values())) == 1, losses


def test_a_model_without_a_template_continues_a_prompt(tokenizer):  # noqa: F811
    (model := llama()).save_pretrained("base")
    Path("base/chat_template.jinja").unlink()
    Path("c.csv").write_text("prompt,completion\nthe cat, isn't here")
    ids = tokenizer("the cat isn't here</s>").input_ids
    assert first_loss("c.csv") == loss_of(
        model, ids, [at >= len(tokenizer("the cat").input_ids) for at in range(len(ids))]
    )
