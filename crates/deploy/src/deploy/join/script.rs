//! The controller's end of a script on a device.

use super::desk::{Joined, Route};
use super::frame::{Frame, hear, say};
use super::relay;
use crate::transport::door::Connection;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream, duplex, split};
use tokio::sync::oneshot;

/// Bytes of a stream in one frame, and in each pipe.
const CHUNK: usize = 64 << 10;

/// A proxy keeps the connection to a device that has lost power. A whole frame fits into this time at 10 kbit/s.
const SILENCE: Duration = Duration::from_secs(60);

/// A script that runs on a device.
pub struct Script {
    /// Its standard input.
    pub stdin: DuplexStream,
    /// Its standard output.
    pub stdout: DuplexStream,
    /// Its standard error.
    pub stderr: DuplexStream,
    /// Its exit code, in the end.
    pub exit: oneshot::Receiver<Result<Option<i32>, String>>,
}

impl Joined {
    /// Whether the device runs only its own program, and no scripts.
    #[must_use]
    pub fn is_restricted(&self) -> bool {
        match &self.route {
            Route::Direct(devices) => devices.is_restricted(&self.name),
            Route::Relayed { is_restricted, .. } => *is_restricted,
        }
    }

    async fn until_revoked(self) {
        match &self.route {
            Route::Direct(devices) => devices.until_forgotten(&self.name).await,
            Route::Relayed { .. } => std::future::pending().await,
        }
    }

    /// Starts a script of the POSIX shell on the device.
    ///
    /// # Errors
    /// When the device does not come for it in time.
    pub async fn start(&self, script: &str) -> Result<Script, String> {
        let mut connection = match &self.route {
            Route::Direct(devices) => devices.send(&self.name, &Frame::Run(script.to_owned())).await?,
            Route::Relayed { socket, .. } => relay::send(socket, &self.name, script)
                .await
                .map_err(|error| format!("the controller has ended: {error}"))?,
        };
        let has_heartbeats =
            matches!(&self.route, Route::Direct(devices) if devices.sends_heartbeats(&self.name));
        let revoked = self.clone().until_revoked();
        let (stdin, input) = duplex(CHUNK);
        let (stdout, output) = duplex(CHUNK);
        let (stderr, error) = duplex(CHUNK);
        let (ended, exit) = oneshot::channel();
        connection.flush().await.map_err(|error| error.to_string())?;
        tokio::spawn(async move {
            let exit = tokio::select! {
                exit = bridge(connection, has_heartbeats, input, output, error) => exit,
                () = revoked => Err("its token was revoked".to_owned()),
            };
            // Nobody may be waiting for the end any more.
            let _ = ended.send(exit);
        });
        Ok(Script { stdin, stdout, stderr, exit })
    }
}

async fn bridge(
    connection: Box<dyn Connection>,
    mut has_heartbeats: bool,
    mut input: impl AsyncRead + Unpin,
    output: impl AsyncWrite + Unpin,
    error: impl AsyncWrite + Unpin,
) -> Result<Option<i32>, String> {
    let (mut reader, mut writer) = split(connection);
    let feed = async {
        let mut buffer = vec![0; CHUNK];
        loop {
            let bytes = input.read(&mut buffer).await.unwrap_or(0);
            if say(&mut writer, &Frame::Input(buffer[..bytes].to_vec())).await.is_err() || bytes == 0 {
                // From here on only the answer matters.
                return std::future::pending::<()>().await;
            }
        }
    };
    let listen = async {
        let (mut output, mut error) = (Some(output), Some(error));
        loop {
            let heard = tokio::select! {
                heard = hear(&mut reader) => heard,
                () = tokio::time::sleep(SILENCE), if has_heartbeats => return Err(format!("the device has been silent for {SILENCE:?}")),
            };
            match heard {
                Ok(Frame::Alive) => has_heartbeats = true,
                Ok(Frame::Output(bytes)) => pass(&mut output, &bytes).await,
                Ok(Frame::Error(bytes)) => pass(&mut error, &bytes).await,
                Ok(Frame::Exit(code)) => return Ok(code),
                Ok(Frame::Failed(why)) => return Err(why),
                Ok(_) => {}
                Err(_) => return Err("the connection broke".to_owned()),
            }
        }
    };
    tokio::select! {
        ended = listen => ended,
        () = feed => unreachable!("feeding never ends"),
    }
}

/// Passes bytes on; nothing, or nobody who listens, ends the stream.
async fn pass(to: &mut Option<impl AsyncWrite + Unpin>, bytes: &[u8]) {
    if let Some(open) = to
        && (bytes.is_empty() || open.write_all(bytes).await.is_err())
    {
        *to = None;
    }
}
