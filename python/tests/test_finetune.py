"""Runs of tiny pretrained models, from text to the exported adapter, against transformers and peft."""

import json
from pathlib import Path

import pytest

import hcddl

torch = pytest.importorskip("torch")
peft = pytest.importorskip("peft")
tokenizers = pytest.importorskip("tokenizers")
transformers = pytest.importorskip("transformers")

LINES = [f"Größe {i * 37}:  the {'cat' if i % 2 else 'dog'} isn't here{'!' * (i % 4)}" for i in range(600)]
TEMPLATE = """{% for message in messages %}
    {% if loop.first %}{{ bos_token }}{% endif %}
{{ message['role'] }}: {{ message['content'].strip() + eos_token }}
{% endfor %}
{% if add_generation_prompt %}assistant:{% endif %}"""
SIZES = {"hidden_size": 16, "intermediate_size": 32, "num_hidden_layers": 1, "num_attention_heads": 2}


@pytest.fixture
def tokenizer(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TOKENIZERS_PARALLELISM", "false")
    bpe = tokenizers.ByteLevelBPETokenizer()
    bpe.train_from_iterator(LINES, vocab_size=300, special_tokens=["<pad>", "<s>", "</s>"], show_progress=False)
    inner = tokenizers.Tokenizer.from_str(bpe.to_str())
    inner.post_processor = tokenizers.processors.TemplateProcessing(single="<s> $A", special_tokens=[("<s>", 1)])
    wrapped = transformers.PreTrainedTokenizerFast(
        tokenizer_object=inner, bos_token="<s>", eos_token="</s>", chat_template=TEMPLATE
    )
    wrapped.save_pretrained("base")
    torch.manual_seed(0)
    return wrapped


def fine_tune(base, file, content, lora, **data):
    """A run that tests on its training file, and its adapter in peft."""
    base.save_pretrained("base")
    text = content if isinstance(content, str) else "\n".join(map(json.dumps, content))
    Path(file).write_text(text, encoding="utf-8")
    scenario = {
        "topology": "flat(2)",
        "model": {"name": "pretrained", "from": "base", "lora": lora},
        "data": {"name": "documents", "train": file, "test": file, **data},
        "tiers": {"global": {"policy": "fedavg"}},
        "training": {"rounds": 2, "batch_size": 2, "local": {"steps": 2}, "optimizer": {"name": "adamw", "lr": 0.02}},
    }
    run = hcddl.simulate(scenario, out="run")
    run.export("peft", out="adapter")
    return run, peft.PeftModel.from_pretrained(base, "adapter").eval()


def llama():
    return transformers.LlamaForCausalLM(transformers.LlamaConfig(vocab_size=300, initializer_range=0.3, **SIZES))


def test_plain_text_has_the_loss_of_transformers(tokenizer):
    text = "\n\n".join(LINES)
    assert len(text) > 1 << 14, "it must be tokenised in pieces"
    run, model = fine_tune(llama(), "notes.txt", text, {"rank": 2, "alpha": 8, "freeze_a": True}, length=32)
    rows = torch.tensor(tokenizer(text, add_special_tokens=False).input_ids).split(32)
    assert len(rows[-1]) < 32, "the end of the file must be a short row"
    labels = torch.nn.utils.rnn.pad_sequence(rows, batch_first=True, padding_value=-100)
    rows = labels.clamp(min=0)
    assert run.summary.loss == pytest.approx(model(rows, labels=labels).loss.item(), abs=2e-5)
    with model.disable_adapter():
        assert run.summary.loss < model(rows, labels=labels).loss.item() - 0.01


@pytest.mark.parametrize("assistant_only", [False, True])
def test_chats_follow_the_template(tokenizer, assistant_only):
    chats = [[{"role": "user", "content": f" {a}\n"}, {"role": "assistant", "content": a[3:]}] for a in LINES[:6]]
    run, model = fine_tune(llama(), "c.jsonl", [{"messages": c} for c in chats], {}, assistant_only=assistant_only)

    def ids(chat, **options):
        return tokenizer.apply_chat_template(chat, return_dict=True, return_tensors="pt", **options)["input_ids"]

    losses = []
    for chat in chats:
        whole, prompt = ids(chat), ids(chat[:1], add_generation_prompt=True)
        each = torch.nn.functional.cross_entropy(model(whole).logits[0, :-1], whole[0, 1:], reduction="none")
        losses.append(each[prompt.shape[1] - 1 if assistant_only else 0 :])
    assert run.summary.loss == pytest.approx(torch.cat(losses).mean().item(), abs=2e-5)

    new = model.generate(prompt, max_new_tokens=6, do_sample=False)[0, prompt.shape[1] :]
    expected = [tokenizer.decode(new, skip_special_tokens=True)]
    assert run.predict([chat], max_tokens=6)["prediction"].to_pylist() == expected
    assert run.predict([chat[0]["content"]], max_tokens=6, chat=True)["prediction"].to_pylist() == expected
    first, again, other = (run.predict(["the"], max_tokens=6, temperature=2, seed=seed) for seed in (1, 1, 2))
    assert first == again != other


@pytest.mark.filterwarnings("ignore:.*texts are truncated")
def test_a_classifier_has_the_probabilities_of_transformers(tokenizer):
    config = transformers.BertConfig(vocab_size=300, initializer_range=0.3, num_labels=3, **SIZES)
    texts = [line[: 3 + 4 * i] for i, line in enumerate(LINES[:9])]
    records = [{"body": text, "label": (10, 2, 1)[i % 3]} for i, text in enumerate(texts)]
    base = transformers.BertForSequenceClassification(config)
    run, model = fine_tune(base, "r.jsonl", records, {}, text="body", length=8)
    encoded = [tokenizer(text, truncation=True, max_length=8, return_tensors="pt") for text in texts]
    expected = torch.cat([model(**one).logits for one in encoded]).softmax(1)[:, 2].tolist()
    for data in (texts, {"body": texts}, "r.jsonl"):
        assert run.predict(data)["probability_10"].to_pylist() == pytest.approx(expected, abs=1e-5)
