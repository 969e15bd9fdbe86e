# GeoMX's fully synchronous algorithm: gradients summed in each party and again at the global server, Adam there
name: geomx_fsa
description: two parties of two workers, gradients summed at both levels
topology: {name: tree, fanout: [2, 2]}
dataset: mnist
partition: slices
model: geomx_cnn
training: {rounds: 500, batch_size: 32}
tiers:
  local: {policy: sync, aggregator: sum}
  global:
    policy: sync
    aggregator: sum
    optimizer: {name: adam, learning_rate: 0.01, eps: 1.0e-8}
network:
  lan: {profile: lan-gige}
  wan: {profile: wan-eu}
devices: {default: pc}
evaluation: {every: 50}
