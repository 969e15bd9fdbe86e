name: residuals
topology: flat(3)
model: softmax
data:
  name: blobs
  classes: 3
  features: 4
  samples: 120
  test_samples: 60
  spread: 1.0
training:
  rounds: 120
  batch: 8
evaluation:
  every: 25
tiers:
  global:
    policy: sync
    compression:
      up: top_k(0.2)
      down: fp16
