"""Every family and way of training, into and out of transformers, timm and peft."""

import json
from pathlib import Path

import numpy as np
import pytest
from test_finetune import LINES, peft, tokenizer, torch, transformers  # noqa: F401

import hcddl

timm = pytest.importorskip("timm")
Image = pytest.importorskip("PIL.Image")
pytestmark = [pytest.mark.usefixtures("tokenizer"), pytest.mark.filterwarnings("ignore")]

SIZES = {"hidden_size": 32, "intermediate_size": 64, "num_hidden_layers": 2, "num_attention_heads": 8}
GROUPED = {"num_key_value_heads": 2, "head_dim": 4}
DECODERS = {
    "llama": GROUPED,
    "gpt2": {},
    "qwen2": GROUPED,
    "qwen3": GROUPED,
    "gemma3_text": {**GROUPED, "sliding_window": 4},
}
TEXT = {**DECODERS, "bert": {}, "distilbert": {"hidden_dim": 64}, "roberta": {}}
CLASSES = ["bad", "good", "so-so ü"]
TEXTS = [line[9 : 14 + 3 * i] for i, line in enumerate(LINES[:9])]
WAYS = {"head": {}, "all": {"train": "all"}, "lora": {"lora": {"alpha": 24, "targets": ["all-linear"]}}}


def save(family, kind, **options):
    tokens = {"vocab_size": 300, "pad_token_id": 0, "bos_token_id": 1, "eos_token_id": 2}
    config = transformers.AutoConfig.for_model(
        family, initializer_range=0.2, **SIZES, **tokens, **TEXT.get(family, {}), **options
    )
    model = kind.from_config(config).eval()
    for values in model.state_dict().values():
        values += 0.3 * torch.rand_like(values) * (values.dim() == 1)
    model.save_pretrained("base")
    return model


def train(model, data=None, out="run", rate=0.01, **training):
    records = [{"text": text, "kind": CLASSES[i % 3]} for i, text in enumerate(TEXTS)]
    Path("r.json").write_text(json.dumps(records))
    scenario = {
        "topology": "flat(2)",
        "model": {"name": "pretrained", "from": "base", **model},
        "data": data or {"name": "documents", "train": "r.json", "test": "r.json", "label": "kind"},
        "tiers": {"global": {"policy": "fedavg"}},
        "training": {
            "rounds": 1,
            "batch_size": 2,
            "local": {"steps": 3},
            "optimizer": {"name": "adamw", "lr": rate},
            **training,
        },
    }
    return hcddl.simulate(scenario, out=out)


def probabilities(run, data):
    table = run.predict(data)
    return np.array([table[f"probability_{name}"].to_pylist() for name in CLASSES]).T


def piped(task, folder, inputs):
    answers = transformers.pipeline(task, folder)(inputs, top_k=3)
    return np.array([[{one["label"]: one["score"] for one in answer}[name] for name in CLASSES] for answer in answers])


def classified(model):
    encode = transformers.AutoTokenizer.from_pretrained("base")
    return torch.cat([model(**encode(text, return_tensors="pt")).logits for text in TEXTS]).softmax(1).detach().numpy()


def as_told(run, monkeypatch):
    """The adapter, loaded by the code that comes with it."""
    run.export("peft", out="adapter")
    names = {}
    with monkeypatch.context() as inside:
        inside.chdir("adapter")
        exec(Path("LOADING.md").read_text().split("```")[1].removeprefix("python"), names)  # noqa: S102
    return names["model"]


@pytest.mark.parametrize("family", TEXT)
@pytest.mark.slow
def test_a_pipeline_classifies_text_as_predict_does(family, monkeypatch):
    # An encoder that was saved like this has no pooler.
    save(family, transformers.AutoModelForCausalLM if family in DECODERS else transformers.AutoModelForMaskedLM)
    for name, way in {"pooled": {"pooling": "model"}, "frozen": {"lora": {"freeze_a": True}}, **WAYS}.items():
        run = train(way, out=name)
        run.export("hf")
        expected = pytest.approx(probabilities(run, TEXTS), abs=1e-4)
        assert piped("text-classification", f"{name}/hf", TEXTS) == expected, name
        assert "lora" not in way or classified(as_told(run, monkeypatch)) == expected, name


@pytest.mark.parametrize("family", [family for family in TEXT if family not in DECODERS])
def test_an_exported_encoder_works_in_half_precision(family):
    save(family, transformers.AutoModelForMaskedLM)
    run = train({})
    run.export("hf", out="merged")
    model = transformers.AutoModelForSequenceClassification.from_pretrained("merged").half().eval()
    assert classified(model) == pytest.approx(probabilities(run, TEXTS), abs=0.01)


@pytest.mark.parametrize("family", DECODERS)
def test_a_language_model_generates_as_predict_does(family):
    save(family, transformers.AutoModelForCausalLM)
    Path("base/generation_config.json").write_text(json.dumps({"eos_token_id": list(range(2, 40)), "do_sample": True}))
    for name in ("all", "lora"):
        run = train(WAYS[name], "documents(r.json)", out=name)
        run.export("hf", out="merged")
        model, encode = (
            kind.from_pretrained("merged") for kind in (transformers.AutoModelForCausalLM, transformers.AutoTokenizer)
        )
        for text, ours in zip(TEXTS[:3], run.predict(TEXTS[:3], max_tokens=8)["prediction"].to_pylist(), strict=True):
            ids = encode(text, return_tensors="pt").input_ids
            new = model.generate(ids, max_new_tokens=8)[0, ids.shape[1] :].tolist()
            assert encode.decode([id for id in new if id >= 40]) == ours


def test_a_quantised_base_is_exported_as_it_was_rounded(monkeypatch, tmp_path):
    monkeypatch.setenv("HF_ASSETS_CACHE", str(tmp_path / "assets"))
    save("bert", transformers.AutoModel)
    run = train({"quantise": 4, "train": "lora"})
    run.export("hf")
    ours = probabilities(run, TEXTS)
    assert (
        abs(piped("text-classification", "run/hf", TEXTS) - ours).max()
        < 0.005
        < abs(classified(as_told(run, monkeypatch)) - ours).max()
    )


@pytest.mark.parametrize("family", ["vit", "resnet"])
def test_images_are_classified_as_predict_does(family, monkeypatch):
    random, images = np.random.default_rng(0), []
    for name in CLASSES:
        Path("photos", name).mkdir(parents=True)
        for i in range(5):
            images.append(Image.fromarray(random.integers(0, 255, (3, 3, 3), np.uint8)).resize((48 + 12 * i, 48)))
            images[-1].save(f"photos/{name}/{i}.png")
    if family == "vit":
        save("vit", transformers.AutoModel, image_size=32, patch_size=8)
        Path("base/preprocessor_config.json").write_text('{"image_mean": [0.2, 0.4, 0.6], "size": 32}')
    else:
        arguments = {"layers": [1, 1, 1, 1], "channels": [8, 8, 8, 16]}
        model = timm.create_model(
            "resnet18", zero_init_last=False, pretrained_cfg_overlay={"input_size": (3, 32, 32)}, **arguments
        )
        timm.models.save_for_hf(model, "base", model_args=arguments, safe_serialization=True)
    for name, way in WAYS.items():
        run = train(
            way, {"name": "folders", "directory": "photos", "centre_crop": 0.8 if name == "all" else None}, out=name
        )
        run.export("hf")
        if family == "vit":
            theirs = piped("image-classification", f"{name}/hf", images)
            pixels = transformers.AutoImageProcessor.from_pretrained(f"{name}/hf")(
                images, return_tensors="pt"
            ).pixel_values
        else:
            model = timm.create_model(f"local-dir:{name}/hf", pretrained=True).eval()
            pixels = torch.stack(
                list(map(timm.data.create_transform(**timm.data.resolve_model_data_config(model)), images))
            )
            theirs = model(pixels).softmax(1).detach().numpy()
            assert model.pretrained_cfg["label_names"] == CLASSES
        # Libraries round resized pixels differently.
        assert theirs == pytest.approx(probabilities(run, "photos"), abs=5e-3), name
    output = as_told(run, monkeypatch)(pixels)
    assert getattr(output, "logits", output).softmax(1).detach().numpy() == pytest.approx(theirs, abs=1e-4)


@pytest.mark.parametrize("family", ["bert", "distilbert", "roberta", "qwen3"])
def test_training_starts_from_a_classifier_or_an_adapter_of_the_libraries(family):
    model = save(family, transformers.AutoModelForSequenceClassification, id2label=dict(enumerate(reversed(CLASSES))))
    for name, way in WAYS.items():
        assert probabilities(train(way, out=name, rate=1e-12), TEXTS) == pytest.approx(
            classified(model)[:, ::-1], abs=1e-5
        )
    options = {"r": 3, "use_rslora": True, "init_lora_weights": False, "task_type": "SEQ_CLS"}
    model = peft.get_peft_model(model, peft.LoraConfig(target_modules=r".*1\..*(value|v_lin|v_proj)", **options)).eval()
    model.save_pretrained("adapter")
    assert probabilities(train({}, rate=1e-12, init_from="adapter"), TEXTS) == pytest.approx(
        classified(model)[:, ::-1], abs=1e-5
    )
    model.peft_config["default"].use_dora = True
    model.peft_config["default"].save_pretrained("adapter")
    with pytest.raises(hcddl.HcddlError, match="use_dora"):
        train({}, out="dora", init_from="adapter")
