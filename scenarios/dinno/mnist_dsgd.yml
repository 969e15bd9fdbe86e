# DiNNO's MNIST experiment by decentralised SGD: ten nodes in a cycle, each holds one digit only
name: mnist_dsgd
description: ten nodes in a cycle, one digit each, DSGD
topology: ring(10)
dataset: {name: mnist, normalise: [0.1307, 0.3081]}
partition: {name: by_class, whole: true}    # ten classes, ten nodes: one digit each
model: cnn
training: {rounds: 2000, batch_size: 64}
peers:
  algorithm: {name: dsgd, learning_rate: 0.005, decay: 0.001}
devices: {default: pc}
evaluation:
  every: 100
  metrics: [accuracy, loss, consensus_error]
