# asynchronous local servers under an asynchronous global server
# LeNet on Fashion-MNIST, 4 workers, each sends the gradient of one mini-batch of 32; Adam at the global server.
name: 2x2_async_async
description: asynchronous local servers under an asynchronous global server
topology: ../../topologies/tree.yml
dataset: fashion_mnist          # IDX files in --data-dir or HCDDL_DATA
partition: iid
model: lenet
training:
  rounds: 2000                  # updates: what has arrived at one local server
  batch_size: 32
  local: {steps: 1}
  shuffle: false                # batches in fixed order, as in the original HCDDL
  shard_limit: 2000             # the first 2,000 samples of each shard, as in the original
evaluation: {every: 20}
tiers:
  global:
    policy: async
    optimizer: {name: adam, learning_rate: 0.001, beta1: 0.9, beta2: 0.999, eps: 1.0e-7}
  local:
    policy: async               # its workers never wait;
    aggregator: mean
    uplink:
      push: on_request          # when the global server asks, it sends the mean of what has arrived
      send: gradient
      wait: false
network:
  lan: {profile: lan-gige}
devices: {default: pi-4b}
