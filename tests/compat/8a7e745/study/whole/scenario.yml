name: study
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
  rounds: 100
  batch: 8
evaluation:
  every: 50
tiers:
  global:
    policy: sync
  local:
    policy: async
network:
  lan:
    latency: "lognormal(2ms, 0.5)"
  wan:
    latency: "5ms"
    rate: "10mbit"
