# Asynchronous servers in two tiers. Contention and the uplinks are left to the release's defaults.
topology: {name: tree, fanout: [2, 2]}
training: {rounds: 200, batch: 8}
tiers: {global: {policy: async}, local: {policy: async}}
network: {lan: {latency: "lognormal(2ms, 0.5)"}, wan: {latency: 5ms, rate: 10mbit}}
data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
model: softmax
evaluation: {every: 25}
