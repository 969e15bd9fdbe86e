# GeoMX's MixedSync: synchronous in each party, asynchronous between them; the global server compensates for staleness.
# Without the correction: --set tiers.global.policy=async
name: geomx_mixed_sync
description: two parties of two workers, synchronous inside, delay-compensated asynchronous between them
topology: {name: tree, fanout: [2, 2]}
dataset: mnist
partition: slices
model: geomx_cnn
training: {rounds: 1000, batch_size: 32}
tiers:
  local: {policy: sync}
  global:
    policy: dc_asgd
    optimizer: sgd(0.05)
network:
  lan: {profile: lan-gige}
  wan: {profile: wan-eu}
devices: {default: pc}
evaluation: {every: 100}
