# Changes that may leave a run as it was without a warning that names them.
# `key` matches the changed path. Each pattern in `when` must match a `KEY=VALUE` of the scenario before or after the change,
# `refusal=PATH: MESSAGE` or `failure=MESSAGE`. `*` stands for any text, and ` | ` separates alternatives.
#
# An entry applies only after longer runs with other seeds have shown no effect either. Its `example` is such a change, on five
# workers and the base of settings.yml. Its `control` removes the reason, and the same change must then have an effect.

# Limits that a run does not reach
- key: training.not_finite
  reason: It acts only when training diverges.
  example: ['training.not_finite=<stop|skip>']
  control: ['tiers.global.optimizer=sgd(1e30)']
- key: training.rounds
  when: ['training.max_time=5ms']
  reason: The time limit ends the run first.
  example: ['training.max_time=5ms', 'training.rounds=<50|70>']
  control: ['training.max_time=1h']
- key: peers.algorithm.* | network.lan.up
  when: ['training.max_time=5ms', 'network.lan.shared=* | network.lan.up=*']
  reason: The time limit ends the run before the first exchange.
  example: ['topology=ring(4)', 'peers.algorithm=d_psgd', 'training.max_time=5ms', 'network.lan.up=<1Mbps|2Mbps>']
  control: ['training.max_time=1h']
- key: evaluation.patience
  when: ['evaluation.every=1h']
  reason: The run ends before it has evaluated so often.
  example: ['dataset.validation=0.2', 'evaluation.every=1h', 'evaluation.patience=<1|3>']
  control: ['evaluation.every=1']
- key: tiers.*.policy
  when: ['*.policy=*fedavg*', '*.policy=*timeout: 1h* | *.policy=*deadline, after: 50ms*']
  reason: No client is late, so the round ends as that of FedAvg.
  example: ['tiers.global.policy=<fedavg|{name: fedavg, timeout: 1h}>']
  control: ['devices.workers=fixed(10min)']
- key: training.drop_last
  when: ['training.split=vertical']
  reason: A round is one batch, so the run ends before its first epoch does.
  example: ['topology=flat(3)', 'training.split=vertical', 'training.batch_size=2', 'training.drop_last=<true|false>']
  control: ['training.batch_size=70']
- key: network.*.bandwidth | network.*.up | network.*.down | network.access_links.* | network.*.shared | network.*.profile | network.contention | traces.max
  when: ['network.*.shared=* | network.links=*50kbps* | network.*.loss=0.3']
  reason: Another link on the path, or packet loss, limits the throughput.
  example: ['network.lan.shared=200kbps', 'network.lan.up=<1Mbps|2Mbps>']
  control: ['network.lan.shared=1Gbps']
- key: network.wan.bandwidth | network.wan.up | network.wan.down
  when: ['network.lan.*=1Mbps | network.lan.bandwidth=2Mbps']
  reason: The server's NIC is no faster than its access link.
  example: ['topology={name: tree, fanout: [2, 3]}', 'network.lan.up=1Mbps', 'network.wan.up=<1Mbps|2Mbps>']
  control: ['network.lan.up=1Gbps']
- key: network.lan.down
  when: ['network.lan.up=1Mbps | network.lan.bandwidth=1Mbps', 'network.contention=fifo | *.policy=*clients: 1*']
  reason: One transfer at a time goes no faster than its sender's uplink.
  example: ['network.lan.up=1Mbps', 'network.contention=fifo', 'network.lan.down=<1Mbps|2Mbps>']
  control: ['network.lan.up=1Gbps']
- key: network.resend_after
  when: ['network.reliable=true | faults.messages=*duplicate*']
  reason: It acts only when an acknowledgement is late.
  example: ['network.reliable=true', 'network.resend_after=<1s|2s>']
  control: ['faults.messages=[{loss: 0.2}]']
- key: faults.detection
  when: ['faults.messages=*loss*']
  reason: Random loss rarely silences a node for long enough.
  example: ['faults.messages=[{loss: 0.05}]', 'faults.detection=<100us|200us>']
  control: ['faults.events=[{at: 1ms, crash: worker1}]']
- key: tiers.local.policy.slack
  when: ['*.uplink.wait=true']
  reason: All clients have answered before the parent does, so none gets ahead.
  example: ['topology={name: tree, fanout: [2, 3]}', 'tiers.local.uplink.wait=true', 'network.wan.latency=20ms', 'tiers.local.policy={name: ssp, slack: <1|3>}']
  control: ['tiers.local.uplink.wait=false']
- key: tiers.*.uplink.window
  when: ['*.uplink.push=on_request']
  reason: The parent asks again only when it has answered, so one push is under way at most.
  example: ['topology={name: tree, fanout: [2, 3]}', 'tiers.local.policy=async', 'tiers.global.policy=async', 'tiers.local.uplink.push=on_request', 'tiers.local.uplink.window=<1|3>']
  control: ['tiers.local.uplink.push=every(1)']

# The same computation under two names
- key: evaluation.before_round
  when: ['evaluation.every=1']
  reason: Every version is evaluated, and so is the one before the last.
  example: ['evaluation.every=1', 'evaluation.before_round=<true|false>']
  control: ['evaluation.every=5']
- key: tiers.*.uplink.staleness
  when: ['tiers.local.policy=*k_sync* | tiers.local.policy=*k_batch_sync* | tiers.local.policy=*fedavg* | tiers.local.policy=*rennala*']
  reason: These policies take no late updates, so the oldest work in a push begins with the last download.
  example: ['topology={name: tree, fanout: [2, 3]}', 'tiers.global.policy=fedasync', 'tiers.local.policy=k_sync(2)', 'network.lan.latency=uniform(1ms, 9ms)', 'tiers.local.uplink.staleness=<last_download|oldest_work>']
  control: ['tiers.local.policy=fedasync']
- key: training.update | tiers.*.update | tiers.*.uplink.send
  when: ['*=delta', '*=model']
  reason: A model and its delta have the same size, and in a round the server derives one from the other.
  example: ['tiers.global.policy=fedavg', 'training.update=<delta|model>']
  control: ['tiers.global.policy=fedbuff(2)']
- key: tiers.global.policy
  when: ['topology={name: tree, fanout: [2, *', '*.policy=*k: 2} | *.policy=*wait_for: 2}']
  reason: Waiting for two local servers is waiting for all.
  example: ['topology={name: tree, fanout: [2, 3]}', 'tiers.global.policy=<sync|{name: sync, wait_for: 2}>']
  control: ['topology={name: tree, fanout: [3, 2]}']
- key: tiers.global.policy
  when: ['*.policy=*fedavg*', '*.policy=sync | *.policy={name: sync*', '*.update=gradient']
  reason: FedAvg on gradients is synchronous SGD.
  example: ['tiers.global.policy=<fedavg|sync>', 'training.update=gradient', 'training.local={steps: 1}']
  control: ['training.update=null']
- key: tiers.global.policy
  when: ['topology={name: tree*', 'tiers.global.policy=*fedavg*', 'tiers.global.policy=sync | tiers.global.policy={name: sync, backup: 0*']
  reason: Both wait for all local servers and average what they push.
  example: ['topology={name: tree, fanout: [2, 3]}', 'tiers.global.policy=<fedavg|sync>']
  control: ['topology=flat(5)']
- key: tiers.*.aggregator
  when: ['*.aggregator=weighted', '*.aggregator=nova', 'training.shard_limit=*']
  reason: With equal numbers of steps, FedNova is the weighted mean.
  example: ['tiers.global.policy=fedavg', 'training.shard_limit=9', 'tiers.global.aggregator=<weighted|nova>']
  control: ['training.shard_limit=99']
- key: tiers.*.aggregator
  when: ['*.aggregator=mean', '*.aggregator=by_work', 'training.drop_last=true']
  reason: Every gradient is of one full batch, so all weights are equal.
  example: ['training.drop_last=true', 'tiers.global.aggregator=<mean|by_work>']
  control: ['training.nodes.worker1.steps=3']
- key: peers.mixing
  when: ['topology=ring(4) | topology=complete(4)']
  reason: The mixing rules agree on these regular graphs.
  example: ['topology=ring(4)', 'peers.algorithm=d_psgd', 'peers.mixing=<metropolis|uniform>']
  control: ['topology=wheel(6)']
- key: tiers.*.aggregator
  when: ['*.policy=*async* | *.policy=*ssp* | *.policy=staleness_aware | *.policy=*ringmaster* | *.policy=*waves*', '*.aggregator=mean | *.aggregator=sum | *.aggregator=weighted']
  reason: The sum and every mean of a single update are that update.
  example: ['tiers.global.policy=async', 'tiers.global.aggregator=<mean|sum>']
  control: ['tiers.global.policy=sync']
- key: tiers.*.aggregator.lambda
  when: ['*.policy=*deadline* | *.policy=*k_sync* | *.policy=*k_batch_sync* | *.policy=*rennala* | *.policy=*ringmaster* | *.policy=*wait_for*']
  reason: These policies drop stale updates, so delay compensation has nothing to correct.
  example: ['tiers.global.policy=k_sync(4)', 'tiers.global.aggregator={name: delay_compensated, lambda: <0.5|2>}', 'network.lan.latency=uniform(1ms, 5ms)']
  control: ['tiers.global.policy=async']
- key: tiers.*.policy.k2 | tiers.*.policy.kappa2
  when: ['*.uplink.push=every(2)']
  reason: The default of 1 leaves the period to `uplink.push`. A contradiction is refused.
  example: ['topology={name: tree, fanout: [2, 3]}', 'tiers.local.uplink.push=every(2)', 'tiers.local.policy={name: hierfavg, kappa2: <1|2>}']
  control: ['tiers.local.uplink.push=null']
- key: training.nodes.worker1 | training.nodes.peer2 | tiers.*.policy.parts
  when: ['training.shard_limit=*']
  reason: An epoch of so small a shard has two steps.
  example: ['training.shard_limit=9', 'training.nodes.worker1=<{steps: 2}|{epochs: 1}>']
  control: ['training.shard_limit=99']
- key: training.local
  when: ['training.shard_limit=*', 'training.drop_last=true']
  reason: An epoch of so small a shard has one full batch.
  example: ['training.shard_limit=9', 'training.drop_last=true', 'training.local=<{steps: 1}|{epochs: 1}>']
  control: ['training.drop_last=false']
- key: attacks.scale
  when: ['*.aggregator=majority']
  reason: A majority vote uses only the signs.
  example: ['tiers.global.aggregator=majority', 'attacks=[{by: worker1, attack: {name: sign_flip, scale: <1|3>}}]']
  control: ['tiers.global.aggregator=mean']
- key: training.clip_norm | tiers.*.max_norm
  when: ['*.aggregator=majority']
  reason: Clipping keeps the signs, and a majority vote uses nothing else.
  example: ['tiers.global.aggregator=majority', 'training.clip_norm=<0.01|0.02>']
  control: ['tiers.global.aggregator=mean']
- key: attacks.z
  when: ['*.policy=*async* | *.policy=*asgd* | *.policy=*ssp* | *.policy=stale* | *.policy=*ringmaster* | *.policy=*waves* | *.policy=*k_sync* | *.policy=*k_batch_sync* | *.policy=*fraction: 0.3* | *.policy=*clients: 1* | *.policy=*wait_for* | *.policy=*fedbuff, k: 2* | *.policy=*decoupled* | *.policy=*after: 100us*']
  reason: ALIE scales the deviation of a commit's honest updates, which is 0 for fewer than two.
  example: ['tiers.global.policy=async', 'attacks=[{by: worker1, attack: {name: alie, z: <0.5|1>}}]']
  control: ['tiers.global.policy=sync']
- key: partition*
  when: ['attacks=*0.7*drawn*']
  reason: One honest node holds all the data.
  example: ['attacks=[{by: 0.7, attack: label_flip, samples: drawn}]', 'partition={name: dirichlet, alpha: <1|5>}']
  control: ['attacks=[]']

# Refusals that name the other of two conflicting settings
- key: tiers.*.policy* | tiers.*.update | tiers.*.uplink.send | training.update
  when: ['refusal=*.uplink.*']
  reason: The refusal names the setting of the uplink that no longer fits.
  example: ['topology={name: tree, fanout: [2, 3]}', 'tiers.local.uplink.send=gradient', 'tiers.local.policy=<sync|fedavg>']
  control: ['tiers.local.uplink.send=null']
- key: peers.algorithm.first | network.contention.congestion
  when: ['refusal=peers.algorithm.order* | refusal=network.contention.resolution*']
  reason: The refusal names the other option of the pair.
  example: ['network.contention={name: tcp, resolution: packets, congestion: <cubic|bbr>}']
- key: network.lan.profile
  when: ['refusal=network.*WiFi* | refusal=traces.*WiFi*']
  reason: The refusal names the cell or access link that no longer fits.
  example: ['network.cells={attic: [worker1]}', 'network.lan.profile=<wifi4|lte>']
  control: ['network.cells={}']

# Faults that end a run with a message
- key: faults.events*
  when: ['failure=*an all-reduce cannot continue without it*']
  reason: An all-reduce needs every peer.
  example: ['topology=ring(4)', 'peers.algorithm=ring_all_reduce', 'faults.events=<[]|[{at: 1ms, crash: peer2}]>']
  control: ['peers.algorithm=gossip']

# Effects outside the weights and the trace
- key: tiers.*.policy.lambda
  when: ['*.policy=*ditto*']
  reason: Ditto's lambda shapes the personal models, which only the metrics show.
  example: ['tiers.global.policy={name: ditto, lambda: <0.1|1>}', 'evaluation.metrics=[loss]']
  control: ['evaluation.metrics=[clients]']
- key: network.* | faults.* | injections* | traces*
  when: [peers.algorithm=local]
  reason: This baseline sends no messages, so that it can replace any algorithm in a comparison.
  example: ['topology=ring(4)', 'peers.algorithm=local', 'network.lan.latency=<1ms|2ms>']
  control: ['peers.algorithm=d_psgd']
- key: evaluation.keep_models | evaluation.own_models
  reason: They add files to the run directory.
  example: ['evaluation.keep_models=<true|false>']
- key: devices.*.ram | devices.*.measured_flops
  reason: They only decide warnings about the model's fit, which `tests/prediction/` checks.
  example: ['devices.workers={name: pi-4b, ram: <1GB|2GB>}']

# Options for something that these small runs do not do
- key: devices.*.noise_time
  reason: A device's profile serves runs with and without privacy noise.
  example: ['devices.workers={name: pi-4b, noise_time: <1us|2us>}']
  control: ['training.privacy={clip: 1, noise: 1}', 'partition=iid']
- key: devices.*.cores
  reason: A worker with a machine of its own has one job at a time.
  example: ['devices.default={name: pi-4b, cores: <1|2>}']
  control: ['hosts.hub.nodes=[worker1, worker2, worker3]']
- key: topology.attempts
  reason: It acts only when no connected graph is found.
  example: ['peers.algorithm=d_psgd', 'topology={name: random, peers: 5, probability: 0.9, attempts: <50|99>}']
- key: devices.*.memory
  when: ['*efficiency: *']
  reason: A step takes the longer of its compute time and its memory time.
  example: ['devices.workers={name: pi-4b, efficiency: 0.000002, memory: <100MB/s|200MB/s>}']
  control: ['devices.workers.efficiency=0.5']
- key: partition.min_size
  reason: It acts only when a drawn shard is too small.
  example: ['partition={name: quantity, beta: 50, min_size: <1|20>}']
  control: ['partition.beta=1']
- key: tiers.*.policy.cancel
  when: ['*timeout: 1h*']
  reason: No client is late.
  example: ['tiers.global.policy={name: fedavg, timeout: 1h, cancel: <true|false>}']
  control: ['tiers.global.policy.timeout=1us']
- key: tiers.*.compression.up.patience
  when: ['*rest: four_bits*']
  reason: It acts only when blocks are lost or late.
  example: ['tiers.global.compression.up={name: dgt, block: 40, rest: four_bits, patience: <1ms|9ms>}']
  control: ['network.lan.loss=0.2', 'tiers.global.compression.up.rest=datagrams']
- key: tiers.*.selector.explore
  when: ['*explore_least: *']
  reason: Below the minimum it holds for the first round alone, in which every client is untried.
  example: ['tiers.global.policy=fedavg(2)', 'tiers.global.selector={name: oort, explore_least: 0.85, explore: <0.2|0.7>}']
  control: ['tiers.global.selector.explore_least=0.1']
