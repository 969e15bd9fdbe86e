use super::*;
use hcddl::fetch::Fetch;
use hcddl_download::{Client, DownloadError};
use std::fs;
use std::time::Duration;

fn get(url: &str, variables: &[(&str, &str)]) -> Result<String, DownloadError> {
    let file = tempfile::NamedTempFile::new().unwrap();
    let client = Client::from_variables(&|name| lookup(variables, name)).with_backoff(Duration::ZERO);
    client.download(url, file.path(), None, &mut |_, _| ())?;
    Ok(fs::read_to_string(file.path()).unwrap())
}

#[test]
fn proxies_follow_the_scheme_and_the_exceptions() {
    let [server, proxy] =
        ["direct", "proxied"].map(|text| Server::start(move |_, _| reply(200, "", text.as_bytes())));
    let address = proxy.url.replace("//", "//me:secret@");
    for (variable, exceptions, expected) in [
        ("http_proxy", "", "proxied"),
        ("ALL_PROXY", "10.0.0.0/8,27.0.0.1,127.0.0.1:1", "proxied"),
        ("HTTPS_PROXY", "", "direct"),
        ("HTTP_PROXY", "example.org, 127.0.0.1", "direct"),
        ("HTTP_PROXY", "127.0.0.0/8", "direct"),
        ("HTTP_PROXY", "*", "direct"),
    ] {
        assert_eq!(
            get(&server.url, &[(variable, &address), ("NO_PROXY", exceptions)]).unwrap(),
            expected,
            "{variable} {exceptions}"
        );
    }
    let heard = proxy.heard();
    assert!(
        heard.starts_with(&format!("GET {}", server.url)) && heard.contains(": Basic bWU6c2VjcmV0"),
        "{heard}"
    );
    refused(get(&server.url, &[("ALL_PROXY", &address.replace("http", "socks5"))]), "is not an HTTP proxy");
    let secure = server.url.replace("http", "https");
    refused(get(&secure, &[("HTTP_PROXY", &address.replace("http", "socks5"))]), "is not an HTTP proxy");
}

#[test]
fn redirects_are_followed_but_not_forever() {
    let server = Server::start(|path, _| match path {
        "/a" => reply(301, "Location: /b/c\r\n", b""),
        "/b/c" => reply(307, "Location: d?to=x://y\r\n", b""),
        "/b/d?to=x://y" => reply(200, "Content-Type: text/html\r\n", b"<s>mislabelled"),
        _ => reply(302, "Location: /loop\r\n", b""),
    });
    assert_eq!(get(&format!("{}/a", server.url), &[]).unwrap(), "<s>mislabelled");
    refused(get(&server.url, &[]), "more than 10 redirects");
}

#[test]
fn a_download_that_would_fill_the_disk_is_refused() {
    let server = Server::start(|_, _| {
        format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{:999}", 1u64 << 60, 0).into()
    });
    refused(get(&server.url, &[]), "MB, but the disk has");
}

fn fetch(
    name: &str,
    body: &'static str,
    to: &std::path::Path,
) -> Result<hcddl::fetch::Fetched, hcddl::fetch::FetchError> {
    let server = Server::start(move |_, _| reply(200, "", body.as_bytes()));
    let fetch = Fetch {
        to: to.to_owned(),
        base: Some(server.url.replace("//", "//me:secret@")),
        patience: Duration::ZERO,
    };
    fetch.file(&hcddl_learn::data::source(name).unwrap().files[0], &mut |_, _| ())
}

#[test]
fn nothing_but_data_is_kept() {
    let dir = tempfile::tempdir().unwrap();
    for name in ["susy", "cinic10", "emnist", "tinyshakespeare"] {
        for (body, said) in [
            ("\u{feff}\n<!DOCTYPE html>", "a web page"),
            ("{\"error\": 1}", "it is removed"),
            ("", "it is removed"),
        ] {
            refused(fetch(name, body, dir.path()), said);
            assert_eq!(fs::read_dir(dir.path().join(name)).unwrap().count(), 0, "{name}: {body}");
        }
    }
    // A page that an earlier release kept is not taken for the dataset, and a new one spares a partial download.
    fs::write(dir.path().join("susy/SUSY.csv.gz"), "<html>").unwrap();
    fs::write(dir.path().join("susy/SUSY.csv.gz.part"), "half").unwrap();
    refused(fetch("susy", "<html>", dir.path()), "a web page");
    assert_eq!(fs::read(dir.path().join("susy/SUSY.csv.gz.part")).unwrap(), b"half");
}
