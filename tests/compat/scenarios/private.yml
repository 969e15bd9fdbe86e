# DP-SGD on the workers, and adaptive clipping with noise on the server.
topology: flat(4)
training: {rounds: 120, batch: 8, privacy: {noise: 0.5}}
tiers: {global: {policy: {name: sync, clients: 3}, fold: {name: private, clip: 1.0, noise: 0.1, quantile: 0.5}}}
model: {name: mlp, hidden: [4]}
data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
evaluation: {every: 25}
