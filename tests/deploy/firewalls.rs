//! What stands between a site and its controller.

use super::site::Site;
use std::io::{Read, Write};
use std::net::TcpListener;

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
