# 12 Raspberry Pis, synchronous parameter server: gradients of the same weights are summed, one Adam step at the server
name: pos_sync
description: the part-of-speech tagger on 12 synchronous workers, gradients summed
topology: flat(12)
dataset: ud_english_ewt
partition: iid                  # 12 random equal parts: 9 batches of at most 128 sentences each
model: gru_tagger
training:
  rounds: 45                    # 5 epochs of 9 steps
  batch_size: 128
tiers:
  global:
    policy: sync
    aggregator: sum
    optimizer: {name: adam, learning_rate: 0.001, eps: 1.0e-8}
network:
  lan: {profile: lan-gige}
devices: {default: pi-4b}
evaluation: {every: 9}
