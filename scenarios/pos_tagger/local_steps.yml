# 12 Raspberry Pis train locally for one epoch between averages, which needs a ninth of the traffic.
name: pos_local_steps
description: the part-of-speech tagger on 12 replicas, averaged once an epoch
topology: ring(12)
dataset: ud_english_ewt
partition: iid
model: gru_tagger
training:
  rounds: 5                     # one epoch each
  batch_size: 128
  optimizer: {name: adam, learning_rate: 0.001, persistent: true}
peers:
  algorithm: {name: ring_all_reduce, every: 9}
network:
  lan: {profile: lan-gige}
devices: {default: pi-4b}
evaluation: {every: 1}
