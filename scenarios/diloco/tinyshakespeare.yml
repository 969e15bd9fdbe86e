# hcddl study scenarios/diloco/tinyshakespeare.yml
study: diloco
question: How much quality is lost, and how much traffic saved, when four replicas synchronise only every H steps?

scenario:
  topology: flat(4)
  dataset: tinyshakespeare
  partition: iid
  model: {name: char_lstm, hidden: 64, layers: 1}
  training: {batch_size: 8, optimizer: {name: adamw, learning_rate: 0.003, persistent: true}}
  tiers: {global: {policy: diloco}}
  network: {lan: {latency: 20ms, bandwidth: 50Mbps}}
  devices: {default: pi-4b}
  evaluation: {every: 0, metrics: [accuracy, loss]}

# 400 steps per worker
axes:
  H:
    '1': {training.rounds: 400, training.local.steps: 1}
    '10': {training.rounds: 40, training.local.steps: 10}
    '100': {training.rounds: 4, training.local.steps: 100}
    '10, in 4 fragments': {training.rounds: 160, training.local.steps: 2, tiers.global.policy: streaming_diloco}

seeds: {data: 3, init: 1, interleaving: 1}
