# 12 Raspberry Pis as with Horovod's op=Adasum: each makes a step of its own Adam, and the changes are combined by Adasum
name: pos_adasum
description: the part-of-speech tagger on 12 replicas, changes combined by Adasum
topology: complete(12)
dataset: ud_english_ewt
partition: iid
model: gru_tagger
training:
  rounds: 45                    # 5 epochs of 9 steps
  batch_size: 128
  optimizer: {name: adam, learning_rate: 0.001, persistent: true}
peers:
  algorithm: {name: adasum, every: 1}
network:
  lan: {profile: lan-gige}
devices: {default: pi-4b}
evaluation: {every: 9}
