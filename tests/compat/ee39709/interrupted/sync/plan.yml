name: sync
topology: flat(3)
model: softmax
data:
  name: blobs
  classes: 3
  features: 4
  samples: 120
  test_samples: 60
  spread: 1.0
partition: dirichlet(1.0)
training:
  rounds: 150
  batch: 8
evaluation:
  every: 25
tiers:
  global:
    policy: sync
    optimizer: adam
