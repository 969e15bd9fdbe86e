//! Conversions to and from the released types, which cannot grow. They serve users' nodes and observers, and stored files.
//!
//! Only this module may encode a newer fact as an older one, such as an end as the text of an error.

mod around;
mod effect;
mod end;
mod notice;
mod server;
mod work;

pub use around::around;
pub use effect::{action, effect, on};
pub use server::{ServerConfig, UplinkConfig};
pub(super) use work::is_evaluation;

/// Implements the released methods of [`Node`](super::Node) for a built-in node.
#[doc(hidden)]
#[macro_export]
macro_rules! released_node_methods {
    () => {
        fn on(&mut self, cx: &$crate::node::Cx, event: $crate::node::Event, out: &mut $crate::node::Effects) {
            $crate::node::released::on(self, cx, event, out);
        }

        fn save(&self) -> $crate::node::NodeState {
            self.state($crate::node::Purpose::Checkpoint)
        }
    };
}
