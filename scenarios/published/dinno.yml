# hcddl study scenarios/published/dinno.yml
study: dinno
question: How do DiNNO, DSGT and DSGD learn ten digits when each of ten nodes has seen one only, by graph?

scenario:
  dataset: {name: mnist, normalise: [0.1307, 0.3081]}
  partition: {name: by_class, whole: true}
  model: cnn
  training: {rounds: 2000, batch_size: 64}
  devices: {default: pc}
  evaluation: {every: 20, metrics: [accuracy, loss, consensus_error]}

axes:
  # As published: rho 0.5, growing by 0.03 % a round, two steps of a fresh Adam whose learning rate falls from 0.005 to 0.0005.
  algorithm:
    dinno:
      peers.algorithm: {name: dinno, rho: 0.5, scaling: 1.0003}
      training.local.steps: 2
      training.optimizer: {name: adam, learning_rate: 0.005}
      training.schedule: {name: log, over: 4000, to: 0.1}
    dsgt: {peers.algorithm: dsgt(0.005)}
    dsgd: {peers.algorithm: {name: dsgd, learning_rate: 0.005, decay: 0.001}}
  topology:
    cycle: ring(10)
    complete: complete(10)
    sparse random: {name: random, peers: 10, probability: 0.3, seed: 1}
    dense random: {name: random, peers: 10, probability: 0.6, seed: 1}

seeds: {data: 1, init: 1, interleaving: 1}
target_accuracy: 0.9
