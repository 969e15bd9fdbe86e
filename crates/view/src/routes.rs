//! Maps requests to readers. Only the embedded page uses `/api`, so its shape may change in any release.

use crate::access::Access;
use crate::assets;
use crate::folder::ReadError;
use crate::read::{Catalog, Part, lock};
use axum::Router;
use axum::extract::{Path, Query, Request, State};
use axum::http::{HeaderValue, StatusCode, Uri, header};
use axum::middleware::{self, Next};
use axum::response::{Html, IntoResponse, Response};
use axum::routing::get;
use serde::Deserialize;
use serde_json::json;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Instant;

const HEADERS: [(&str, &str); 5] = [
    (
        "content-security-policy",
        "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    ),
    ("cross-origin-resource-policy", "same-origin"),
    ("x-content-type-options", "nosniff"),
    ("referrer-policy", "no-referrer"),
    ("cache-control", "no-store"),
];

/// A report has inline styles and a script, so it gets an origin of its own that cannot read the other runs.
const REPORT_POLICY: &str = "sandbox allow-scripts; default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; img-src data:";

/// What all requests share.
pub struct Site {
    catalog: Catalog,
    access: Access,
    last_poll: Mutex<Option<Instant>>,
}

impl Site {
    pub fn new(root: PathBuf, access: Access) -> Self {
        Self { catalog: Catalog::new(root), access, last_poll: Mutex::default() }
    }

    /// When a page last asked what has changed.
    pub fn last_poll(&self) -> Option<Instant> {
        *lock(&self.last_poll)
    }
}

#[derive(Deserialize)]
struct Subject {
    #[serde(default)]
    id: String,
}

pub fn router(site: Arc<Site>) -> Router {
    Router::new()
        .route("/api/{part}", get(api))
        .route("/report", get(report))
        .route("/figure", get(figure))
        .fallback_service(get(asset))
        .layer(middleware::from_fn_with_state(Arc::clone(&site), guard))
        .with_state(site)
}

async fn guard(State(site): State<Arc<Site>>, request: Request, next: Next) -> Response {
    let verdict = site.access.check(request.uri(), request.headers());
    let (mut response, cookie) = match verdict {
        Ok(cookie) => (next.run(request).await, cookie),
        Err(refusal) => (refusal.into_response(), None),
    };
    response.headers_mut().extend(cookie.map(|cookie| (header::SET_COOKIE, cookie)));
    for (name, value) in HEADERS {
        response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
    }
    response
}

async fn asset(uri: Uri) -> Response {
    match assets::find(uri.path()) {
        Some((media_type, text)) => ([(header::CONTENT_TYPE, media_type)], text).into_response(),
        None => (StatusCode::NOT_FOUND, "no such page\n").into_response(),
    }
}

async fn api(
    State(site): State<Arc<Site>>,
    Path(part): Path<Part>,
    Query(subject): Query<Subject>,
) -> Response {
    if matches!(part, Part::Runs | Part::Run) {
        *lock(&site.last_poll) = Some(Instant::now());
    }
    let (status, body) = match off_thread(Box::new(move || site.catalog.read(part, &subject.id))).await {
        Ok(body) => (StatusCode::OK, body),
        // A damaged file is a finding that the page shows, not a failure of the request.
        Err(error) => (status_of(&error, StatusCode::OK), json!({"error": error.to_string()}).to_string()),
    };
    (status, [(header::CONTENT_TYPE, "application/json")], body).into_response()
}

async fn report(State(site): State<Arc<Site>>, Query(fields): Query<Vec<(String, String)>>) -> Response {
    let ids: Vec<String> = fields.into_iter().filter(|(key, _)| key == "id").map(|(_, id)| id).collect();
    match off_thread(Box::new(move || site.catalog.report(&ids))).await {
        Ok(page) => ([(header::CONTENT_SECURITY_POLICY, REPORT_POLICY)], Html(page)).into_response(),
        Err(error) => {
            (status_of(&error, StatusCode::CONFLICT), format!("no report: {error}\n")).into_response()
        }
    }
}

async fn figure(State(site): State<Arc<Site>>, Query(subject): Query<Subject>) -> Response {
    match off_thread(Box::new(move || site.catalog.figure(&subject.id))).await {
        Ok(svg) => {
            ([(header::CONTENT_TYPE, "image/svg+xml"), (header::CONTENT_SECURITY_POLICY, REPORT_POLICY)], svg)
                .into_response()
        }
        Err(error) => {
            (status_of(&error, StatusCode::CONFLICT), format!("no figure: {error}\n")).into_response()
        }
    }
}

fn status_of(error: &ReadError, damaged: StatusCode) -> StatusCode {
    if matches!(error, ReadError::NotFound) { StatusCode::NOT_FOUND } else { damaged }
}

async fn off_thread(
    read: Box<dyn FnOnce() -> Result<String, ReadError> + Send>,
) -> Result<String, ReadError> {
    tokio::task::spawn_blocking(read).await.unwrap_or_else(|panic| Err(ReadError::file("this run", panic)))
}
