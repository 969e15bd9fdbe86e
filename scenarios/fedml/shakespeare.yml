# FedML's Shakespeare: next character by a 2-layer LSTM; each client is a speaker of the plays
name: shakespeare
description: FedAvg over the speakers of Shakespeare's plays, next character
topology: flat(100)
dataset: tinyshakespeare
partition: natural
model: char_lstm
training:
  rounds: 100
  batch_size: 4
  local: {epochs: 1}
  optimizer: {learning_rate: 1.0}
tiers:
  global: {policy: fedavg(10)}
devices: {default: pi-4b}
evaluation: {every: 10}
