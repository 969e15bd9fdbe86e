name: async_tree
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
  rounds: 200
  batch: 8
evaluation:
  every: 25
tiers:
  global:
    policy: async
  local:
    policy: async
network:
  lan:
    latency: "lognormal(2ms, 0.5)"
  wan:
    latency: "5ms"
    rate: "10mbit"
