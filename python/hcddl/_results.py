"""What came out of runs and studies: Arrow tables, NumPy arrays and figures."""

from __future__ import annotations

import html
import io
import json
import os
import shutil
import tempfile
import warnings
import weakref
from collections.abc import Iterable
from functools import cached_property
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.parquet

from . import _unfinished
from ._cells import has_labels, read_csv
from ._errors import HcddlError, HcddlWarning
from ._hcddl import format_problem, predict, report, run_record, run_state, study_answer, trained_by
from ._predict import as_file, as_table, reads_documents
from ._unfinished import cached_once_ended


def _remove(directory: str, process: int) -> None:
    # A process that was forked has the object too, and must not take its files away.
    if os.getpid() == process:
        shutil.rmtree(directory, ignore_errors=True)


class Kept:
    """A new directory that goes with this object."""

    def __init__(self) -> None:
        self.name = tempfile.mkdtemp(prefix="hcddl-")
        weakref.finalize(self, _remove, self.name, os.getpid())


class Summary(SimpleNamespace):
    """The final results of a run, as in `summary.json`. A simulation's times are virtual, except for `wall_time_s`.

    Attributes:
        name: The scenario's name.
        result: The run's record: its `end`, the saved `model` with its `version` and `scores`, its `target`, `counters`
            and `warnings`, and a sentence as `text`. `None` before the end.
        reason: A coarser form of the end, such as `"Rounds"`, also for early stopping;
            after a failure, a dictionary with the message.
        accuracy: The final test accuracy; `None` without classes, and in a timing-only run.
        loss: The final mean test loss.
        metrics: All final metrics, with any epsilon.
        time_to_target_s: Seconds until the target was reached.
        virtual_time_s: Seconds of the whole training.
        wall_time_s: Real seconds that the run took.
        commits: Model versions of the global server, or rounds that every peer has finished.
        client_fits: Finished training jobs.
        gradient_steps: Their steps.
        events: Events that the nodes handled.
        staleness: Of the global server's updates, in versions: `mean`, `p50`, `p90`, `p99` and `max`.
        bytes_up: Bytes sent towards the global server, or between peers.
        bytes_down: Bytes sent towards the workers.
        bytes_by_tier: Bytes by the depth and direction of their link.
        messages: Messages sent.
        dropped_updates: Updates that a policy discarded, by reason.
        lost_updates: Updates that were sent, but neither used, discarded nor still on their way.
        time_split: For each kind of node, the shares of its time in `compute`, `send`, `wait` and `idle`.
        energy_j: Modelled joules of all hosts, with their idle power.
        energy_marginal_j: The same without it.
        energy_by_host_j: Joules of each host; empty above 1,000 hosts.
        trace_digest: A hash of the ordered events.
        weight_digest: A hash of the final weights.
        seeds: The data, init and interleaving seeds.
        kernels: The instruction set, on which no result depends.
        evaluation: The confusion matrix, each site's results and the baselines, where the run has any.
        best: Only with a validation set: the best model's version and scores.
        privacy: Only with privacy: the delta, unit and other terms of each epsilon.
    """

    name: str
    reason: str | dict[str, str]
    accuracy: float | None
    loss: float | None
    metrics: dict[str, float]
    time_to_target_s: float | None
    virtual_time_s: float
    wall_time_s: float
    commits: int
    client_fits: int
    gradient_steps: int
    events: int
    staleness: dict[str, float]
    bytes_up: int
    bytes_down: int
    bytes_by_tier: dict[str, int]
    messages: int
    dropped_updates: dict[str, int]
    lost_updates: int
    time_split: dict[str, dict[str, float]]
    energy_j: float
    energy_marginal_j: float
    energy_by_host_j: dict[str, float]
    trace_digest: str
    weight_digest: str
    seeds: list[int]
    kernels: str
    evaluation: dict[str, Any] | None = None
    result: dict[str, Any] | None = None


def _table(path: Path, text: Iterable[str] = ()) -> pa.Table:
    if not path.is_file():
        raise HcddlError(f"`{path.parent}` has no {path.name}")
    return read_csv(path, text)


def _safetensors(path: Path) -> dict[str, np.ndarray]:
    """The tensors of a file, as views of it."""
    if not path.is_file():
        raise HcddlError(f"`{path.parent}` has no {path.name}: a timing-only run has no weights")
    data = np.memmap(path, dtype=np.uint8, mode="r")
    length = int(data[:8].view("<u8")[0])
    header = json.loads(bytes(data[8 : 8 + length]))
    values = data[8 + length :]
    return {
        name: values[slice(*tensor["data_offsets"])].view("<f4").reshape(tensor["shape"])
        for name, tensor in header.items()
        if name != "__metadata__"
    }


class _Directory:
    """A directory of results; one without a name of its own goes with this object."""

    def __init__(self, directory: str | os.PathLike, kept: Kept | None = None) -> None:
        self.dir = Path(directory)
        self._kept = kept
        if problem := format_problem(os.fspath(self.dir)):
            raise HcddlError(problem)

    def __getstate__(self) -> dict[str, Any]:
        if self._kept is not None:
            what = type(self).__name__
            raise TypeError(f"the files of this {what} are temporary: give `out`, a directory, to send it to another process")
        return {name: value for name, value in vars(self).items() if name != "_origin"}

    def report(self, out: str | os.PathLike | None = None) -> Path:
        """Writes figures, tables and statistics as one HTML file, and returns its path."""
        from ._commands import _call

        return _call(report, self.dir, out)

    def _repr_html_(self) -> str:
        page = html.escape(self.report().read_text(encoding="utf-8"), quote=True)
        return f'<iframe srcdoc="{page}" style="width: 100%; height: 640px; border: 0"></iframe>'


class Run(_Directory):
    """A run: its summary, its tables and its weights."""

    _origin: Any = None

    @property
    def state(self) -> str:
        """`ended`, or why there are only results so far: `running`, `killed`, `detached` or `incomplete`."""
        return run_state(self.dir)

    def _so_far(self, path: Path) -> Path:
        if path.parent == self.dir and (self.dir / "deployment.json").is_file():
            raise HcddlError(f"the hosts of `{self.dir}` still have its {path.name}: run `hcddl deploy fetch`")
        if not path.is_file() or not path.stat().st_size:
            raise HcddlError(f"`{self.dir}` has no {path.name} so far")
        return path

    def _table_so_far(self, path: Path) -> pa.Table:
        return read_csv(io.BytesIO(_unfinished.whole_lines(self._so_far(path))), ())

    @cached_once_ended
    def summary(self) -> Summary:
        """The final results of the run. Before its end, the latest ones, with `None` for what is not yet known."""
        state = self.state
        return self._stored_summary() if state == "ended" else Summary(**_unfinished.summary(self.dir, state))

    def _stored_summary(self) -> Summary:
        path = self.dir / "summary.json"
        if not path.is_file():
            raise HcddlError(f"`{self.dir}` has no summary.json: the run has not ended")
        summary = Summary(**json.loads(path.read_text(encoding="utf-8")))
        # Runs up to 0.4.0 stored no objective.
        if "objective" not in (summary.result or {}):
            summary.result = json.loads(run_record(self.dir))
        return summary

    @property
    def findings(self) -> list[dict[str, str]]:
        """What the run's review has found, and the warnings about its scenario: each has a `kind`, a `subject` and a `text`."""
        return list((self.summary.result or {}).get("findings", []))

    @property
    def participation(self) -> dict[str, Any]:
        """The staleness, the contributions and the discarded work of the run's `tiers` and `workers`."""
        return dict((self.summary.result or {}).get("participation", {}))

    @property
    def objective(self) -> str | None:
        """The metric by which the run is judged; `None` before its end, or if it has no scores."""
        return ((self.summary.result or {}).get("objective") or {}).get("metric")

    @property
    def score(self) -> float | None:
        """The final value of the objective."""
        return (self.summary.result or {}).get("score")

    @property
    def accuracy(self) -> float | None:
        """Final test accuracy in [0, 1]; `None` where there is none."""
        return self.summary.accuracy

    @property
    def loss(self) -> float | None:
        """Final mean test loss."""
        return self.summary.loss

    @cached_once_ended
    def metrics(self) -> pa.Table:
        """A row for each evaluation: version, virtual time in seconds, updates, bytes, joules and the metrics."""
        if self.state != "ended":
            return self._table_so_far(_unfinished.metrics_path(self.dir))
        return _table(self.dir / "metrics.csv")

    def _evaluation(self, key: str, hint: str) -> Any:
        if found := (self.summary.evaluation or {}).get(key):
            return found
        if self.state != "ended":
            hint = "it has not finished; `metrics` has the results so far"
        raise HcddlError(f"this run has no {key.replace('_', ' ')}: {hint}")

    @cached_property
    def confusion_matrix(self) -> np.ndarray:
        """Test samples by true class (rows) and predicted class (columns), in the order of `summary.evaluation["classes"]`."""
        return np.array(self._evaluation("confusion_matrix", "add `confusion_matrix` to `evaluation.metrics`"))

    @cached_property
    def sites(self) -> pa.Table:
        """A row for each site: its sizes and final metrics. Baselines add columns such as `alone_accuracy` and `pooled_accuracy`."""
        sites = self._evaluation("sites", "set `sites` or `evaluation.baselines` in the scenario")
        columns = {key: [site[key] for site in sites] for key in ("name", "node", "train_samples", "test_samples")}
        for model in ("metrics", "alone", "alone_overall", "pooled"):
            prefix = "" if model == "metrics" else f"{model}_"
            for metric in sorted({metric for site in sites for metric in site[model]}):
                columns[prefix + metric] = [site[model].get(metric) for site in sites]
        return pa.table(columns)

    @cached_once_ended
    def commits(self) -> pa.Table:
        """A row for each commit: its node, version, time and contributors."""
        if self.state != "ended":
            return self._table_so_far(self.dir / "commits.csv")
        return _table(self.dir / "commits.csv")

    @cached_once_ended
    def timeline(self) -> pa.Table:
        """A row for each span in which a node was busy or a message travelled; times in virtual microseconds."""
        path = self.dir / "timeline.json"
        if self.state != "ended":
            events = _unfinished.timeline(self._so_far(path))
        elif not path.is_file():
            raise HcddlError(f"`{self.dir}` has no timeline.json: it was made without one")
        else:
            events = json.loads(path.read_text(encoding="utf-8"))
        events = events["traceEvents"] if isinstance(events, dict) else events
        names = {(event["pid"], event.get("tid")): event["args"]["name"] for event in events if event["name"] == "thread_name"}
        spans = [event for event in events if event["ph"] == "X"]
        columns = {
            "node": [names.get((span["pid"], span["tid"]), str(span["tid"])) for span in spans],
            "what": [span["name"] for span in spans],
            "start_us": [float(span["ts"]) for span in spans],
            "duration_us": [float(span["dur"]) for span in spans],
        }
        return pa.table(columns)

    @cached_once_ended
    def weights(self) -> dict[str, np.ndarray]:
        """The final model: an array for each tensor, memory-mapped from the file."""
        if (state := self.state) != "ended":
            if not (self.dir / "model.safetensors").is_file():
                raise HcddlError(f"`{self.dir}` has not finished ({state}) and has no model: wait for it, or resume it")
            warnings.warn(f"`{self.dir}` has not finished ({state}): this is an earlier model", HcddlWarning, stacklevel=3)
        return _safetensors(self.dir / "model.safetensors")

    def _model_file(self, client: str | None) -> Path:
        if client is None:
            return self.dir / "model.safetensors"
        files = {path.stem: path for path in self.dir.glob("own_models/*.safetensors")}
        sites = {site["name"]: site["node"] for site in (self.summary.evaluation or {}).get("sites", [])}
        if found := files.get(sites.get(client, client)):
            return found
        advice = f"it has those of {', '.join(sorted(files))}" if files else "set `evaluation.own_models: true`"
        raise HcddlError(f"client: this run has no model of {client!r}; {advice}")

    def _weights_of(self, client: str | None) -> dict[str, np.ndarray]:
        return self.weights if client is None else _safetensors(self._model_file(client))

    def state_dict(self, module: Any = None, *, client: str | None = None) -> dict[str, Any]:
        """The final PyTorch model, for `load_state_dict(..., strict=True)`. Tensors that the run did not store, such as a frozen
        base, come from `module`, or by default from the registered module that it trained. `client` names the node or site
        whose personal model is wanted."""
        from ._torch_weights import state_dict

        origin = self._origin or trained_by(self.dir / "plan.yml")
        weights, seed = self._weights_of(client), self._stored_summary().seeds[1]
        return state_dict(weights, origin, seed, module, self.dir, is_registered=module is None)

    def predict(
        self,
        data: Any,
        *,
        max_tokens: int = 64,
        temperature: float = 0.0,
        seed: int = 0,
        chat: bool = False,
        data_options: dict[str, Any] | None = None,
        client: str | None = None,
        base: str | os.PathLike[str] | None = None,
    ) -> pa.Table:
        """The final model's `prediction` and probabilities for a path, a data frame, an array or a list of texts.

        A pretrained language model continues each text or list of messages by up to `max_tokens`. A `temperature`
        above 0 samples with `seed`. With `chat`, each text is a user's message. `base` is its base, if that has moved.
        `data_options` say how a table differs from the training file, as in `{"decimal": ","}`, or name a log's `site`.
        The module of a `hcddl.torch.learner` takes a tensor, a dataset or a loader. `client` is as for `state_dict`.
        """
        from ._commands import _call, _unsigned

        origin = self._origin or trained_by(self.dir / "plan.yml")
        if origin and hasattr(origin[0], "_task"):
            from ._torch_predict import predict as with_module

            return pa.table(with_module(self._weights_of(client), origin, self._stored_summary(), data, self.dir))
        model = self.dir if client is None else self._model_file(client)
        generate = (_unsigned("max_tokens", max_tokens), temperature, _unsigned("seed", seed), chat)
        with tempfile.TemporaryDirectory(prefix="hcddl-") as folder:
            file = as_file(data, Path(folder), reads_documents(self.dir / "model.safetensors"))
            given = data_options or {}
            options = [f"{key}={value if key == 'site' else str(value).lower()}" for key, value in given.items()]
            return as_table(*_call(predict, model, file, generate, options, base))

    def export(
        self, format: str, *, out: str | os.PathLike[str] | None = None, base: str | os.PathLike[str] | None = None
    ) -> list[Path]:
        """Writes the run in a format of `hcddl export`, such as `hf`, `peft` or `onnx`, and returns the files."""
        from ._commands import command

        paths = [f"--{name}={os.fspath(path)}" for name, path in {"out": out, "base": base}.items() if path]
        written = command("export", f"--format={format}", *paths, "--", str(self.dir))
        return [Path(line) for line in written.splitlines()]

    @property
    def plot(self) -> "Plot":
        """Curves for matplotlib: `run.plot.accuracy()`."""
        return Plot(self)

    def __repr__(self) -> str:
        summary = self.summary
        name, value = (self.objective, self.score) if self.objective else ("accuracy", self.accuracy)
        score = "" if value is None else f", {name} {value:.4f}"
        state = "" if self.state == "ended" else f" ({self.state})"
        return f"<Run {summary.name}{state}: {summary.commits} commits in {summary.virtual_time_s:.3f} virtual s{score}>"


class Plot:
    """Curves of a run over virtual time."""

    def __init__(self, run: Run) -> None:
        self._run = run

    def __call__(self, metric: str, ax: Any = None, **options: Any) -> Any:
        """Draws a column of `run.metrics`; options are those of matplotlib's `plot`. Returns the axes."""
        import matplotlib.pyplot as plt

        table = self._run.metrics
        if metric not in table.column_names:
            raise HcddlError(f"this run has no metric `{metric}`; it has {', '.join(table.column_names)}")
        ax = plt.gca() if ax is None else ax
        options.setdefault("label", self._run.summary.name)
        ax.plot(table["virtual_time_s"].to_numpy(), table[metric].to_numpy(), **options)
        ax.set_xlabel("virtual time in s")
        ax.set_ylabel(metric)
        return ax

    def accuracy(self, ax: Any = None, **options: Any) -> Any:
        """Draws the test accuracy."""
        return self("accuracy", ax, **options)

    def loss(self, ax: Any = None, **options: Any) -> Any:
        """Draws the test loss."""
        return self("loss", ax, **options)


class Study(_Directory):
    """A study: a row for each run, its curves, and statistics over its seeds."""

    @cached_property
    def runs(self) -> pa.Table:
        """A row for each run: the levels, the seeds and the results."""
        head = self.dir / "study.json"
        axes = json.loads(head.read_text(encoding="utf-8"))["axes"] if head.is_file() else []
        return _table(self.dir / "runs.csv", [axis["name"] for axis in axes if has_labels(axis)])

    @cached_property
    def curves(self) -> pa.Table:
        """A row for each evaluation of each run."""
        return _table(self.dir / "curves.csv")

    def _answer(self) -> dict[str, Any]:
        return json.loads(study_answer(self.dir))

    @property
    def answer(self) -> str:
        """Which method wins under each condition and by how much, or that the runs cannot tell."""
        answer = self._answer()
        overview = answer["overview"]["text"].splitlines() if answer["overview"] else []
        return "\n".join([*answer["sentences"], *overview, *(f"Warning: {warning}." for warning in answer["warnings"])])

    def plot(self, width: float = 3.4) -> Any:
        """The result against the study's numeric axis, with a line for each method, as a matplotlib figure.

        Args:
            width: In inches. The default fits one column of a two-column paper.
        """
        from ._study_plot import draw

        return draw(self._answer()["chart"], width)

    def to_markdown(self) -> str:
        """The table of the answer, as Markdown."""
        return self._answer()["markdown"]

    def to_latex(self) -> str:
        """The table of the answer, as a LaTeX `tabular`."""
        return self._answer()["latex"]

    def statistics(self, name: str = "settings") -> pa.Table:
        """Numbers behind a figure of `hcddl report`, by its name: `settings` (means with intervals), `time-to-target`,
        `a-beats-b`, `variance`, `staleness`, `traffic`, `energy`, `time-split`, `curves`.

        Raises:
            HcddlError: When this study has none of that name.
        """
        data = self.report().parent / "data"
        path = data / f"{name}.parquet"
        if not path.is_file():
            there = ", ".join(sorted(file.stem for file in data.glob("*.parquet")))
            raise HcddlError(f"this study has no statistics `{name}`; it has {there}")
        return pa.parquet.read_table(path)

    def time_to_accuracy(self) -> pa.Table:
        """Virtual seconds until the target accuracy for each setting: quantiles, and the median's 95 % interval."""
        return self.statistics("time-to-target")

    def __repr__(self) -> str:
        study = json.loads((self.dir / "study.json").read_text(encoding="utf-8"))
        return f"<Study {study['name']}: {self.runs.num_rows} of {study['runs']} runs>"


class Exploration(_Directory):
    """The results of a search over event orderings."""

    def __init__(self, found: dict[str, Any], directory: str | os.PathLike, kept: Any = None) -> None:
        super().__init__(directory, kept)
        self.found = found

    @property
    def findings(self) -> list[dict[str, Any]]:
        """Invariant violations, each with the shortest schedule found that triggers it."""
        return self.found.get("findings", [])

    def __repr__(self) -> str:
        return f"<Exploration: {len(self.findings)} broken laws>"
