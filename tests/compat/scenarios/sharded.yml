# Two servers share the model, and workers send gradients layer by layer.
topology: {name: flat, workers: 3, servers: 2}
training: {rounds: 60, batch: 8, overlap: true}
tiers: {global: {policy: sync}}
model: {name: mlp, hidden: [4]}
data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
evaluation: {every: 25}
