# The 192 settings that all methods of compare.py search.
axes:
  tiers.global.policy: [fedavg, {name: fedavg, wait_for: 6}, fedbuff(4), fedavgm]
  training.local.steps: [1, 4, 16, 64]
  training.optimizer.learning_rate: [0.1, 0.2, 0.4, 0.8]
  tiers.global.compression.up: [fp16, qsgd(4), top_k(0.1)]
