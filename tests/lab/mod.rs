//! Deployments on several hosts: network namespaces of this machine, each with an sshd (`lab.sh`). They run with `--ignored` and
//! need root, sshd, `ip netns` and `nft`. Most of the time everybody waits, so labs stand side by side.

mod federation;
mod hosts;
mod logs;
mod matrix;
mod nodes;
mod python;
mod real_hosts;
mod rendered;
mod runs;
mod sites;
mod spares;
mod stand_ins;
