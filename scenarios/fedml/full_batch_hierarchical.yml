# Two groups, each with 2 rounds of its own between 5 global ones: with full batches, every client and one epoch that is
# close to gradient descent on all data, full_batch_centralised.yml, if the groups have similar data. The other split:
#   --set training.rounds=2 --set 'tiers.local.uplink.push=every(5)'
name: full_batch_hierarchical
description: FedAvg of two groups of ten clients, full batches
topology: {name: tree, fanout: [2, 10]}
dataset: mnist
partition: iid
model: {name: softmax, init: torch}
training:
  rounds: 5
  batch_size: 60000
  local: {epochs: 1}
  optimizer: {learning_rate: 0.5}
tiers:
  local: {policy: fedavg, uplink: {push: every(2)}}
  global: {policy: fedavg}
devices: {default: pi-4b}
evaluation: {every: 1}
