# Workers pass models on and add up updates, on a fairly shared link.
topology: flat(4)
training: {rounds: 80, batch: 8}
tiers: {global: {policy: sync, traffic: overlay}}
network: {contention: fair_share(0.3), lan: {rate: 1mbit}}
model: {name: mlp, hidden: [4]}
data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
evaluation: {every: 25}
