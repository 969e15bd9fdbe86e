# What the clients of a deadline send is left to the release, and so is how often a run with a target evaluates.
topology: flat(4)
training: {rounds: 200, batch: 8, local: {steps: 3}, target: {metric: loss, at_most: 0.001}}
tiers: {global: {policy: deadline(30ms), optimizer: {name: sgd, lr: 0.05}}}
network: {lan: {latency: "lognormal(8ms, 0.5)"}}
data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
model: softmax
