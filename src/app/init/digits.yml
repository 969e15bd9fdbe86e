# Federated averaging (FedAvg) on one server and four clients.
#   hcddl check FILE    validate and explain this scenario
#   hcddl sim FILE      simulate it; try --set tiers.global.policy=fedadam
# `hcddl schema --keys` describes every key, and `hcddl list` every component.

name: first-run
seed: 1                         # seeds the data order, the initial weights and the timing

topology: flat(4)               # for two clusters of two: {name: tree, fanout: [2, 2]}

model: {name: mlp, hidden: [128]}
dataset: digits                 # built-in 8x8 handwritten digits; see `hcddl list datasets`
partition: iid                  # for non-IID data: dirichlet(0.5)

training:
  rounds: 20                    # global model updates; or stop by max_time or target_accuracy
  batch_size: 32                # by default, clients run SGD with learning_rate 0.1

tiers:
  global:
    policy: fedavg              # brings its own aggregator and server optimizer; see `hcddl list policies`

network:
  lan: {bandwidth: 100Mbps, latency: 5ms}   # between each client and its server

devices:
  default: pi-4b                # Raspberry Pi 4B; see `hcddl list devices`
  heterogeneity: uniform(1, 3)  # each client is up to three times slower

evaluation:
  every: 5                      # rounds between evaluations

expect:                         # checked by `hcddl test FILE`
  accuracy_min: 0.8
  no_lost_update: true
