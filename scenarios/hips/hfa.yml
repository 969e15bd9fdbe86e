# GeoMX's hierarchical frequency aggregation: workers step locally, parties average often and the global server seldom. Its
# documentation has K1 = 20 and K2 = 10. Parties of unequal size count the same.
name: geomx_hfa
description: two parties of three workers and one, averaging every 20 steps in a party and every 200 between them
topology: {name: tree, servers: [{workers: 3}, {workers: 1}]}
dataset: mnist
partition: slices
model: geomx_cnn
training:
  rounds: 20
  batch_size: 32
  optimizer: {name: adam, learning_rate: 0.001}
tiers:
  local: {policy: 'hfa(20, 10)'}
  global: {policy: hfa}
network:
  lan: {profile: lan-gige}
  wan: {profile: wan-eu}
devices: {default: pc}
evaluation: {every: 1}
