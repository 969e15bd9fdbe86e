# hcddl study scenarios/scaffold/drift.yml
study: drift
question: Which algorithm limits client drift under label and quantity skew?

scenario:
  topology: flat(10)
  dataset: digits
  partition: dirichlet(0.1)              # few classes per client, and very unequal shard sizes
  model: softmax
  training: {rounds: 40, batch_size: 16, local: {epochs: 10}, optimizer: {learning_rate: 0.1}}
  devices: {default: pi-4b}

axes:
  tiers.global.policy:
    fedavg: fedavg
    fedprox: fedprox(0.1)
    fednova: fednova
    scaffold: scaffold
    feddyn: feddyn(0.1)
    mime_lite: mime_lite

seeds: {data: 3, init: 1, interleaving: 1}
target_accuracy: 0.9
