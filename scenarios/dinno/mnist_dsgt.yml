# DiNNO's MNIST experiment by gradient tracking: ten nodes in a cycle, each holds one digit only
name: mnist_dsgt
description: ten nodes in a cycle, one digit each, DSGT
topology: ring(10)
dataset: {name: mnist, normalise: [0.1307, 0.3081]}
partition: {name: by_class, whole: true}    # ten classes, ten nodes: one digit each
model: cnn
training: {rounds: 2000, batch_size: 64}
peers:
  algorithm: dsgt(0.005)
devices: {default: pc}
evaluation:
  every: 100
  metrics: [accuracy, loss, consensus_error]
