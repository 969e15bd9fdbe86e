# DiNNO's MNIST experiment: ten nodes in a cycle, each holds one digit only, and all learn all ten
name: mnist_dinno
description: ten nodes in a cycle, one digit each, DiNNO
topology: ring(10)
dataset: {name: mnist, normalise: [0.1307, 0.3081]}
partition: {name: by_class, whole: true}    # ten classes, ten nodes: one digit each
model: cnn
training:
  rounds: 2000
  batch_size: 64
  local: {steps: 2}
  optimizer: {name: adam, learning_rate: 0.005}  # reset every round
  schedule: {name: log, over: 4000, to: 0.1}
peers:
  algorithm: {name: dinno, rho: 0.5, scaling: 1.0003}
devices: {default: pc}
evaluation:
  every: 100
  metrics: [accuracy, loss, consensus_error]
