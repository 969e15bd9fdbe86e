# An asynchronous tree with 50 ms of injected latency at the global server. The README shows it:
#   hcddl sim scenarios/async_tree.yml
topology: {name: tree, fanout: [2, 2]}
dataset: digits
model: mlp
tiers: {global: {policy: fedasync}, local: {policy: fedasync}}
injections: [{where: global, add: 50ms}]
training: {target_accuracy: 0.95, max_time: 1min}
