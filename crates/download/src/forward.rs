//! Plain HTTP through a proxy. ureq tunnels it with `CONNECT`, which proxies usually allow only to port 443.
//!
//! So the request is addressed to the proxy, and the server's origin is put into its first line (RFC 9112, 3.2.2).

use ureq::Error;
use ureq::unversioned::transport::{Buffers, ConnectionDetails, Connector, NextTimeout, Transport};

/// Holds the origin, as in `http://mirror:8080`.
#[derive(Debug)]
pub(crate) struct Forward(pub String);

#[derive(Debug)]
pub(crate) struct Forwarded<T> {
    inner: T,
    origin: String,
}

impl<T: Transport> Connector<T> for Forward {
    type Out = Forwarded<T>;

    fn connect(&self, _: &ConnectionDetails<'_>, chained: Option<T>) -> Result<Option<Self::Out>, Error> {
        Ok(chained.map(|inner| Forwarded { inner, origin: self.0.clone() }))
    }
}

impl<T: Transport> Transport for Forwarded<T> {
    fn buffers(&mut self) -> &mut dyn Buffers {
        self.inner.buffers()
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        // A connection carries one request.
        let origin = std::mem::take(&mut self.origin);
        let output = self
            .inner
            .buffers()
            .output()
            .get_mut(..amount + origin.len())
            .ok_or(Error::BadUri("too long".to_owned()))?;
        let path = output[..amount].iter().position(|byte| *byte == b'/').unwrap_or(0);
        output.copy_within(path..amount, path + origin.len());
        output[path..][..origin.len()].copy_from_slice(origin.as_bytes());
        self.inner.transmit_output(amount + origin.len(), timeout)
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        self.inner.await_input(timeout)
    }

    fn is_open(&mut self) -> bool {
        self.inner.is_open()
    }

    fn is_tls(&self) -> bool {
        self.inner.is_tls()
    }
}
