# Interrupted while one worker is down and another is cut off. Both return before the end.
topology: flat(4)
training: {rounds: 240, batch: 8}
tiers: {global: {policy: deadline(50ms)}}
devices: {workers: fixed(10ms)}
faults:
  detection: 30ms
  events:
    - {at: 100ms, crash: worker1}
    - {at: 100ms, link_down: [global, worker2]}
    - {at: 2300ms, restart: worker1}
    - {at: 2300ms, link_up: [global, worker2]}
data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
model: softmax
evaluation: {every: 25}
