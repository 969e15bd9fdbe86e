# hcddl study scenarios/published/hierfavg.yml
# The conditions of Liu et al., arXiv 1905.06641, with a small MLP in the place of their CNN.
study: hierfavg
question: With 60 steps between two cloud rounds, do more edge rounds reach 85 % on MNIST sooner?
scenario:
  topology: {name: tree, fanout: [5, 10]}
  dataset: {name: mnist, limit_test: 2000}
  partition: classes(1)
  model: {name: mlp, hidden: [32]}
  training: {rounds: 150, target_accuracy: 0.85, batch_size: 20, optimizer: sgd(0.01)}
  tiers: {global: {policy: hierfavg}}
  devices: {workers: fixed(24ms), servers: pc}
  injections: [{where: lan, direction: up, add: 123ms}, {where: wan, direction: up, add: 1230ms}]
axes:
  tiers.local.policy:
    one edge round: {name: hierfavg, kappa1: 60, kappa2: 1}
    four edge rounds: {name: hierfavg, kappa1: 15, kappa2: 4}
    ten edge rounds: {name: hierfavg, kappa1: 6, kappa2: 10}
baseline: one edge round
seeds: {repeats: 4}
