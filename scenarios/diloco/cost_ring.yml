# What DiLoCo without a server costs over slow links: 4 workers, a language model of 30.8 million parameters, 128 local steps
# between two averages around a ring of 50 Mb/s. Nothing is trained. Compare with
#   --set peers.algorithm.every=1
name: diloco_cost
description: time and bytes of DiLoCo over a ring of 50 Mb/s
topology: ring(4)
model: {name: llm, parameters: 30846720, tokens: 512}
training: {rounds: 4, batch_size: 4}
peers:
  algorithm: {name: ring_all_reduce, every: 128, optimizer: {name: momentum, learning_rate: 0.7, beta: 0.9, nesterov: true}}
network:
  lan: {bandwidth: 50Mbps, latency: 0.2ms}
devices:
  default: {name: fixed, step_time: 26.6ms, nic: lan-gige}  # measured on the machines of the comparison in docs/algorithms/all-reduce.md
timing_only: true
