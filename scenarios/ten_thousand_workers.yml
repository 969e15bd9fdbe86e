# How long does a round take with 10,000 workers? No gradients are computed: only times, bytes, staleness.
name: ten_thousand_workers
description: 100 local servers with 100 workers each, timing only
timing_only: true
topology: {name: tree, fanout: [100, 100]}
model: {name: mlp, hidden: [128]}
training:
  rounds: 10
  batch_size: 32
  local: {steps: 5}
tiers:
  global: {policy: fedavg}
  local: {policy: fedavg}
network:
  lan: {profile: lan-gige}
  wan: {profile: wan-eu}
devices:
  workers: pi-4b
  servers: pc
  heterogeneity: lognormal(0.3)
