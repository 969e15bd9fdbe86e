name: defaults
topology:
  name: tree
  fanout: [2, 2]
model: softmax
data:
  name: blobs
  classes: 3
  features: 4
  samples: 120
  test_samples: 60
  spread: 1.0
training:
  rounds: 160
  batch: 8
evaluation:
  every: 25
tiers:
  global:
    policy: fedasync
  local:
    policy: sync
network:
  lan:
    shared: "10mbit"
  wan:
    latency: "5ms"
