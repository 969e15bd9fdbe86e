# synchronous local servers under a synchronous global server
# LeNet on Fashion-MNIST, 4 workers, each sends the gradient of one mini-batch of 32; Adam at the global server.
name: 2x2_sync_sync
description: synchronous local servers under a synchronous global server
topology: ../../topologies/tree.yml
dataset: fashion_mnist          # IDX files in --data-dir or HCDDL_DATA
partition: iid
model: lenet
training:
  rounds: 1000                  # rounds: four gradients each
  batch_size: 32
  local: {steps: 1}
  shuffle: false                # batches in fixed order, as in the original HCDDL
  shard_limit: 2000             # the first 2,000 samples of each shard, as in the original
evaluation: {every: 10}
tiers:
  global:
    policy: sync
    aggregator: mean            # unweighted over local servers, as in the original HCDDL
    optimizer: {name: adam, learning_rate: 0.001, beta1: 0.9, beta2: 0.999, eps: 1.0e-7}
  local:
    policy: sync                # the mean of its workers' gradients, forwarded; its own model is the global one
network:
  lan: {profile: lan-gige}
devices: {default: pi-4b}
