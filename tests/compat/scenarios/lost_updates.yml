# What becomes of a client whose update is lost is left to the release.
topology: flat(6)
training: {rounds: 200, batch: 8}
tiers: {global: {policy: fedbuff(2)}}
network: {reliable: false, lan: {latency: "lognormal(2ms, 0.5)"}}
faults: {messages: [{receiver: global, loss: 0.006}]}
data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
model: softmax
evaluation: {every: 25}
