//! What stands between a site and its controller.

use super::clinics::Clinics;
use super::site::Site;
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

#[test]
fn a_wrong_proxy_password_is_reported_and_not_repeated() {
    let site = Site::new("");
    site.expect(0, "deploy token tokens");
    let [proxy, hub] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    // It means this machine, but is not exempt from proxies as loopback is.
    let address = format!("0.0.0.0:{}", hub.local_addr().unwrap().port());
    drop(hub);
    let mut command =
        site.command("east", &format!("node --join {address} --token tokens/device.token --name east"));
    command
        .env("https_proxy", format!("http://u:%2541@{}", proxy.local_addr().unwrap()))
        .env("no_proxy", "none");
    let mut east = site.start("east", &mut command);
    let (mut caller, _) = proxy.accept().unwrap();
    let mut request = [0; 1024];
    let len = caller.read(&mut request).unwrap();
    assert!(String::from_utf8_lossy(&request[..len]).contains("Basic dTolNDE="), "`u:%41` is decoded once");
    caller.write_all(b"HTTP/1.1 407 Expired\r\n\r\n").unwrap();
    east.says("407 Expired");
    TcpListener::bind(address.replace("0.0.0.0", "127.0.0.1")).unwrap().accept().unwrap();
    proxy.set_nonblocking(true).unwrap();
    assert!(proxy.accept().is_err(), "the next attempt was only direct");
}

/// Passes connections on. Once `cut` is raised, those that exist by then and are silent for a second stay open, and carry nothing.
fn swallowing_proxy(to: String, cut: Arc<AtomicBool>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for near in listener.incoming().flatten() {
            let Ok(far) = TcpStream::connect(&to) else { continue };
            let is_old = !cut.load(Ordering::SeqCst);
            for (mut from, mut to) in [(near.try_clone().unwrap(), far.try_clone().unwrap()), (far, near)] {
                let cut = Arc::clone(&cut);
                std::thread::spawn(move || {
                    let mut buffer = [0; 4096];
                    let mut last = Instant::now();
                    while let Ok(len @ 1..) = from.read(&mut buffer) {
                        if !(is_old && cut.load(Ordering::SeqCst) && last.elapsed().as_secs() > 0) {
                            last = Instant::now();
                            let _ = to.write_all(&buffer[..len]);
                        }
                    }
                    let _ = to.shutdown(Shutdown::Write);
                });
            }
        }
    });
    address
}

#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn tensors_that_a_proxy_swallows_are_sent_again() {
    let mut clinics = Clinics::new("{}");
    let line = clinics.line("run", "--out run --set topology=flat(1) --set devices.workers=fixed(3s)");
    let cut = Arc::new(AtomicBool::new(false));
    clinics.address = swallowing_proxy(clinics.address.clone(), Arc::clone(&cut));
    let mut east = clinics.join("east", "--policy policy.yml");
    let controller = clinics.site.spawn("controller", &line);
    east.says(": update 1");
    cut.store(true, Ordering::SeqCst);
    std::thread::sleep(Duration::from_secs(150));
    controller.exits(0);
    let log =
        |node| std::fs::read_to_string(clinics.site.path(&format!("run/nodes/{node}/log.txt"))).unwrap();
    assert!(["global", "worker1"].map(log).concat().contains("tensor connection has carried nothing"));
}
