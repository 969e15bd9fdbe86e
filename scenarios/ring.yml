# Ring all-reduce: no server; each peer sends 2(n-1)/n of the model to its successor in every round, and all
# hold the same model afterwards.
name: ring
description: synchronous SGD over a ring of eight
topology: ring(8)
dataset: digits
model: {name: mlp, hidden: [64]}
training: {rounds: 200, batch_size: 32}
peers:
  algorithm: {name: ring_all_reduce, optimizer: sgd(0.5)}
devices: {default: pi-4b}
evaluation: {every: 20}
