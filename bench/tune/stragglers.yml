# Default FedAvg with eight workers, two of which are ten times slower.
topology: flat(8)
dataset: digits
model: {name: mlp, hidden: [32]}
training: {rounds: 200, target_accuracy: 0.9}
tiers: {global: {policy: fedavg}}
network: {lan: {profile: lan-gige}}
devices: {workers: {name: fixed, step_time: 20ms}, servers: pc, slowdown: {worker7: 10, worker8: 10}}
evaluation: {every: 1}
