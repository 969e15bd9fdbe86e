//! Figures of a server or a peer for Prometheus, in its text format, version 0.0.4, at `/metrics`.
//!
//! Read only and without authentication, as usual for exporters: it tells numbers, no models and no data, and listens
//! only when the scenario asks for it.

use crate::deploy::deployment::NodeProgress;
use crate::transport::gate::Gate;
use axum::Router;
use axum::http::StatusCode;
use axum::routing::get;
use axum::serve::Listener;
use std::fmt::Write;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncReadExt, DuplexStream};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

/// Longest head of a request, in bytes.
const HEAD_MAX: usize = 8 << 10;
/// Requests that are answered at a time, and how many of them from one address.
const CALLERS: (usize, usize) = (16, 8);
/// How long a request may take.
const PATIENCE: Duration = Duration::from_secs(5);
/// A connection that is kept alive would hold its place.
const HEADERS: [(&str, &str); 2] =
    [("content-type", "text/plain; version=0.0.4; charset=utf-8"), ("connection", "close")];

/// Answers whoever asks.
pub(super) struct Exporter {
    page: Arc<Mutex<String>>,
    task: JoinHandle<()>,
}

impl Drop for Exporter {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Exporter {
    /// Listens from now on.
    ///
    /// # Errors
    /// When the port is taken.
    pub async fn start(address: SocketAddr) -> std::io::Result<Self> {
        let listener = TcpListener::bind(address).await?;
        let page = Arc::new(Mutex::new(String::new()));
        let shown = Arc::clone(&page);
        let metrics =
            move || std::future::ready((HEADERS, shown.lock().expect("nobody panics with it").clone()));
        let routes = Router::new()
            .route("/metrics", get(metrics))
            .fallback(|| async { (StatusCode::NOT_FOUND, HEADERS, "metrics are at /metrics\n") });
        let listener = Limited { listener, gate: Gate::new(CALLERS.0, CALLERS.1) };
        let task = tokio::spawn(async move {
            let _ = axum::serve(listener, routes).await;
        });
        Ok(Self { page, task })
    }

    /// What it answers from now on.
    pub fn show(&self, run: &str, node: &str, progress: &NodeProgress) {
        *self.page.lock().expect("nobody panics with it") = page(run, node, progress);
    }
}

/// Limits the number, size and duration of requests, which `axum::serve` does not: callers must not starve the node.
struct Limited {
    listener: TcpListener,
    gate: Arc<Gate>,
}

impl Listener for Limited {
    type Io = DuplexStream;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (DuplexStream, SocketAddr) {
        loop {
            match TcpListener::accept(&self.listener).await {
                Ok((stream, address)) => {
                    let Some(pass) = self.gate.enter(address.ip()) else { continue };
                    let (ours, servers) = tokio::io::duplex(HEAD_MAX);
                    tokio::spawn(async move {
                        let _ = tokio::time::timeout(PATIENCE, relay(stream, ours)).await;
                        drop(pass);
                    });
                    return (servers, address);
                }
                Err(error) => {
                    self.gate.cannot_accept(&error);
                    tokio::time::sleep(Duration::from_millis(100)).await;
                }
            }
        }
    }

    fn local_addr(&self) -> std::io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

async fn relay(mut caller: TcpStream, server: DuplexStream) {
    let (request, mut to_caller) = caller.split();
    let (mut response, mut to_server) = tokio::io::split(server);
    let ask = async {
        // A caller may close its half before the answer, as netcat does; the server would take that for a cancellation.
        if let Ok(1..) = tokio::io::copy(&mut request.take(HEAD_MAX as u64), &mut to_server).await {
            tokio::time::sleep(PATIENCE / 5).await;
        }
    };
    tokio::select! {
        biased;
        _ = tokio::io::copy(&mut response, &mut to_caller) => {}
        () = ask => {}
    }
}

fn page(run: &str, node: &str, progress: &NodeProgress) -> String {
    let seconds = progress.now as f64 / 1e9;
    let figures = [
        ("clock_seconds", "gauge", "Time since the node started.", Some(seconds)),
        (
            "commits_total",
            "counter",
            "Commits of the server, or rounds of the peer.",
            Some(progress.commits as f64),
        ),
        ("restarts_total", "counter", "Number of restarts of the node.", Some(f64::from(progress.life))),
        ("sent_bytes_total", "counter", "Bytes sent to neighbours.", Some(progress.bytes_sent as f64)),
        (
            "received_bytes_total",
            "counter",
            "Bytes received from neighbours.",
            Some(progress.bytes_received as f64),
        ),
        (
            "lost_neighbours",
            "gauge",
            "Neighbours that are currently unreachable.",
            Some(progress.lost.len() as f64),
        ),
        ("staleness_mean", "gauge", "Mean staleness of committed updates, in versions.", progress.staleness),
        ("accuracy", "gauge", "Test accuracy of the last evaluation, from 0 to 1.", progress.accuracy),
        ("loss", "gauge", "Test loss of the last evaluation.", progress.loss),
    ];
    let escape = |text: &str| text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
    let labels = format!("run=\"{}\",node=\"{}\"", escape(run), escape(node));
    let mut page = String::new();
    for (name, kind, help, value) in figures {
        if let Some(value) = value {
            let _ = writeln!(
                page,
                "# HELP hcddl_{name} {help}\n# TYPE hcddl_{name} {kind}\nhcddl_{name}{{{labels}}} {value}"
            );
        }
    }
    page
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncWriteExt;

    #[tokio::test]
    async fn whoever_asks_is_answered_and_whoever_stalls_holds_up_nobody() {
        let address = SocketAddr::from(([127, 0, 0, 1], crate::transport::free_ports(1).unwrap()[0]));
        let exporter = Exporter::start(address).await.unwrap();
        let progress = NodeProgress { commits: 7, accuracy: Some(0.5), ..NodeProgress::default() };
        exporter.show("a \"run\"", "global", &progress);
        let ask = async |request: &str| {
            let mut stream = TcpStream::connect(address).await.unwrap();
            stream.write_all(request.as_bytes()).await.unwrap();
            stream.shutdown().await.unwrap();
            let mut answer = String::new();
            stream.read_to_string(&mut answer).await.unwrap();
            answer
        };
        let page = ask("GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n").await;
        assert!(page.starts_with("HTTP/1.1 200 OK\r\n"), "{page}");
        assert!(page.contains("\nhcddl_commits_total{run=\"a \\\"run\\\"\",node=\"global\"} 7\n"), "{page}");
        assert!(page.contains("} 0.5\n") && !page.contains("hcddl_loss"), "{page}");
        assert!(ask("GET / HTTP/1.1\r\n\r\n").await.starts_with("HTTP/1.1 404"));
        assert_eq!(ask("GET /met").await, "", "half a request has no answer");
        // Those who say nothing have places of their own, and no more than that.
        let mut silent = Vec::new();
        for _ in 0..CALLERS.1 - 1 {
            silent.push(TcpStream::connect(address).await.unwrap());
        }
        assert!(ask("GET /metrics HTTP/1.1\r\n\r\n").await.starts_with("HTTP/1.1 200"));
        for _ in 0..100 {
            silent.push(TcpStream::connect(address).await.unwrap());
        }
        let mut last = silent.pop().unwrap();
        assert!(matches!(last.read(&mut [0]).await, Ok(0) | Err(_)), "it is sent away at once");
    }
}
