# 12 Raspberry Pis, asynchronous parameter server: every gradient is applied by Adam as it arrives
name: pos_async
description: the part-of-speech tagger on 12 asynchronous workers
topology: flat(12)
dataset: ud_english_ewt
partition: iid
model: gru_tagger
training:
  rounds: 540                   # 5 epochs of 9 gradients from each worker
  batch_size: 128
tiers:
  global:
    policy: async
    optimizer: {name: adam, learning_rate: 0.001, eps: 1.0e-8}
network:
  lan: {profile: lan-gige}
devices: {default: pi-4b}
evaluation: {every: 108}
