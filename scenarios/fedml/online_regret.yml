# hcddl study scenarios/fedml/online_regret.yml
# FedML's decentralised online learning: each peer sees every sample once and is scored on it before training on it.
# Uses Occupancy Detection (hcddl data fetch occupancy); `dataset: susy` selects the other dataset.
study: online_regret
question: In decentralised online learning, how much does each way of communicating with neighbours help?

scenario:
  topology: {name: watts_strogatz, peers: 8, neighbours: 2, probability: 0.1, seed: 1}
  dataset: {name: occupancy, standardise: true}
  partition: iid
  model: softmax
  training: {rounds: 1000, batch_size: 1}
  devices: {default: pi-4b}
  evaluation: {every: 100, metrics: [accuracy, loss, regret]}

axes:
  peers.algorithm:
    alone: local
    dsgd: {name: dsgd, learning_rate: 0.05, first: step}
    push_sum: push_sum(0.05)

seeds: {data: 3, init: 1, interleaving: 1}
