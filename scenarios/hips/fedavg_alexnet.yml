# HiPS' application: AlexNet on CIFAR-10, two parties of two workers, 5 local epochs, deltas averaged at both levels
# This AlexNet is shrunk to 32x32. For HiPS' own: --set model.variant=imagenet --set 'dataset.resize=[224, 224]'
name: hips_fedavg
description: two parties of two workers, AlexNet on CIFAR-10, five local epochs
topology: {name: tree, fanout: [2, 2]}
dataset: cifar10                # hcddl data fetch cifar10
partition: slices               # contiguous, equal parts, in the order of the files
model: alexnet
training:
  rounds: 94
  batch_size: 64
  shuffle: false
  local: {epochs: 5}
  optimizer: {learning_rate: 0.001}
tiers:
  local: {policy: fedavg}
  global: {policy: fedavg}
network:
  lan: {profile: lan-gige}
  wan: {profile: wan-eu}
devices: {default: pc}
evaluation: {every: 1}
