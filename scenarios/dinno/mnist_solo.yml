# DiNNO's centralised MNIST baseline: Adam at 0.005, 6 epochs, batches of 100. The learning rate follows a cosine
# schedule; the original keeps it constant.
name: mnist_solo
description: the small CNN of DiNNO's MNIST experiments on one machine
topology: flat(1)
dataset: {name: mnist, normalise: [0.1307, 0.3081]}
partition: iid
model: cnn
training:
  rounds: 6
  batch_size: 100
  local: {epochs: 1}
  optimizer: {name: adam, learning_rate: 0.005, persistent: true}
  schedule: {name: cosine, to: 0.01, epochs: 6}
  update: model
tiers:
  global: {policy: fedavg}
devices: {default: pc}
evaluation: {every: 1}
