"""SCAFFOLD's control variates with a buffer. `examples/custom_algorithm.rs` gives the same weights in Rust."""

from typing import Any

import hcddl


@hcddl.policy
class BufferedScaffold(hcddl.Buffered):
    size = 2
    control: Any = 0

    def job(self, child: int) -> hcddl.Job:
        return hcddl.Job(c=self.control)

    def client(self, job: hcddl.ClientJob) -> tuple[hcddl.Weights, dict[str, Any]]:
        before = job.state.get("c", 0)
        shift = job.extra["c"] - before
        trained = job.train(shift=shift)
        job.state["c"] = (job.model - trained) / (job.steps * job.lr) - shift
        return trained, {"dc": job.state["c"] - before}

    def rule(self, model: hcddl.Weights, updates: list[hcddl.Update]) -> hcddl.Weights:
        clients = len(self.server.children)
        for update in updates:
            model += update.delta / clients
            self.control += update.extra["dc"] / clients
        return model


if __name__ == "__main__":
    run = hcddl.simulate(
        {"topology": "flat(6)", "model": "mlp", "partition": "dirichlet(0.3)"}, policy=BufferedScaffold
    )
    print(f"accuracy {run.accuracy:.3f}")
