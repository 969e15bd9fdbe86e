# hcddl study scenarios/scaffold/unequal_epochs.yml
study: unequal_epochs
question: Which algorithm needs the fewest rounds when clients hold two classes each and train for 1 to 20 local epochs?

scenario:
  topology: flat(10)
  dataset: digits
  partition: shards(2)
  model: softmax
  training:
    rounds: 100
    batch_size: 16
    local: {epochs: 1}                   # for workers that are not listed below
    nodes:
      {worker3: {epochs: 2}, worker4: {epochs: 2}, worker5: {epochs: 5}, worker6: {epochs: 5}, worker7: {epochs: 10}, worker8: {epochs: 10}, worker9: {epochs: 20}, worker10: {epochs: 20}}
    optimizer: {learning_rate: 0.03}
  devices: {default: pi-4b}
  evaluation: {every: 1}

axes:
  tiers.global.policy:
    fedavg: fedavg
    fednova: fednova
    scaffold: scaffold

seeds: {data: 5, init: 1, interleaving: 1}
target_accuracy: 0.9
