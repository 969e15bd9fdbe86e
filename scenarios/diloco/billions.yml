# A language model of 7 billion parameters on 8 accelerators at 8 sites, connected at 1 Gb/s. With `every: 1` this is
# plain data-parallel training.
name: billions
description: DiLoCo with a model of 7 billion parameters across sites
topology: ring(8)
model: {name: llm, parameters: 7e9, tokens: 2048}
training: {rounds: 3, batch_size: 32}
peers:
  algorithm: {name: ring_all_reduce, every: 500, optimizer: {name: momentum, learning_rate: 0.7, beta: 0.9, nesterov: true}}
network:
  lan: {bandwidth: 1Gbps, latency: 15ms}
devices: {default: a100}
timing_only: true
