# FedML's cross-silo CIFAR-10: ten silos, label skew from Dirichlet(0.5), ResNet-56, 20 local epochs
name: cifar10_resnet56
description: ten silos with non-IID CIFAR-10 data, ResNet-56
topology: flat(10)
dataset:
  name: cifar10                 # hcddl data fetch cifar10
  augment: [crop(4), flip, cutout(16)]
partition: dirichlet(0.5)
model: resnet56
training:
  rounds: 100
  batch_size: 64
  local: {epochs: 20}
  optimizer: {learning_rate: 0.001, weight_decay: 0.001}
tiers:
  global: {policy: fedavg}
devices: {default: pc}
evaluation: {every: 1}
