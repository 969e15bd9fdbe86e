name: scaffold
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
  rounds: 60
  batch: 8
  local:
    steps: 3
evaluation:
  every: 25
tiers:
  global:
    policy: scaffold
