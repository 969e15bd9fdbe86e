name: relay
topology: flat(4)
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
  rounds: 80
  batch: 8
evaluation:
  every: 25
tiers:
  global:
    policy: sync
    traffic: overlay
network:
  contention: fair_share(0.3)
  lan:
    rate: "1mbit"
