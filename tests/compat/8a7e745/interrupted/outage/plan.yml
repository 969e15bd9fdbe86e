name: outage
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
  rounds: 240
  batch: 8
evaluation:
  every: 25
tiers:
  global:
    policy: deadline(50ms)
devices:
  workers: fixed(10ms)
faults:
  detection: "30ms"
  events:
    - at: "100ms"
      crash: worker1
    - at: "100ms"
      link_down: [global, worker2]
    - at: "2.3s"
      restart: worker1
    - at: "2.3s"
      link_up: [global, worker2]
