# FedML's and FedProx' MNIST: 1,000 users with two digits each, sizes from a power law, 10 users a round; their logistic
# regression puts a sigmoid before the cross-entropy. Compare with
#   --set model=softmax
name: mnist_power_law
description: FedAvg with 10 of 1,000 clients, each with two digits and few samples
topology: flat(1000)
dataset: {name: mnist, pool: true, normalise: per_pixel}
partition: {name: power_law, test_share: 0.1}
model: {name: softmax, activation: sigmoid, init: torch}
training:
  rounds: 100
  batch_size: 10
  local: {epochs: 1}
  optimizer: {learning_rate: 0.03}
tiers:
  global: {policy: fedavg(10)}
devices: {default: pi-4b}
evaluation: {every: 1}
