# %% [markdown]
# # A first run
# Eight workers train on digits; one of them is ten times slower. How long does a server wait for it?

# %%
import hcddl

SCENARIO = """
topology: flat(8)
model: mlp
training: {target_accuracy: 0.9, max_time: 60s}
tiers: {global: {policy: sync, optimizer: sgd(0.1)}}
devices: {default: pi-4b, slowdown: {worker8: 10}}
evaluation: {every: 10}
"""

run = hcddl.simulate(SCENARIO)
print(run)

# %% [markdown]
# Tables are Arrow's: pandas, polars and DuckDB take them as they are.

# %%
print(run.metrics.slice(0, 5).to_pylist()[-1])

# %% [markdown]
# Policies are settings. Each of these runs has the same data, first weights and network.

# %%
for policy in ["sync", "{name: sync, backup: 1}", "async", "fedbuff(4)"]:
    other = hcddl.simulate(SCENARIO.replace("policy: sync", f"policy: {policy}"))
    time = other.summary.time_to_target_s
    print(f"{policy:25} {'never' if time is None else f'{time:.2f} s'} to 90 %")
