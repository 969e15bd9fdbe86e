# Workers keep what their codec has not sent yet.
topology: flat(3)
training: {rounds: 120, batch: 8}
tiers: {global: {policy: sync, compression: {up: top_k(0.2), down: fp16}}}
data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
model: softmax
evaluation: {every: 25}
