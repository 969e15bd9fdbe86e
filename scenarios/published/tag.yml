# hcddl study scenarios/published/tag.yml
study: tag
question: Which decentralised algorithm teaches three nodes to hunt, in the game of tag of DiNNO's authors?

scenario:
  topology: ring(3)
  environment: {name: simple_tag, value_weight: 0.001}
  model: {name: mlp, hidden: [64, 64, 64], init: torch}
  training: {rounds: 2700, batch_size: 750}  # 5 episodes of 50 moves of 3 predators: 2 million samples at each node
  devices: {default: pc}
  evaluation: {every: 300, metrics: [reward, loss, consensus_error]}

axes:
  algorithm:
    # As published: rho 1, five steps of a fresh Adam.
    dinno:
      peers.algorithm: dinno(1)
      training.local.epochs: 1
      training.optimizer: {name: adam, learning_rate: 0.0003}
      environment.value_weight: 1
    dsgt: {peers.algorithm: dsgt(0.01)}
    dsgd: {peers.algorithm: {name: dsgd, learning_rate: 0.01, decay: 0.001}}

seeds: {data: 1, init: 3, interleaving: 1}
