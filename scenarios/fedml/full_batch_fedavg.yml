# FedAvg with every client, one epoch and a single batch is gradient descent on all data: the same figures as
# full_batch_centralised.yml
name: full_batch_fedavg
description: FedAvg of 20 non-IID clients, full batches
topology: flat(20)
dataset: mnist
partition: dirichlet(0.5)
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
