# hcddl study scenarios/studies/stragglers.yml
study: stragglers
question: What do stragglers cost a synchronous server, and how much do backup workers recover?

scenario:
  topology: flat(8)
  dataset: digits
  model: {name: mlp, hidden: [32]}
  training: {rounds: 150, batch_size: 32}
  tiers: {global: {policy: sync, optimizer: sgd(0.5)}}
  network: {lan: {profile: lan-gige}}
  devices: {default: {name: fixed, step_time: 20ms}, servers: pc}

axes:
  tiers.global.policy:
    wait for all: sync
    1 backup: {name: sync, backup: 1}
    2 backups: {name: sync, backup: 2}
    3 backups: {name: sync, backup: 3}
  devices.slowdown:
    none: {}
    one 10x: {worker8: 10}
    two 10x: {worker7: 10, worker8: 10}

seeds: {data: 5, init: 1, interleaving: 5}
target_accuracy: 0.9
