name: sharded
topology:
  name: flat
  workers: 3
  servers: 2
model:
  name: mlp
  hidden: [4]
data:
  name: blobs
  classes: 3
  features: 4
  samples: 120
  test_samples: 60
  spread: 1.0
training:
  rounds: 60
  batch: 8
  overlap: true
evaluation:
  every: 25
tiers:
  global:
    policy: sync
