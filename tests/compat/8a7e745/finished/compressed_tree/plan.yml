name: compressed_tree
topology:
  name: tree
  fanout: [2, 3]
model: softmax
data:
  name: blobs
  classes: 3
  features: 4
  samples: 120
  test_samples: 60
  spread: 1.0
training:
  rounds: 50
  batch: 8
evaluation:
  every: 25
tiers:
  global:
    policy: sync
    optimizer: adam
    compression:
      up: top_k(0.4)
      down: fp16
  local:
    policy: sync
    traffic: pull
    compression:
      up: top_k(0.4)
hosts:
  crowded:
    nodes: [worker1, worker2, worker3, worker4, worker5]
