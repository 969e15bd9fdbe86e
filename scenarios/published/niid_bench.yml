# hcddl study scenarios/published/niid_bench.yml (MNIST in HCDDL_DATA)
# Rows of table 3 of Li, Diao, Chen, He: Federated Learning on Non-IID Data Silos (NIID-Bench, arXiv 2102.02079).
study: niid_bench
question: Which correction for client drift helps silos with non-IID data?

scenario: ../niid_bench/mnist.yml

axes:
  partition:
    different: dirichlet(0.5)
    alike: iid
  tiers.global.policy:
    FedAvg: fedavg
    SCAFFOLD: scaffold
    FedProx: fedprox(0.01)
    FedNova: {name: fednova, momentum: 0.9}

seeds: {data: 1, init: 1, interleaving: 1}
