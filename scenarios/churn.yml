# Churn and time-varying links. worker1 is on a train: its bandwidth, round-trip time and availability come from
# traces/train.csv, a synthetic random walk with a tunnel and an outage. The other workers' bandwidth drifts, some
# leave and rejoin, and messages are lost in bursts. Compare with:
#   --set traces=[]                                       a network that never changes
#   --set traces.1.available='poisson(20s, 5s)'           memoryless departures
name: churn
description: asynchronous training with churn and time-varying bandwidth
topology: flat(6)
dataset: digits
model: {name: mlp, hidden: [64]}
training:
  rounds: 400
  max_time: 10min
  batch_size: 32
tiers:
  global: {policy: async, optimizer: sgd(0.1)}
network:
  lan: {latency: 10ms, bandwidth: 20Mbps}
devices: {default: pi-4b}
traces:
  - {where: worker1, csv: traces/train.csv, repeat: true}
  - where: [worker2, worker3, worker4]
    bandwidth: {name: random_walk, min: 2Mbps, max: 20Mbps, step: 500ms, sigma: 0.3}
    available: {name: weibull, on: 20s, off: 5s, shape: 0.7}
  - where: [worker5, worker6]
    available: {name: diurnal, period: 60s, share: 0.5, spread: 0.5}
faults:
  messages:
    - {sender: worker2, loss: {name: gilbert_elliott, good: 2s, bad: 500ms, loss_bad: 0.5}}
evaluation: {every: 20}
