# Fault injection: a crash and restart, a slowdown, a late join, a link failure, and a period of lost and duplicated
# messages. The run must still reach its accuracy.
name: faults
description: a synchronous server whose deadline keeps it going while workers come and go
topology: flat(6)
dataset: digits
model: {name: mlp, hidden: [64]}
training:
  rounds: 200
  batch_size: 32
tiers:
  global:
    policy: deadline(2s)        # commits with what has arrived after two seconds
    optimizer: sgd(0.5)
network:
  lan: {profile: wifi5}
  resend_after: 200ms           # messages can be lost below, so each is resent until it is acknowledged
devices: {default: pi-4b}
faults:
  detection: 500ms              # how long it takes the server to notice
  events:
    - {at: 1s, crash: worker1}
    - {at: 4s, restart: worker1}
    - {at: 2s, slow_down: {node: worker2, factor: 5}}
    - {at: 6s, slow_down: {node: worker2, factor: 1}}
    - {at: 3s, join: worker6}   # absent until then
    - {at: 5s, link_down: [global, worker3]}
    - {at: 7s, link_up: [global, worker3]}
    - {at: 8s, leave: worker4}
  messages:
    - {from: 2s, until: 5s, loss: 0.05, duplicate: 0.05}
evaluation: {every: 20}
expect:
  # `no_lost_update` does not hold: updates in flight are dropped when a worker crashes, leaves or is cut off for
  # longer than `detection`.
  accuracy_min: 0.9
