# hcddl study scenarios/published/fedbuff.yml
# The conditions of Nguyen et al., arXiv 2106.06639, with a linear model on Fashion-MNIST.
study: fedbuff
question: With 1,000 of 5,000 clients training at once, does FedBuff need fewer client trips than FedAvg?
scenario:
  topology: flat(5000)
  dataset: {name: fashion_mnist, limit_test: 2000}
  partition: shards(2)
  model: softmax
  training: {target_accuracy: 0.75, batch_size: 32, local: {epochs: 1}}
  devices: {workers: fixed(1s), servers: pc, heterogeneity: lognormal(0.7)}
  network: {contention: none}
axes:
  method:  # at most 100,000 trips each
    FedAvg: {tiers.global.policy: {name: fedavg, clients: 1000}, training.rounds: 100, tuned: {training.optimizer.learning_rate: [0.03, 0.1, 0.3, 1]}}
    FedAvgM: {tiers.global.policy: {name: fedavgm, clients: 1000}, training.rounds: 100, tuned: {training.optimizer.learning_rate: [0.03, 0.1, 0.3, 1]}}
    FedBuff: {tiers.global.policy: {name: fedbuff, k: 10, concurrency: 1000}, training.rounds: 10000, tuned: {training.optimizer.learning_rate: [0.003, 0.01, 0.03, 0.1]}}
rank_by: trips
baseline: FedAvg
seeds: {repeats: 5, tuning: 2}
