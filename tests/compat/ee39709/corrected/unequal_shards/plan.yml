name: unequal_shards
topology: flat(4)
model: softmax
data:
  name: blobs
  classes: 3
  features: 4
  samples: 120
  test_samples: 60
partition: dirichlet
training:
  rounds: 4
  batch: 4
  local:
    steps: 2
tiers:
  global:
    policy: fedavg
