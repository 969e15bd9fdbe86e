# A row of NIID-Bench (Li et al., Federated Learning on Non-IID Data Silos, arXiv 2102.02079, table 3): 10 parties, all of them in
# each of 50 rounds, 10 local epochs, batches of 64, SGD with lr 0.01 and momentum 0.9, a CNN of 6 and 16 filters of 5x5.
# --set tiers.global.policy=scaffold, fedprox(0.01) or {name: fednova, momentum: 0.9}; --set partition=dirichlet(0.5)
name: niid_bench_mnist
description: ten silos with MNIST, a small CNN
topology: flat(10)
dataset: mnist                           # hcddl data fetch mnist
partition: iid
model:
  name: layers
  layers:
    - conv2d(6, 5)
    - relu
    - max_pool(2)
    - conv2d(16, 5)
    - relu
    - max_pool(2)
    - flatten
    - linear(120)
    - relu
    - linear(84)
    - relu
    - linear(classes)
training:
  rounds: 50
  batch_size: 64
  local: {epochs: 10}
  optimizer: {learning_rate: 0.01, momentum: 0.9}
tiers: {global: {policy: fedavg}}
devices: {default: pc}
evaluation: {every: 1}
