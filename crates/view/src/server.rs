//! Starts and stops the server.

use crate::access::{self, Access};
use crate::routes::{self, Site};
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};
use tokio::sync::Notify;

const DEFAULT_PORT: u16 = 7117;

/// What a [`Viewer`] serves, and where.
#[derive(Clone)]
#[non_exhaustive]
pub struct ViewOptions {
    /// A run, a study or a directory above them. It may be created later.
    pub dir: PathBuf,
    /// The address to listen on. Default: 127.0.0.1.
    pub host: IpAddr,
    /// The port; 0 for any. Default: 7117, or the next free one.
    pub port: Option<u16>,
    /// The secret that every request must carry. Default: none on loopback, and a random one on any other address.
    pub token: Option<String>,
}

impl ViewOptions {
    /// Sets the required options; the others have their defaults.
    #[must_use]
    pub fn new(dir: impl Into<PathBuf>) -> Self {
        Self { dir: dir.into(), host: Ipv4Addr::LOCALHOST.into(), port: None, token: None }
    }
}

/// Why a viewer did not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The port is taken, or the address is not this machine's.
    #[error("cannot listen on {0}: {1}; choose another --port or --host")]
    Listen(SocketAddr, io::Error),
    /// The token is easy to guess, or does not fit into a URL.
    #[error(
        "the viewer's token needs 16 or more letters, digits, `-` or `_`; `openssl rand -hex 16` makes one"
    )]
    Token,
    /// The operating system refused a resource.
    #[error("cannot start the viewer")]
    System(#[from] io::Error),
}

/// A running server. Dropping it stops the server.
pub struct Viewer {
    url: String,
    site: Arc<Site>,
    stop: Arc<Notify>,
    thread: Option<JoinHandle<()>>,
    process: u32,
}

impl Viewer {
    /// Starts to serve on a thread of its own.
    ///
    /// # Errors
    /// The address cannot be used, or the token is invalid.
    pub fn start(options: &ViewOptions) -> Result<Self, StartError> {
        let token = match &options.token {
            Some(token) if !access::is_valid_token(token) => return Err(StartError::Token),
            None if !options.host.is_loopback() => Some(access::random_token()?),
            given => given.clone(),
        };
        let listener = listen(options.host, options.port)?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;
        let url = url(address, token.as_deref());
        let site =
            Arc::new(Site::new(std::path::absolute(&options.dir)?, Access::new(token, address.port())));
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_all().max_blocking_threads(4).build()?;
        let listener = {
            let _context = runtime.enter();
            tokio::net::TcpListener::from_std(listener)?
        };
        runtime.spawn(axum::serve(listener, routes::router(Arc::clone(&site))).into_future());
        let stop = Arc::new(Notify::new());
        let stopped = Arc::clone(&stop);
        let thread = thread::Builder::new().name("viewer".to_owned()).spawn(move || {
            runtime.block_on(stopped.notified());
            // A report that is still being rendered must not delay the exit.
            runtime.shutdown_background();
        })?;
        Ok(Self { url, site, stop, thread: Some(thread), process: std::process::id() })
    }

    /// The address to open in a browser, with the token if there is one.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Stops the server once an open page has fetched the present state. Without an open page it returns at once.
    pub fn close(self) {
        // A page polls again only after it has fetched all that the last poll announced, so two polls suffice.
        for _ in 0..2 {
            let seen = Instant::now();
            while self.site.last_poll().is_some_and(|poll| poll <= seen && poll.elapsed().as_secs() < 3) {
                thread::sleep(Duration::from_millis(20));
            }
        }
    }
}

impl Drop for Viewer {
    fn drop(&mut self) {
        // Python forks worker processes, which inherit this value but not the thread.
        if self.process != std::process::id() {
            return std::mem::forget(self.thread.take());
        }
        self.stop.notify_one();
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

fn listen(host: IpAddr, port: Option<u16>) -> Result<TcpListener, StartError> {
    let bind = |port| {
        TcpListener::bind((host, port)).map_err(|error| StartError::Listen((host, port).into(), error))
    };
    if let Some(port) = port {
        return bind(port);
    }
    (DEFAULT_PORT..DEFAULT_PORT + 20)
        .map(bind)
        .find(|bound| !matches!(bound, Err(StartError::Listen(_, error)) if error.kind() == ErrorKind::AddrInUse))
        .unwrap_or_else(|| bind(0))
}

fn url(address: SocketAddr, token: Option<&str>) -> String {
    let query = token.map_or(String::new(), |token| format!("?token={token}"));
    if address.ip().is_unspecified() {
        let system = rustix::system::uname();
        return format!("http://{}:{}/{query}", system.nodename().to_string_lossy(), address.port());
    }
    format!("http://{address}/{query}")
}
