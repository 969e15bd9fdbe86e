# gradient descent on all data, as in full_batch_fedavg.yml
name: full_batch_centralised
description: one machine, full batches
topology: flat(1)
dataset: mnist
partition: iid
model: {name: softmax, init: torch}
training:
  rounds: 10
  batch_size: 60000
  local: {epochs: 1}
  optimizer: {learning_rate: 0.5}
tiers:
  global: {policy: fedavg}
devices: {default: pi-4b}
evaluation: {every: 1}
