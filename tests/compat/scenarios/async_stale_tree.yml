# Both tiers weight by staleness, so the weights depend on how the release counts it.
topology: {name: tree, fanout: [3, 2]}
training: {rounds: 200, batch: 8, local: {steps: 2}}
tiers: {global: {policy: fedasync}, local: {policy: fedasync, uplink: {push: every(3)}}}
network: {lan: {latency: "lognormal(2ms, 0.5)"}, wan: {latency: 5ms, rate: 10mbit}}
data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
model: softmax
evaluation: {every: 25}
