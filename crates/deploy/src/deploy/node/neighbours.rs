//! What a stage hears from its neighbours, and whom it no longer talks to.

use super::ending::Notice;
use super::stage::Stage;
use super::world::World;
use crate::transport::links::Input;
use hcddl_domain::NodeId;
use hcddl_protocol::node::Event;
use hcddl_runtime::record::order::What;
use std::collections::BTreeSet;

impl<W: World> Stage<'_, W> {
    /// The node of a revoked device still has the run's keys. It counts as lost, whatever it sends.
    pub(super) fn exclude_revoked(&mut self) {
        for name in self.world.excluded() {
            let own = &self.plan.nodes[self.me.index()];
            let mut adjacent =
                own.parent.iter().chain(&own.children).chain(own.neighbours.iter().map(|other| &other.node));
            let Some(&node) = adjacent.find(|node| self.name(**node) == name) else { continue };
            self.understood.insert(node);
            if self.excluded.insert(node) && !self.lost.contains(&node) {
                self.late.take_of(node);
                self.lose(node);
                self.next.push_back((What::Down(node), Event::Down(node)));
            }
        }
    }

    fn lose(&mut self, node: NodeId) {
        self.core.account.presence.set_away(node, true);
        self.lost.insert(node);
        if self.parent() == Some(node) {
            self.orphan_since = Some(self.now());
        }
        tracing::warn!("{} is lost", self.name(node));
    }

    /// What the links bring.
    pub(super) async fn heard(&mut self, input: Input) -> anyhow::Result<()> {
        let (Input::Received { from, .. }
        | Input::Notice { from, .. }
        | Input::Up(from)
        | Input::Down(from)
        | Input::Reconnected(from)) = input;
        match input {
            _ if self.excluded.contains(&from) => Ok(()),
            Input::Received { from, stamp, message, credit } => {
                self.books.progress.bytes_received += message.bytes();
                let now = self.now();
                if let Some(at) = self.late.until(now, from, stamp.ordinal, &message, &mut self.rules) {
                    self.late.keep(at, from, Input::Received { from, stamp, message, credit });
                    return Ok(());
                }
                self.deliver(Input::Received { from, stamp, message, credit }).await
            }
            Input::Up(node) | Input::Down(node) | Input::Reconnected(node) => {
                for input in self.late.take_of(node) {
                    self.deliver(input).await?;
                }
                self.changed(input).await
            }
            Input::Notice { from, bytes } => {
                match Notice::decode(&bytes) {
                    Some(notice) => self.noticed(from, notice),
                    None => tracing::warn!("{} sent an invalid notice", self.name(from)),
                }
                Ok(())
            }
        }
    }

    /// Tells the node of a message whose moment has come.
    pub(super) async fn deliver(&mut self, input: Input) -> anyhow::Result<()> {
        let Input::Received { from, stamp, message, credit } = input else { return Ok(()) };
        let what = What::Received { from, life: stamp.life, ordinal: stamp.ordinal };
        if let Some(tracer) = &mut self.core.tracer {
            tracer.delay = self.late.delays.as_mut().and_then(|delays| delays.remove(&(from, stamp.ordinal)));
        }
        self.core.account.came(self.me, message.bytes());
        let handled = self.dispatch(what, Event::Received { from, message }).await;
        drop(credit);
        handled
    }

    /// A neighbour is there, lost, or connected again.
    async fn changed(&mut self, input: Input) -> anyhow::Result<()> {
        match input {
            Input::Up(node) => {
                self.core.account.presence.set_away(node, false);
                self.lost.remove(&node);
                self.understood.remove(&node);
                self.orphan_since = self.orphan_since.filter(|_| self.parent() != Some(node));
                tracing::warn!("{} is reachable again", self.name(node));
                self.dispatch(What::Up(node), Event::Up(node)).await?;
                self.say_again(node);
                Ok(())
            }
            Input::Down(node) => {
                self.lose(node);
                self.dispatch(What::Down(node), Event::Down(node)).await?;
                self.peers_finished(BTreeSet::new());
                Ok(())
            }
            Input::Reconnected(node) => {
                tracing::info!("connected to {} again", self.name(node));
                self.dispatch(What::Reconnected(node), Event::Reconnected(node)).await?;
                self.say_again(node);
                Ok(())
            }
            Input::Received { .. } | Input::Notice { .. } => Ok(()),
        }
    }
}
