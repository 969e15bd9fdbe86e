name: secure
topology: flat(4)
model: softmax
data:
  name: blobs
  classes: 3
  features: 4
  samples: 120
  test_samples: 60
  spread: 1.0
training:
  rounds: 30
  batch: 8
evaluation:
  every: 25
tiers:
  global:
    policy: fedavg
    secure:
      threshold: 0.7
      range: 8.0
      scheme: pairwise
