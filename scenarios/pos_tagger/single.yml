# the POS tagger on one machine: 2-layer GRU on UD English EWT, 5 epochs of Adam, the best model by validation loss is tested
name: pos_single
description: the part-of-speech tagger on one machine
topology: flat(1)
dataset: ud_english_ewt         # CoNLL-U files in --data-dir or HCDDL_DATA; dev is the validation set
partition: iid
model: gru_tagger
training:
  rounds: 5                     # one epoch each
  batch_size: 128
  local: {epochs: 1}
  optimizer: {name: adam, learning_rate: 0.001, persistent: true}
  update: model
tiers:
  global: {policy: fedavg}      # of one worker: its model
network:
  lan: {profile: lan-gige}
devices: {default: pi-4b}
evaluation: {every: 1}
