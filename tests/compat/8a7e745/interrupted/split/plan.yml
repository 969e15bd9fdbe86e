name: split
topology: flat(3)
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
  rounds: 100
  batch: 8
  local:
    steps: 3
  split: 1
evaluation:
  every: 25
network:
  contention:
    name: tcp
    resolution: packets
  lan:
    rate: "1mbit"
