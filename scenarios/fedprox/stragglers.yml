# hcddl study scenarios/fedprox/stragglers.yml
study: fedprox
question: Is it better to drop stragglers that cannot finish 20 epochs (FedAvg) or to use their partial work (FedProx)?

# Section 5.2 of Li et al., arXiv 1812.06127: 30 devices with data of their own, 10 a round, logistic regression
scenario:
  topology: flat(30)
  dataset: synthetic(1, 1)
  partition: natural
  model: softmax
  training: {rounds: 200, batch_size: 10, local: {epochs: 20}, optimizer: {learning_rate: 0.01}}
  evaluation: {every: 2, metrics: [accuracy, loss]}

axes:
  tiers.global.policy:
    fedavg 0 %: fedavg(10)
    fedavg 50 %: fedavg(5)               # stragglers are dropped
    fedavg 90 %: fedavg(1)
    fedprox 0 %: {name: fedprox, mu: 1, clients: 10}
    fedprox 50 %: {name: fedprox, mu: 1, clients: 10, stragglers: 0.5}
    fedprox 90 %: {name: fedprox, mu: 1, clients: 10, stragglers: 0.9}

seeds: {data: 3, init: 1, interleaving: 1}
