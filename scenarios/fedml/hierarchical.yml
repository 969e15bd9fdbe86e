# FedML's hierarchical benchmark: 1,000 clients of MNIST in 10 groups, 10 of each group take part. G global rounds of R group
# rounds of E epochs, G R E = 500. The example `published/fedml_hierarchical` compares the settings of its benchmark.
name: fedml_hierarchical
description: 10 groups of 100 clients; 10 global rounds of 5 group rounds of 10 epochs
topology: {name: tree, fanout: [10, 100]}
dataset: {name: mnist, pool: true, normalise: per_pixel}
partition: {name: power_law, test_share: 0.1}
model: {name: softmax, activation: sigmoid, init: torch}
training:
  rounds: 10                    # G
  batch_size: 10
  local: {epochs: 10}           # E
  optimizer: {learning_rate: 0.03}
tiers:
  local: {policy: fedavg(10), uplink: {push: every(5)}}   # R
  global: {policy: fedavg}
devices: {default: pi-4b}
evaluation: {every: 1}
