# hcddl study scenarios/studies/esync.yml
# Two hosts of two workers; the second host is four times slower. A step takes 0.1 s on the first.
study: esync
question: How much time do fast workers lose waiting for a slower host, and how much does ESync recover?

scenario:
  topology: flat(4)
  dataset: fashion_mnist
  model: {name: mlp, hidden: [64]}
  training: {rounds: 4000, target_accuracy: 0.8, batch_size: 64}
  network: {lan: {profile: lan-gige}}
  devices: {default: {name: fixed, step_time: 100ms}, servers: pc, slowdown: {worker3: 4, worker4: 4}}

axes:
  algorithm:
    sync: {tiers.global: {policy: sync, optimizer: sgd(0.05)}, training.update: gradient}
    fedavg, 4 steps: {tiers.global: {policy: fedavg}, training.local: {steps: 4}, training.optimizer: {learning_rate: 0.05}}
    esync: {tiers.global: {policy: esync(50ms)}, training.local: {steps: 1}, training.optimizer: {learning_rate: 0.05}}

seeds: {data: 3, init: 1, interleaving: 1}
target_accuracy: 0.8
