# Speed tiers as in FedAT (Chai et al., arXiv 2010.05958): devices of similar speed train synchronously, and the tiers
# are asynchronous. Compare with a single synchronous server:
#   --set topology='flat(15)' --set 'tiers={global: {policy: fedavg}}'
name: fedat
description: three clusters of five workers, fast, slower and slow, each with rounds of its own
topology: {name: tree, fanout: [3, 5]}
dataset: digits
partition: dirichlet(0.5)
model: {name: mlp, hidden: [64]}
training:
  rounds: 300
  batch_size: 16
  local: {epochs: 1}
  optimizer: {learning_rate: 0.1}
tiers:
  local: {policy: fedavg}
  global: {policy: 'fedasync(0.6)'}
devices:
  default: pi-4b
  slowdown:                     # the second cluster takes 3 times as long, the third 10 times
    {worker6: 3, worker7: 3, worker8: 3, worker9: 3, worker10: 3, worker11: 10, worker12: 10, worker13: 10, worker14: 10, worker15: 10}
evaluation: {every: 10}
expect: {accuracy_min: 0.85}
