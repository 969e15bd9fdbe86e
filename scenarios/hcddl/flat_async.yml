# the original HCDDL's flat architecture with an asynchronous parameter server
# LeNet on Fashion-MNIST, 4 workers, each sends the gradient of one mini-batch of 32; Adam at the global server.
name: flat_async
description: the original HCDDL's flat architecture with an asynchronous parameter server
topology: ../../topologies/flat.yml
dataset: fashion_mnist          # IDX files in --data-dir or HCDDL_DATA
partition: iid
model: lenet
training:
  rounds: 4000                  # updates: one gradient each
  batch_size: 32
  local: {steps: 1}
  shuffle: false                # batches in fixed order, as in the original HCDDL
  shard_limit: 2000             # the first 2,000 samples of each shard, as in the original
evaluation: {every: 40}
tiers:
  global:
    policy: async               # applies each gradient as it comes and answers its worker at once
    optimizer: {name: adam, learning_rate: 0.001, beta1: 0.9, beta2: 0.999, eps: 1.0e-7}
network:
  lan: {profile: lan-gige}
devices: {default: pi-4b}
