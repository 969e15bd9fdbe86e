name: async_under_sync
topology:
  name: tree
  fanout: [1, 2]
model: softmax
data:
  name: blobs
  classes: 3
  features: 4
  samples: 120
  test_samples: 60
  spread: 1.0
training:
  rounds: 150
  batch: 8
evaluation:
  every: 25
tiers:
  global:
    policy: sync
  local:
    policy: async
devices:
  workers: fixed(200ms)
injections:
  - where: wan
    direction: up
    from: "0ns"
    until: "3s"
    add: "1s"
    correlation: 0.0
