name: ring
topology: ring(3)
model: softmax
data:
  name: blobs
  classes: 3
  features: 4
  samples: 120
  test_samples: 60
  spread: 1.0
training:
  rounds: 80
  batch: 8
evaluation:
  every: 25
peers:
  algorithm:
    name: ring_all_reduce
    optimizer: momentum
  mixing: metropolis
