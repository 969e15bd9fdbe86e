# DiNNO's game of tag by decentralised SGD: three nodes, all neighbours, each learns to hunt with three predators
name: tag_dsgd
description: three nodes learn a policy for predators, D-PSGD
topology: ring(3)
environment: {name: simple_tag, value_weight: 0.001}
model: {name: mlp, hidden: [64, 64, 64], init: torch}
training: {rounds: 700, batch_size: 750}  # 5 episodes of 50 steps with 3 predators
peers: {algorithm: d_psgd(0.01)}
devices: {default: pc}
evaluation: {every: 100, metrics: [reward, loss, consensus_error], per_node: true}
