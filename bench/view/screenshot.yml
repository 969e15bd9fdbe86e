# The run in docs/img/view.png, shown shortly after the crash.
name: three-sites
topology: {name: tree, fanout: [3, 4]}
dataset: digits
partition: dirichlet(0.5)
model: {name: mlp, hidden: [128]}
training: {rounds: 20, batch_size: 16, local: {epochs: 2}, optimizer: {learning_rate: 0.1}}
tiers: {global: {policy: fedavg}, local: {policy: fedavg}}
network:
  lan: {profile: lan-100}
  wan: {latency: 10ms, bandwidth: 50Mbps}
devices: {workers: pi-3b-plus, servers: pi-5, heterogeneity: lognormal(0.5)}
faults:
  detection: 50ms
  events:
    - {at: 600ms, slow_down: {node: worker7, factor: 6}}
    - {at: 1s, crash: worker2}
    - {at: 1800ms, restart: worker2}
evaluation: {every: 1}
