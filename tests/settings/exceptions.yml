# Changes that may leave a run as it was without a warning that names them.
# `key` matches the changed path. Each pattern in `when` must match a `KEY=VALUE` of the scenario before or after the change,
# `refusal=PATH: MESSAGE` or `failure=MESSAGE`. `*` stands for any text, and ` | ` separates alternatives.

# Limits that a run does not reach
- key: training.not_finite
  reason: It acts only when training diverges.
- key: training.rounds
  when: ['training.max_time=5ms']
  reason: The time limit ends the run first.
- key: training.optimizer* | training.schedule* | training.shuffle | training.drop_last | dataset.* | partition* | seeds.data
  when: ['training.max_time=5ms', 'training.split=*']
  reason: The time limit ends the run before its first commit.
- key: partition*
  when: ['*.aggregator=zeno', '*.policy=*after: 100us*']
  reason: The trusted client misses every deadline, so no update is accepted.
- key: peers.algorithm.* | network.lan.up
  when: ['training.max_time=5ms', 'network.lan.shared=* | network.lan.up=*']
  reason: The time limit ends the run before the first exchange.
- key: evaluation.patience
  when: ['evaluation.every=1h']
  reason: The run ends before it has evaluated so often.
- key: injections*
  when: ['traces=*bandwidth*', '*.policy=*asgd* | *.policy=*async*']
  reason: The other workers make every commit before the first model has crossed the slow link.
- key: tiers.*.policy
  when: ['*.policy=*fedavg*', '*.policy=*timeout: 1h* | *.policy=*deadline, after: 50ms*']
  reason: No client is late, so the round ends as that of FedAvg.
- key: attacks.scale
  when: ['attacks=*from: 5*', 'training={rounds: 3,*']
  reason: The run ends before the attack begins.
- key: attacks.from
  when: ['*.policy=*clients: 1*']
  reason: The attacker is not sampled in the first rounds.
- key: attacks.*
  when: ['*.policy=*k_sync* | *.policy=*k_batch_sync*', 'training.nodes.worker1={epochs*']
  reason: The attacker has more work than the others, so each of its updates is late and dropped.
- key: training.drop_last
  when: ['training.split=vertical']
  reason: A round is one batch, so the run ends before its first epoch does.
- key: network.*.bandwidth | network.*.up | network.*.down | network.access_links.* | network.*.shared | network.*.profile | network.contention | traces.max
  when: ['network.*.shared=* | network.links=*50kbps* | network.*.loss=0.3']
  reason: Another link on the path, or packet loss, limits the throughput.
- key: network.wan.bandwidth | network.wan.up | network.wan.down
  when: ['network.lan.*=1Mbps | network.lan.bandwidth=2Mbps']
  reason: The server's NIC is no faster than its access link.
- key: network.lan.bandwidth
  when: ['network.lan.up=1Mbps', 'peers.algorithm=*gossip*']
  reason: A gossiping peer seldom receives from two at once, so the sender's uplink limits the throughput.
- key: network.lan.down
  when: ['network.lan.up=1Mbps | network.lan.bandwidth=1Mbps', 'network.contention=fifo | *.policy=*clients: 1*']
  reason: One transfer at a time goes no faster than its sender's uplink.
- key: network.resend_after
  when: ['network.reliable=true | faults.messages=*duplicate*']
  reason: It acts only when an acknowledgement is late.
- key: network.reliable
  when: ['faults.events=*crash*']
  reason: No message between living nodes is lost, so none has to be sent again.
- key: faults.detection
  when: ['faults.messages=*loss*']
  reason: Random loss rarely silences a node for long enough.
- key: devices.nodes.* | devices.slowdown.* | injections* | traces* | network.links.* | network.access_links.* | faults.events.factor
  when: ['faults.events=*crash* | network.links=*50kbps*']
  reason: The node crashes, or the run moves on, before its first model arrives.
- key: attacks.*
  when: ['faults.events=*at: 1ms, crash*']
  reason: The attacker crashes before its first update.
- key: network.* | faults.messages* | tiers.*.policy.staleness | tiers.*.policy.lambda | tiers.*.policy.decay | devices.default
  when: ['hosts.worker1={nodes: [worker1, global]*', '*.policy=*async* | *.policy=staleness_aware | *.policy=*asgd* | *.policy=*rennala*']
  reason: The worker on the server's own machine makes every commit before a message has crossed the network.
- key: tiers.local.policy.slack
  when: ['*.uplink.wait=true']
  reason: All clients have answered before the parent does, so none gets ahead.
- key: tiers.*.uplink.window
  when: ['*.uplink.push=on_request']
  reason: The parent asks again only when it has answered, so one push is under way at most.

# The same computation under two names
- key: evaluation.before_round
  when: ['evaluation.every=1']
  reason: Every version is evaluated, and so is the one before the last.
- key: tiers.*.uplink.staleness
  when: ['tiers.local.policy=*k_sync* | tiers.local.policy=*k_batch_sync* | tiers.local.policy=*fedavg* | tiers.local.policy=*rennala*']
  reason: These policies take no late updates, so the oldest work in a push begins with the last download.
- key: tiers.*.aggregator.num_selected
  when: ['*.policy=*timeout: 1us*']
  reason: Each round closes with its first update, so there is only one to select.
- key: training.update | tiers.*.update | tiers.*.uplink.send
  when: ['*=delta', '*=model']
  reason: A model and its delta have the same size, and in a round the server derives one from the other.
- key: tiers.global.policy
  when: ['topology={name: tree, fanout: [2, *', '*.policy=*k: 2} | *.policy=*wait_for: 2}']
  reason: Waiting for two local servers is waiting for all.
- key: tiers.global.policy
  when: ['*.policy=*fedavg*', '*.policy=sync | *.policy={name: sync*', '*.update=gradient']
  reason: FedAvg on gradients is synchronous SGD.
- key: tiers.global.policy
  when: ['topology={name: tree*', 'tiers.global.policy=*fedavg*', 'tiers.global.policy=sync | tiers.global.policy={name: sync, backup: 0*']
  reason: Both wait for all local servers and average what they push.
- key: tiers.*.aggregator
  when: ['*.aggregator=weighted', '*.aggregator=nova', 'training.shard_limit=*']
  reason: With equal numbers of steps, FedNova is the weighted mean.
- key: tiers.*.aggregator
  when: ['*.aggregator=mean', '*.aggregator=by_work', 'training.drop_last=true']
  reason: Every gradient is of one full batch, so all weights are equal.
- key: peers.mixing
  when: ['topology=ring(4) | topology=complete(4)']
  reason: The mixing rules agree on these regular graphs.
- key: tiers.*.aggregator
  when: ['*.policy=*async* | *.policy=*ssp* | *.policy=staleness_aware | *.policy=*ringmaster* | *.policy=*waves*', '*.aggregator=mean | *.aggregator=sum | *.aggregator=weighted']
  reason: The sum and every mean of a single update are that update.
- key: tiers.*.aggregator.lambda
  when: ['*.policy=*deadline* | *.policy=*k_sync* | *.policy=*k_batch_sync* | *.policy=*rennala* | *.policy=*ringmaster* | *.policy=*wait_for*']
  reason: These policies drop stale updates, so delay compensation has nothing to correct.
- key: tiers.*.policy.mu
  when: ['training.local={steps: 1}']
  reason: A proximal term is 0 in the first step.
- key: tiers.*.policy.k2 | tiers.*.policy.kappa2
  when: ['*.uplink.push=every(2)']
  reason: The default of 1 leaves the period to `uplink.push`. A contradiction is refused.
- key: training.nodes.worker1 | training.nodes.peer2 | tiers.*.policy.parts
  when: ['training.shard_limit=*']
  reason: An epoch of so small a shard has two steps.
- key: training.local
  when: ['training.shard_limit=*', 'training.drop_last=true']
  reason: An epoch of so small a shard has one full batch.
- key: attacks.scale
  when: ['*.aggregator=majority']
  reason: A majority vote uses only the signs.
- key: training.clip_norm | tiers.*.max_norm
  when: ['*.aggregator=majority']
  reason: Clipping keeps the signs, and a majority vote uses nothing else.
- key: tiers.*.policy.alpha
  when: ['*.policy=*fedasync*', '*.aggregator=*dp_f*']
  reason: A private aggregator clips the weighted update, so the weight of a long one cancels out.
- key: attacks.z
  when: ['*.policy=*async* | *.policy=*asgd* | *.policy=*ssp* | *.policy=stale* | *.policy=*ringmaster* | *.policy=*waves* | *.policy=*k_sync* | *.policy=*k_batch_sync* | *.policy=*fraction: 0.3* | *.policy=*clients: 1* | *.policy=*wait_for* | *.policy=*fedbuff, k: 2* | *.policy=*decoupled* | *.policy=*after: 100us*']
  reason: ALIE scales the deviation of a commit's honest updates, which is 0 for fewer than two.
- key: partition*
  when: ['attacks=*0.7*drawn*']
  reason: One honest node holds all the data.

# Refusals that name the other of two conflicting settings
- key: tiers.*.policy* | tiers.*.update | tiers.*.uplink.send | training.update
  when: ['refusal=*.uplink.*']
  reason: The refusal names the setting of the uplink that no longer fits.
- key: peers.algorithm.first | network.contention.congestion
  when: ['refusal=peers.algorithm.order* | refusal=network.contention.resolution*']
  reason: The refusal names the other option of the pair.
- key: network.lan.profile
  when: ['refusal=network.*WiFi* | refusal=traces.*WiFi*']
  reason: The refusal names the cell or access link that no longer fits.

# Faults that end a run with a message
- key: faults.events*
  when: ['failure=*an all-reduce cannot continue without it*']
  reason: An all-reduce needs every peer.

# Effects outside the weights and the trace
- key: tiers.*.policy.lambda
  when: ['*.policy=*ditto*']
  reason: Ditto's lambda shapes the personal models, which only the metrics show.
- key: network.* | faults.* | injections* | traces*
  when: [peers.algorithm=local]
  reason: This baseline sends no messages, so that it can replace any algorithm in a comparison.
- key: evaluation.keep_models | evaluation.own_models
  reason: They add files to the run directory.
- key: devices.*.ram | devices.*.measured_flops
  reason: They only decide warnings about the model's fit, which `tests/prediction/` checks.

# Options for something that these small runs do not do
- key: devices.*.noise_time
  reason: A device's profile serves runs with and without privacy noise.
- key: devices.*.cores
  reason: A worker with a machine of its own has one job at a time.
- key: topology.attempts
  reason: It acts only when no connected graph is found.
- key: devices.*.memory
  when: ['*efficiency: *']
  reason: A step takes the longer of its compute time and its memory time.
- key: partition.min_size
  reason: It acts only when a drawn shard is too small.
- key: tiers.*.policy.cancel
  when: ['*timeout: 1h*']
  reason: No client is late.
- key: tiers.*.compression.up.patience
  when: ['*rest: four_bits*']
  reason: It acts only when blocks are lost or late.
- key: tiers.*.selector.explore
  when: ['*explore_least: *']
  reason: Below the minimum it holds for the first round alone, in which every client is untried.
