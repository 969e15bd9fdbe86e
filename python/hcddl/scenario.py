"""Scenarios built in code. Generated from the schema by generate.py: `hcddl schema` is the same for YAML.

Every key may be left out but `topology`, and `model` or `learner`.
"""

from __future__ import annotations

from typing import Any, TypedDict, Union

Choice = Union[str, dict[str, Any]]
"""A name (`"sync"`), a name with its first options (`"ssp(3)"`) or a dictionary (`{"name": "ssp", "slack": 3}`)."""


class Seeds(TypedDict, total=False):
    """Seeds of independent sources of randomness."""
    data: Union[int, None]
    """Seed for the data partition and the sample order. Default: `seed`."""
    init: Union[int, None]
    """Seed for the initial weights. Default: `seed`."""
    interleaving: Union[int, None]
    """Seed for event timing: latency, jitter, loss and client sampling. Default: `seed`."""
    hardware: Union[int, None]
    """Seed for the cluster itself: device speeds, listed devices, sites of a matrix and random stragglers.
    Default: the interleaving seed."""


class Local(TypedDict, total=False):
    """Local training per update, as either steps or epochs. Default: one step if workers send gradients, else
    one epoch. Gradients that are sent are all computed at the received model, so more steps then act as a
    larger batch."""
    steps: Union[int, None]
    """Gradient steps (batches)."""
    epochs: Union[int, None]
    """Passes over the node's shard."""


class OwnWork(TypedDict, total=False):
    """Training overrides for one node. Unset values come from `training`."""
    steps: Union[int, None]
    """Gradient steps (batches) per update."""
    epochs: Union[int, None]
    """Epochs per update, instead of `steps`."""
    batch_size: Union[int, None]
    """Samples per batch. Alias: `batch`."""
    batch: Union[int, None]
    """Alias of `batch_size`."""
    optimizer: Union[Choice, None]
    """The node's optimiser (`hcddl list local-optimizers`). Simulated step time still follows
    `training.optimizer`."""


class Privacy(TypedDict, total=False):
    """Sample-level differential privacy (DP-SGD)."""
    max_grad_norm: float
    """Per-sample gradients are clipped to this L2 norm (C). Alias: `clip`."""
    clip: float
    """Alias of `max_grad_norm`."""
    noise_multiplier: float
    """Noise multiplier (sigma): the standard deviation of the noise on the gradient sum, divided by `clip`.
    With `epsilon` and a number of rounds, the default is the least that lets each node finish them. Alias:
    `noise`."""
    noise: float
    """Alias of `noise_multiplier`."""
    delta: float
    """The delta of differential privacy. Choose it well below 1/N for N samples."""
    epsilon: Union[float, None]
    """The privacy budget: the run ends before the metric `epsilon` of any node exceeds it. Default: no limit."""
    accountant: str
    """The privacy accountant: `rdp`, or `pld`, which is tighter but slower."""


class Target(TypedDict, total=False):
    """A bound on any metric."""
    metric: str
    """A column of metrics.csv, such as `auroc`, `mae` or `worst_site_accuracy`."""
    at_least: Union[float, None]
    """The metric must be at least this."""
    at_most: Union[float, None]
    """The metric must be at most this."""
    hold: int
    """The number of consecutive evaluations that must meet the bound. The time to target is that of the
    first."""
    stop: bool
    """Whether the run ends there. With `false`, only the time to target is recorded, as a study may want."""


class Training(TypedDict, total=False):
    """Stopping criteria and local training."""
    rounds: Union[int, None]
    """Stop after this many commits of the global server: rounds if it is synchronous, updates if it is
    asynchronous. For peers, the rounds of each peer. Default: 100, or no limit if `max_time` or
    `target_accuracy` is set. Alias: `num_rounds`."""
    num_rounds: Union[int, None]
    """Alias of `rounds`."""
    max_time: Union[Union[str, float], None]
    """Stop at this virtual time, such as `10min`. Default: no limit."""
    target_accuracy: Union[float, None]
    """Stop when an evaluation reaches this test accuracy, from 0 to 1. Default: no target."""
    batch_size: int
    """Samples per batch. In reinforcement learning, whole episodes are collected until there are this many
    samples, and the default is 1000. Alias: `batch`."""
    batch: int
    """Alias of `batch_size`."""
    local: Local
    """Local training per update. Default: one step if workers send gradients, one epoch if they send deltas
    or models."""
    nodes: dict[str, OwnWork]
    """Per-node overrides, such as `worker3: {epochs: 5, batch_size: 16}`."""
    optimizer: Choice
    """The workers' optimiser (`hcddl list local-optimizers`). A map without `name` configures `sgd`:
    `{learning_rate: 0.05}`. Has no effect if workers send plain gradients."""
    schedule: Choice
    """Learning-rate schedule over each node's local steps (`hcddl list schedules`). Has no effect if workers
    send plain gradients."""
    clip_norm: Union[float, None]
    """Clip gradients to this L2 norm. Applies to each batch's gradient, or to the gradient that a worker
    sends. Default: no clipping."""
    privacy: Union[Privacy, None]
    """Sample-level differential privacy with DP-SGD, such as `{max_grad_norm: 1.0, noise_multiplier: 1.1}`.
    Each batch is sampled independently, per-sample gradients are clipped, and noise is added to their sum.
    Default: off."""
    not_finite: str
    """What to do when the loss or the weights become NaN or infinite: `stop` ends the run; `skip` drops the
    update and continues."""
    shuffle: bool
    """Whether each node reshuffles its shard every epoch."""
    drop_last: bool
    """Whether the last, smaller batch of an epoch is dropped."""
    shard_limit: Union[int, None]
    """Keep only the first N samples of each shard. Default: all."""
    proximal_mu: float
    """The coefficient mu of FedProx's proximal term mu/2 |x - x0|^2 in the local loss; 0 disables it. Alias:
    `proximal`."""
    proximal: float
    """Alias of `proximal_mu`."""
    split: Union[Choice, None]
    """Split learning or vertical federated learning (`hcddl list splits`). A number N puts the first N layers
    on the workers, which take turns of `local` steps. The server's policy then has no effect. Default: each
    worker holds the whole model."""
    overlap: bool
    """Overlap computation and communication layer by layer (P3). Finished gradients are sent during the
    backward pass, and the next step starts when the first layers arrive. All-reduce peers overlap their
    gradient exchange with the backward pass. With a server, the weights do not change; under all-reduce they
    do."""
    init_from: Union[str, None]
    """A safetensors file to start from, relative to this file, in F32, F16 or BF16. Tensors that it lacks, or
    has in another shape, start at random with a warning. Default: a random initialisation."""
    freeze: list[str]
    """Tensors or layers that keep their initial values, such as `[conv*, linear1.weight]`; `*` matches any
    text. They are never sent or checkpointed. Saved models include them."""
    update: Union[str, None]
    """What workers send: `gradient`, `delta` or `model`. A tier may override it. Default: set by the policy."""
    target: Union[Target, None]
    """Ends the run when any metric reaches a bound, as in `{metric: mae, at_most: 3}`. It replaces
    `target_accuracy`."""
    init_data: Union[str, None]
    """Under differential privacy, what the model of `init_from` was trained on. `--from` resets it."""


class Goal(TypedDict, total=False):
    """Keys of a scenario."""
    minimize: str
    """A metric of which less is better."""


class Evaluation(TypedDict, total=False):
    """Metrics and evaluation frequency."""
    every: Union[Union[int, str], None]
    """The distance between evaluations: commits of the global server (or peer rounds), a duration such as
    `30s`, or a growth of the elapsed time (for peers, of the rounds) such as `3%`. 0 disables periodic
    evaluation. Studies, and runs with a target, default to a growth."""
    at_start: bool
    """Whether the untrained model is evaluated too."""
    metrics: list[str]
    """The metrics to record (`hcddl list metrics`). Default in reinforcement learning: reward and loss. With
    sites or the dataset `table`, the default adds AUROC, F1, balanced accuracy and the confusion matrix, or
    MAE and R squared."""
    per_node: bool
    """Also evaluate each peer's model, and report the minimum, mean and maximum."""
    before_round: bool
    """Evaluate the models at the start of a round, as DiNNO does. Round k (from 0) starts with version k, so
    this adds an evaluation one version before the last."""
    keep_models: bool
    """Save every evaluated model as `models/VERSION.safetensors`, with one tensor per node. Simulation only."""
    fine_tune: int
    """Personalisation: local fine-tuning steps that each client applies to a copy of the global model before
    the `clients` metric evaluates it. Does not affect training."""
    baselines: bool
    """After the run, train a model at each site alone and compare it with the federated one. A simulation
    also trains one on the pooled samples."""
    best: Union[Union[str, Goal], None]
    """The metric on the validation set that chooses the best model and drives `patience`, such as `val_auroc`
    or `{minimize: val_NAME}`."""
    objective: Union[Union[str, Goal], None]
    """The metric by which the run is judged, in its first sentence, in studies and in reports. A metric of
    your own needs its direction, as in `{minimize: NAME}` or `{maximize: NAME}`. Default: the metric of the
    target, or else the one that suits the task."""
    noise_multiplier: Union[float, None]
    """Under differential privacy, the noise that sites add to their evaluation sums, divided by one record's
    largest effect. 0 sends exact sums, which the epsilon does not cover. Default with DP-SGD: 10, times the
    square root of the number of evaluations, divided by `training.privacy.epsilon` if that is set."""
    keep: Union[str, None]
    """Which version is saved as `model.safetensors` and gives the run's scores."""
    patience: Union[int, None]
    """Early stopping: ends the run after so many evaluations without a new best on the validation set."""
    min_site_share: Union[float, None]
    """The share of the sites that must answer an evaluation, such as 0.8 where some device is always off.
    With fewer, the score is partial and decides nothing. Default: 1."""
    threshold: Union[str, None]
    """Chooses the decision threshold between two classes for this metric on the validation set. Default: a
    probability of 0.5."""
    own_models: Union[bool, None]
    """Whether each peer's model, or each client's personal one, is saved in `own_models/`."""


class Secure(TypedDict, total=False):
    """Secure aggregation: the server learns the mean of its clients' updates, but no individual update."""
    threshold: float
    """Fraction of the clients that must respond to unmask the sum, in (0.5, 1]. Lower values tolerate more
    dropouts; higher values tolerate more collusion with the server."""
    range: float
    """Update values are clipped to this magnitude before quantisation. A smaller range gives finer precision."""
    scheme: str
    """The masking scheme: `pairwise` or `coded`."""


class Uplink(TypedDict, total=False):
    """What a local server pushes to its parent."""
    push: Union[Choice, None]
    """When to push. `every(k)`: after every k-th commit. `on_request`: once the parent has sent a model and a
    new update has arrived. Default: `on_request` for an asynchronous local server that receives gradients
    under a synchronous parent, else `every(1)`."""
    send: Union[str, None]
    """What to push: `gradient` (aggregated since the last push), `delta` (this server's model minus the
    parent's) or `model`. Default: `gradient` if its clients send gradients, unless it has an `optimizer` or
    the parent's policy optimises deltas (`fedadam`); `model` if the parent's policy mixes models
    (`fedasync`); else `delta`."""
    wait: Union[bool, None]
    """Whether clients wait until the parent has answered a push. Default: true for round-based policies, and
    where the privacy noise follows from a budget."""
    window: Union[int, None]
    """Maximum number of pushes that the parent has not yet answered, at least 1. At the limit, the server
    continues and merges its commits into the next push. Default: 1."""
    adopt: Union[float, None]
    """Mixing weight of the parent's model: 1 adopts it and adds the changes since the last push, and 0
    ignores it. Default: 1."""
    staleness: Union[str, None]
    """From which of the parent's models a push's staleness counts: `last_download`, or `oldest_work` for the
    model that this server had when it handed out the oldest job in the push. Default: `last_download`."""


class Compression(TypedDict, total=False):
    """Compression of updates and models."""
    up: Union[Choice, None]
    """Codec for updates from clients (`hcddl list codecs`). Default: uncompressed float32."""
    down: Union[Choice, None]
    """Codec for models sent to clients (`hcddl list codecs`). Default: uncompressed float32."""


class Tier(TypedDict, total=False):
    """Settings of a server."""
    policy: Union[Choice, None]
    """The training algorithm, which decides when the server commits a new model (`hcddl list policies`).
    Default: `sync`. Alias: `strategy`."""
    strategy: Union[Choice, None]
    """Alias of `policy`."""
    selector: Union[Choice, None]
    """Client selection, for policies that set `clients` or `fraction` (`hcddl list selectors`). Default:
    `uniform`. Alias: `select`."""
    select: Union[Choice, None]
    """Alias of `selector`."""
    aggregator: Union[Choice, None]
    """How updates are aggregated (`hcddl list aggregators`). Default: set by the policy. Alias: `fold`."""
    fold: Union[Choice, None]
    """Alias of `aggregator`."""
    optimizer: Union[Choice, None]
    """The server optimiser, which applies the aggregated update (`hcddl list optimizers`). Default: set by
    the policy. A local server that forwards gradients has none."""
    schedule: Union[Choice, None]
    """Learning-rate schedule of the server optimiser (`hcddl list schedules`). Each commit counts as one step
    and one epoch. Default: `constant`."""
    update: Union[str, None]
    """What clients send: `gradient`, `delta` or `model`. Default: set by the policy."""
    max_norm: Union[float, None]
    """Clip each client's update (for a model, its change) to this L2 norm, to limit the influence of faulty
    or Byzantine clients. Non-finite updates are always rejected. Default: no clipping."""
    whole_below: Union[int, None]
    """Sharding threshold for several parameter servers (`servers` of `flat`, `global_servers` of `tree`). A
    tensor with fewer values is stored on one server; a larger one is split across all. Corresponds to
    `MXNET_KVSTORE_BIGARRAY_BOUND` (1000000 in MXNet). Default: 1000."""
    secure: Union[Secure, None]
    """Secure aggregation (Bonawitz et al. 2017), such as `{threshold: 0.67}`. The server learns only the mean
    of its workers' updates. Default: off."""
    traffic: Union[str, None]
    """How clients receive a new model: `broadcast` (the server sends it), `pull` (the server announces it and
    clients request it), `relay` (clients forward it to each other) or `overlay` (as `relay`, and clients also
    sum updates on the way to the server). Default: `broadcast`."""
    uplink: Uplink
    """What a local server pushes to its parent."""
    compression: Compression
    """Compression of updates and models: quantisation, sparsification or low-rank approximation."""


class Peers(TypedDict, total=False):
    """Settings of decentralised training."""
    algorithm: Choice
    """The decentralised algorithm (`hcddl list peers`)."""
    mixing: Union[str, list[list[float]]]
    """The mixing matrix. `metropolis`, `uniform`, `max_degree` and `best` derive it from the graph. A CSV
    file or a list of rows gives it explicitly, with one row and column per peer."""
    compression: Union[Choice, None]
    """Codec for messages between peers (`hcddl list codecs`). Whole models allow `fp16` or `bf16`; `choco`
    allows any codec. Default: uncompressed float32."""


class Link(TypedDict, total=False):
    """A kind of link. Where a profile is given, the other settings override it."""
    profile: Union[Choice, None]
    """A preset that supplies unset values (`hcddl list links`). Default: that of the machine's NIC."""
    latency: Union[Choice, None]
    """One-way latency: a duration such as `20ms`, or a distribution (`hcddl list latencies`)."""
    bandwidth: Union[Union[str, float], None]
    """Bandwidth in each direction, such as `50Mbps`. Alias: `rate`."""
    rate: Union[Union[str, float], None]
    """Alias of `bandwidth`."""
    up: Union[Union[str, float], None]
    """Upload bandwidth. Overrides `bandwidth`."""
    down: Union[Union[str, float], None]
    """Download bandwidth. Overrides `bandwidth`."""
    loss: Union[float, None]
    """Packet loss probability, at least 0 and below 1. On a reliable channel, loss delays messages but does
    not drop them."""
    shared: Union[Union[str, float], None]
    """Bandwidth of a bottleneck that all these links share, such as `1Gbps`. Default: none; `wan` inherits it
    from `lan` unless it sets a bandwidth or a profile."""


class Line(TypedDict, total=False):
    """The access link of one machine, shared by all its transfers. Unset values are inherited."""
    bandwidth: Union[Union[str, float], None]
    """Bandwidth in each direction, such as `1Gbps`. Alias: `rate`."""
    rate: Union[Union[str, float], None]
    """Alias of `bandwidth`."""
    up: Union[Union[str, float], None]
    """Upload bandwidth. Overrides `bandwidth`."""
    down: Union[Union[str, float], None]
    """Download bandwidth. Overrides `bandwidth`."""


class Matrix(TypedDict, total=False):
    """A matrix of values between sites, and the site of each node."""
    csv: Union[str, None]
    """The matrix file, relative to the scenario. It has either n rows of n values, with optional row and
    column names, or one row per pair (King: `a b rtt_us`; WonderNetwork: `source,destination,..,avg` in
    round-trip milliseconds). The top-left cell or the column name may give quantity and unit: `rtt_ms`,
    `latency_us`, `rate_mbit`."""
    unit: Union[str, None]
    """The unit of plain numbers if the file gives none, such as `ms` or `Mbps`."""
    round_trip: Union[bool, None]
    """Whether latencies are round-trip times, which are halved. Required unless the header says `rtt` or
    `latency`."""
    by: Union[str, None]
    """How nodes that are not in `assign` are mapped to sites. Default: workers stay on the LAN of a server
    that is assigned, and other nodes take the sites in `order`."""
    assign: dict[str, Any]
    """Sites of individual nodes, by name or by index from 0."""
    names: list[str]
    """Site names of an inline matrix. Default: indices from 0."""
    rows: list[list[Any]]
    """An inline matrix with one row per source site. Values have a unit; `null` means unknown."""


class Platform(TypedDict, total=False):
    """A SimGrid platform (version 4: zones with `Full` routing, `host`, `link`, `route`, `cluster`). It
    replaces `hosts` and the other link settings. `devices` supplies the remaining properties of each machine."""
    file: Union[str, None]
    """The platform file, relative to the scenario."""
    xml: Union[str, None]
    """The platform as inline XML."""
    by: Union[str, None]
    """How nodes that are not in `assign` are mapped to hosts. Default: `order`, if there are enough hosts."""
    assign: dict[str, Any]
    """Hosts of individual nodes, by name or by index from 0."""


class LinkOverride(TypedDict, total=False):
    """Overrides for one link."""
    between: list[str]
    """The two nodes: a server and its child, or two neighbouring peers."""
    latency: Union[Choice, None]
    """One-way latency: a duration such as `20ms`, or a distribution (`hcddl list latencies`)."""
    bandwidth: Union[Union[str, float], None]
    """Bandwidth limit of each transfer on this link, such as `50Mbps`. Alias: `rate`."""
    rate: Union[Union[str, float], None]
    """Alias of `bandwidth`."""
    loss: Union[float, None]
    """Packet loss probability, at least 0 and below 1."""


class Network(TypedDict, total=False):
    """Bandwidth, latency, packet loss and contention."""
    contention: Choice
    """How concurrent transfers share bandwidth: `tcp` (queues and congestion windows of persistent
    connections), `fair_share` (equal shares; `fair_share(0.35)` gives transfers log-normal weights with that
    sigma), `fifo` (one at a time) or `none` (no contention)."""
    lan: Link
    """Links to workers and peers, and each machine's NIC."""
    wan: Link
    """Links between servers. Unset values come from `lan`. Setting `bandwidth`, `up`, `down` or `profile`
    gives each local server a separate access link to its parent."""
    access_links: dict[str, Line]
    """Per-machine bandwidth that overrides `lan`, keyed by a node on the machine: `{global: {bandwidth:
    1Gbps}}`. Alias: `lines`."""
    lines: dict[str, Line]
    """Alias of `access_links`."""
    cells: dict[str, list[str]]
    """WiFi cells and their nodes: `{attic: [worker1, worker2]}`. The stations of a cell share one medium for
    sending and receiving, and traffic between two stations crosses it twice. Default: one cell for each type
    of WiFi NIC."""
    latencies: Union[Matrix, None]
    """A matrix of one-way latencies between sites. Overrides `lan` and `wan`."""
    bandwidths: Union[Matrix, None]
    """A matrix of per-transfer bandwidth limits between sites. Alias: `rates`."""
    rates: Union[Matrix, None]
    """Alias of `bandwidths`."""
    platform: Union[Platform, None]
    """Machines and links from a SimGrid platform file."""
    links: list[LinkOverride]
    """Overrides for individual links."""
    reliable: Union[bool, None]
    """Retransmit each message until it is acknowledged. Default: true if `faults.messages` can drop or
    duplicate messages."""
    resend_after: Union[str, float]
    """Initial retransmission timeout. It doubles with each attempt."""


class ListedDevice(TypedDict, total=False):
    """A listed device. Unset values come from `devices`."""
    id: Union[str, None]
    """A label for the device."""
    compute_ms: Union[float, None]
    """Milliseconds that the forward pass of one sample takes. A gradient step takes three times that for each
    sample of a batch, as in FedScale (Lai et al., ICML 2022)."""
    gflops: Union[float, None]
    """Sustained Gflop/s of training."""
    bandwidth: Union[Union[str, float], None]
    """Bandwidth in each direction, such as `5Mbps`. Alias: `rate`."""
    rate: Union[Union[str, float], None]
    """Alias of `bandwidth`."""
    up: Union[Union[str, float], None]
    """Upload bandwidth. Overrides `bandwidth`."""
    down: Union[Union[str, float], None]
    """Download bandwidth. Overrides `bandwidth`."""


class DeviceList(TypedDict, total=False):
    """A FedScale-style device list, with one device per worker or peer."""
    file: Union[str, None]
    """A CSV file with a header, a JSON list or map of records, or FedScale's pickle, relative to the
    scenario. Fields: `device_id`; `compute_ms` (per sample, FedScale's `computation`) or `gflops`;
    `bandwidth_kbps` (FedScale's `communication`), `rate_mbit`, `up_mbit` or `down_mbit`."""
    devices: list[ListedDevice]
    """An inline list of devices."""
    by: Union[str, None]
    """How devices are assigned: in `order` (the default), or at `random` with the hardware seed, without
    replacement until all are used."""


class Devices(TypedDict, total=False):
    """Which devices the nodes run on."""
    default: Choice
    """The default device of every node (`hcddl list devices`)."""
    workers: Union[Choice, None]
    """The workers' and peers' device. Default: `default`."""
    servers: Union[Choice, None]
    """The servers' device. Default: `default`."""
    nodes: dict[str, Choice]
    """Devices of individual nodes, by node name."""
    list: Union[DeviceList, None]
    """A list of devices from a file, one for each worker or peer."""
    heterogeneity: Choice
    """A fixed random factor on the compute time of each worker or peer: `none`, `uniform(1, 3)`,
    `lognormal(0.5)` (median 1), or `some(0.1, 5)` (a tenth are stragglers, five times slower)."""
    slowdown: dict[str, float]
    """Compute-time factors of individual nodes, by node name. Overrides `heterogeneity`."""


class Host(TypedDict, total=False):
    """A machine whose nodes share its cores, NIC and power."""
    nodes: list[str]
    """The nodes on this machine."""
    device: Union[Choice, None]
    """The machine's device (`hcddl list devices`). Default: the device of its first node."""


class SlowDown(TypedDict, total=False):
    """A node and how much slower it computes."""
    node: str
    """The node's name."""
    factor: float
    """Its compute times are multiplied by this."""


class FaultEvent(TypedDict, total=False):
    """One fault: `at` and exactly one other key."""
    at: Union[str, float]
    """Virtual time since the start, such as `10s`."""
    crash: Union[str, None]
    """This node stops and loses its state."""
    restart: Union[str, None]
    """This crashed node restarts without its state."""
    leave: Union[str, None]
    """This node leaves gracefully."""
    join: Union[str, None]
    """This node joins or rejoins. If it has not left before, it is absent until this time."""
    slow_down: Union[SlowDown, None]
    """Slow a node down. A factor of 1 restores its speed."""
    link_down: Union[Any, None]
    """Messages between these two nodes wait until the link is up again."""
    link_up: Union[Any, None]
    """The link between these two nodes is up again."""
    partition: Union[Any, None]
    """A network partition: groups of nodes that cannot reach each other. Unlisted nodes reach all groups."""
    heal: Union[bool, None]
    """`true` ends a partition."""


_MessageRule = TypedDict("_MessageRule", {"from": "Union[str, float]"}, total=False)


class MessageRule(_MessageRule, total=False):
    """A rule about messages."""
    until: Union[Union[str, float], None]
    """Active until this virtual time. Default: the end."""
    sender: Union[str, None]
    """Apply only to messages from this node. Default: any sender."""
    receiver: Union[str, None]
    """Apply only to messages to this node. Default: any receiver."""
    loss: Choice
    """Message loss: a probability from 0 to 1, or a loss model (`hcddl list losses`)."""
    duplicate: float
    """Probability that a message arrives twice, from 0 to 1."""
    delay: Union[str, float]
    """Additional latency."""


class Faults(TypedDict, total=False):
    """Fault injection: crashes, churn, network partitions and message loss."""
    detection: Union[str, float]
    """Time until other nodes detect that a node has failed or recovered."""
    events: list[FaultEvent]
    """Node and link faults at given times, in any order."""
    messages: list[MessageRule]
    """Message loss, duplication and delay during given intervals."""
    dropout: Union[Union[float, dict[str, float]], None]
    """The probability that a worker's job fails, also in a deployment. The job takes its time, and the server
    then learns that no update is coming. A map sets it for some workers, as in `{worker1: 0.5}`. Its keys are
    workers, servers for the workers below them, or `random(n)`. Default: 0."""


class Bursts(TypedDict, total=False):
    """When a burst is on and off."""
    on: Union[str, float]
    """Duration of a burst."""
    off: Union[str, float]
    """Time between bursts."""
    random: bool
    """If true, both durations are means of exponential distributions, and a pause comes first. Otherwise they
    are fixed, and a burst comes first."""


class Amount(TypedDict, total=False):
    """Keys of a scenario."""
    csv: Union[str, None]
    """A CSV file with the columns time_s and latency_ms, relative to the scenario file."""
    records: list[list[Any]]
    """Inline records instead of a file: pairs of a time and a latency."""
    repeat: bool
    """Whether the trace restarts after its last record."""
    name: str


_Injection = TypedDict("_Injection", {"from": "Union[str, float]"}, total=False)


class Injection(_Injection, total=False):
    """Injected latency or slowdown. Set exactly one of `add`, `scale`, `replace` and `slow_down`. Injections
    that match the same message apply in order."""
    where: Union[str, list[str]]
    """The target: `all`, `lan` (links to workers and peers), `wan` (links between servers), a node (its
    links, or the node itself for `slow_down`), `random(n)` (n workers or peers, sampled once with the
    hardware seed), or a link as `[a, b]`."""
    direction: Union[str, None]
    """Apply only to messages going `up` (towards the root, or from the first peer of a link to the second) or
    `down`. Default: both."""
    until: Union[Union[str, float], None]
    """Active until this virtual time. Default: the end."""
    bursts: Union[Bursts, None]
    """Apply only in bursts. Default: continuously."""
    add: Union[Union[Choice, Amount], None]
    """Latency to add: a duration, a distribution (`hcddl list latencies`), or a recording `{name: trace, csv:
    FILE, repeat: false}`. A recording has the columns `time_s` and `latency_ms` and starts at `from`."""
    scale: Union[float, None]
    """The latency is multiplied by this."""
    replace: Union[Union[Choice, Amount], None]
    """Latency to use instead of the link's own. Takes the same values as `add`."""
    correlation: float
    """Correlation of successive latencies on a link, as a Gaussian copula: at least 0 and below 1. Their
    distribution does not change."""
    slow_down: Union[float, None]
    """Compute times are multiplied by this."""


_Attack = TypedDict("_Attack", {"from": "int"}, total=False)


class Attack(_Attack, total=False):
    """Byzantine clients that poison their updates or their training data."""
    attack: Choice
    """The attack (`hcddl list attacks`)."""
    by: Union[float, str, list[str]]
    """The attackers: a worker or peer, a list of them, or a fraction from 0 to 1. A fraction is sampled with
    the data seed from the nodes that no preceding attack uses."""
    samples: str
    """The attackers' training data: their own shards (`dealt`), or random samples of the whole dataset
    (`drawn`)."""
    until: Union[int, None]
    """The version or round at which the attack ends. Default: the end of the run."""


class TraceRecord(TypedDict, total=False):
    """Values that apply from a given time. All records of a trace have the same keys."""
    at: Union[str, float]
    """Time since the start of the trace. Unix timestamps count from the first record of all traces."""
    bandwidth: Union[Union[str, float], None]
    """Bandwidth in each direction, such as `10Mbps`; 0 blocks the link. Simulation only. Alias: `rate`."""
    rate: Union[Union[str, float], None]
    """Alias of `bandwidth`."""
    up: Union[Union[str, float], None]
    """Upload bandwidth. Simulation only."""
    down: Union[Union[str, float], None]
    """Download bandwidth. Simulation only."""
    latency: Union[Union[str, float], None]
    """One-way latency of all links of the nodes, also injected in deployments."""
    available: Union[bool, None]
    """Whether the nodes are available. Simulation only."""


_Trace = TypedDict("_Trace", {"from": "Union[str, float]"}, total=False)


class Trace(_Trace, total=False):
    """Time-varying bandwidth, latency or availability. A trace is recorded (`csv` or `records`) or generated
    (`bandwidth`, `up`, `down`, `available`)."""
    where: Union[str, list[str]]
    """The target: a node, a list of nodes, `all`, `workers` (includes peers) or `servers`. A bandwidth trace
    may also target the `shared` bottleneck of `lan` or `wan`, or a cell of `network.cells`."""
    link: str
    """The link whose bandwidth changes: the machine's `nic` (also written `card`) or a local server's
    `access` link. Alias: `line`."""
    line: str
    """Alias of `link`."""
    csv: Union[str, None]
    """A CSV file, relative to the scenario. It needs an increasing `time_s` column and at least one of
    `rate_mbit`, `up_mbit`, `down_mbit`, `latency_ms`, `rtt_ms` and `available` (or `state`: 0, 1, up, down).
    A column `client` gives each node its own records. The output of `ping`, a Mahimahi trace and FedScale's
    availability pickle are read too."""
    records: list[TraceRecord]
    """Inline records. Each applies until the next, and the trace has no effect before the first."""
    repeat: bool
    """Restart the trace at the time of its last record. Files of Mahimahi and FedScale repeat unless this is
    `false`."""
    random_start: bool
    """Start each node at a random offset in a repeating trace, sampled with the interleaving seed."""
    bandwidth: Union[Choice, None]
    """Bandwidth generator for both directions (`hcddl list bandwidths`). Simulation only. Alias: `rate`."""
    rate: Union[Choice, None]
    """Alias of `bandwidth`."""
    up: Union[Choice, None]
    """Upload bandwidth generator (`hcddl list bandwidths`). Simulation only."""
    down: Union[Choice, None]
    """Download bandwidth generator (`hcddl list bandwidths`). Simulation only."""
    available: Union[Choice, None]
    """Availability model (`hcddl list availabilities`). An unavailable node leaves as with
    `faults.events.N.leave` and rejoins later. Simulation only."""


class Deploy(TypedDict, total=False):
    """Settings for deployment on real devices. A simulation obeys only `min_workers`, `max_pause` and the
    cost of `noise`."""
    placement: dict[str, str]
    """The inventory host of each node: `{global: pi1, worker1: pi2}`. Nodes may share a host. Unlisted nodes
    take the remaining hosts in inventory order."""
    port: int
    """First TCP port. Nodes on one host use consecutive ports."""
    data: str
    """`push` sends each device the samples that it needs, cached by hash. With `local`, each worker or peer
    reads its own data from the folder that the inventory variable `hcddl_data` names, and no sample leaves
    its host. An absolute path names a directory with the same dataset on every host."""
    detection: Union[str, float]
    """Failure detection timeout: a neighbour that is silent for this long is considered lost."""
    heartbeat: Union[str, float]
    """Interval between heartbeats."""
    start_timeout: Union[str, float]
    """A node that has not connected within this time is considered lost."""
    lease: Union[str, float]
    """A run stops if its controller is silent for this long, unless the run is detached."""
    tls: bool
    """Use mutual TLS between nodes. `false` is meant for benchmarks and causes a warning."""
    checkpoint_every: int
    """Commits of the global server between checkpoints; 0 disables them."""
    checkpoint_interval: Union[Union[str, float], None]
    """The shortest time between two checkpoints. If neither this nor `checkpoint_every` is set, it is between
    5s and 30min, chosen so that the run writes 0.8 GB a day."""
    restarts: int
    """How often in a row a crashed node or a rebooted host is restarted; 0 disables restarts."""
    min_workers: Union[int, None]
    """The fewest reachable workers or peers with which a run starts or resumes. With fewer workers, servers
    pause, also in a simulation. A run that kept them succeeds. If unset, one is enough, but local data needs
    all sites at the start, and a run that ends without some exits with 1."""
    autostart: Union[str, None]
    """Install a `systemd` user service or a `cron` entry that rejoins the run after a reboot. The run then
    continues without a controller."""
    threads: int
    """Compute threads of each node; 0 for all cores of its device."""
    paced: bool
    """Delay each job's result until its modelled duration has passed, so that nodes on a shared machine
    behave like the modelled devices."""
    metrics_port: int
    """First TCP port on which servers and peers serve Prometheus metrics at `/metrics`. Nodes on one host use
    consecutive ports. 0 disables metrics."""
    noise: str
    """The source of differential-privacy noise and sampling. `secret` protects the data. `seeded` makes the
    run replayable, and its epsilon is then no guarantee."""
    max_pause: Union[Union[str, float], None]
    """How long a server waits for enough workers, also in a simulation, and a controller for the root or any
    peer. A deployment then ends, and can be resumed."""
    emulate_network: Union[bool, None]
    """Whether deployed nodes hold each message back by the latency and bandwidth of `network`, on top of the
    real network's."""
    members: Union[Any, None]
    """The names of the devices or inventory hosts that train, such as `[east, west]`. They become the workers
    or peers in alphabetical order. `topology: flat` without a number has one worker for each."""
    log: Union[str, None]
    """What each node traces in its log, up to 32 MiB: `info` for commits, or `debug` for messages, jobs and
    policy calls too."""
    log_format: Union[str, None]
    """Whether those logs are `text` or `json` lines. Default: `text`."""


class Expect(TypedDict, total=False):
    """What must hold at the end of a run for `hcddl test` to pass."""
    accuracy_min: Union[float, None]
    """Final test accuracy is at least this (0 to 1)."""
    reward_min: Union[float, None]
    """In an environment: the final mean reward of an episode is at least this."""
    loss_max: Union[float, None]
    """Final test loss is at most this."""
    time_to_target_s_max: Union[float, None]
    """The target accuracy is reached within this virtual time, in seconds."""
    virtual_time_s_max: Union[float, None]
    """The run ends within this virtual time, in seconds."""
    commits_min: Union[int, None]
    """The run makes at least this many commits."""
    staleness_mean_max: Union[float, None]
    """The mean staleness of every tier is at most this."""
    no_lost_update: bool
    """Every update that was sent is in exactly one commit, dropped by the policy, or in flight at the end."""
    weight_digest: Union[str, None]
    """The weight digest is this (32 hexadecimal digits)."""
    trace_digest: Union[str, None]
    """The trace digest is this (32 hexadecimal digits)."""


class Flower(TypedDict, total=False):
    """A Flower app, which brings the model, the data and the strategy. It needs the Python package."""
    app: Union[str, None]
    """The directory with the app's `pyproject.toml`, relative to this file."""
    num_supernodes: Union[int, None]
    """The number of clients, instead of a `topology`."""
    run_config: dict[str, Any]
    """Overrides of the app's run config."""
    node_config: dict[str, Any]
    """Added to each client's node config. `{partition-id}` in a string is replaced, and a map under a
    worker's name is for that worker alone."""
    metric_names: dict[str, str]
    """The app's metrics to report as `loss` and `accuracy`, as in `{accuracy: top1}`."""


class Scenario(TypedDict, total=False):
    """A scenario describes one training run: topology, model, dataset, algorithm, network, devices and
    faults."""
    name: Union[str, None]
    """Name of the run, used for its directory. Default: the file name without its extension."""
    description: str
    """A free-text description of the scenario."""
    seed: Union[int, None]
    """Sets all three seeds at once. Default: 1."""
    seeds: Seeds
    """Individual seeds. Each defaults to `seed`."""
    topology: Choice
    """The tree of servers and workers, or the graph of peers (`hcddl list topologies`). May also be the path
    of a topology file, relative to this file."""
    model: Choice
    """The model to train (`hcddl list models`). Use `layers` to define your own (`hcddl list layers`).
    Required unless `learner` is set."""
    dataset: Choice
    """The dataset (`hcddl list datasets`). Every dataset also takes `limit_train` and `limit_test` (keep the
    first N samples), `long_tail` (size ratio of the first class to the last), `validation` (fraction of the
    training samples held out for validation) and `augment` (a list from `hcddl list augmentations`). Alias:
    `data`."""
    data: Choice
    """Alias of `dataset`."""
    environment: Union[Choice, None]
    """A reinforcement learning environment, used instead of a dataset (`hcddl list environments`). The model
    is built twice, as actor and critic. Every environment also takes `test_episodes` and the PPO options
    `updates`, `gamma`, `lambda`, `clip`, `value_weight` and `variance`. Default: none."""
    learner: Union[Choice, None]
    """A learner that replaces both model and dataset (`hcddl list learners`). Default: none."""
    data_dir: Union[str, None]
    """Dataset directory, relative to this file. Default: the environment variable `HCDDL_DATA`, else the
    cache of `hcddl data fetch`."""
    sites: Union[str, None]
    """A folder with one subfolder per worker or peer, relative to this file. Each node trains on all samples
    of its subfolder, and the dataset's paths are relative to it. For `table`, `folders` and `documents`.
    Default: none."""
    partition: Choice
    """How training samples are divided among workers or peers, IID or non-IID (`hcddl list partitions`).
    Every partitioner also takes `test_share`, the fraction of each shard that is held out to form the test
    set."""
    training: Training
    """Stopping criteria and local training."""
    evaluation: Evaluation
    """Metrics and evaluation frequency."""
    tiers: dict[str, Tier]
    """Server settings. The keys are `global` (the root), `local` (all other servers), `local-1`, `local-2`
    and so on (the servers at that depth), or a server's name. For each setting, the most specific key
    applies."""
    peers: Union[Peers, None]
    """Decentralised training, for peer-to-peer topologies."""
    network: Network
    """Bandwidth, latency, packet loss and contention."""
    devices: Devices
    """Which devices the nodes run on."""
    hosts: dict[str, Host]
    """Machines shared by several nodes, by name. Every other node has its own machine."""
    faults: Faults
    """Fault injection: crashes, churn, network partitions and message loss."""
    schedule: Union[str, None]
    """A schedule file from `hcddl explore`, relative to this file. It fixes the delays and message outcomes
    that the simulator would otherwise sample."""
    injections: list[Injection]
    """Injected latency and slowdowns. They apply to both simulated and deployed runs."""
    attacks: list[Attack]
    """Byzantine clients that poison their updates or their training data."""
    traces: list[Trace]
    """Time-varying bandwidth, latency and availability, recorded or generated."""
    deploy: Deploy
    """How the run is deployed on real devices."""
    expect: Expect
    """Conditions that `hcddl test` checks at the end of the run."""
    timing_only: bool
    """Skip training and simulate only time, traffic, versions and staleness."""
    flower: Union[Flower, None]
    """A Flower app, which brings the model, the data and the strategy. It needs the Python package."""
    python: Union[str, None]
    """A Python file, relative to the scenario, that registers your policies and other components. It is
    imported when a command is given the scenario, but never from a run's directory."""
