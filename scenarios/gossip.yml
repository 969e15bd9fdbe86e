# D-PSGD: each peer takes a gradient step and mixes its model with its neighbours' (Metropolis weights). The
# models differ; consensus_error says how much.
name: gossip
description: decentralised SGD on a random graph, each peer with its own mix of digits
topology: ../topologies/random.yml
dataset: digits
partition: dirichlet(0.5)
model: {name: mlp, hidden: [64]}
training: {rounds: 300, batch_size: 32}
peers:
  algorithm: d_psgd(0.3)
devices: {default: pi-4b}
evaluation:
  every: 20
  metrics: [accuracy, loss, consensus_error]
