//! A filter that Envoy and the sidecar both run. The request header named by the filter's
//! configuration selects what it does, so two copies in one chain can do different things.
use proxy_wasm::hostcalls;
use proxy_wasm::traits::{Context, HttpContext, RootContext};
use proxy_wasm::types::{Action, ContextType, MetricType, Status};
use std::{cell::RefCell, time::Duration};

proxy_wasm::main! {{
    proxy_wasm::set_root_context(|_| Box::new(Root { name: String::new(), metric: 0 }));
}}

thread_local! {
    /// The contexts that the next tick resumes, and whether their response is paused.
    static WAITING: RefCell<Vec<(u32, bool)>> = const { RefCell::new(Vec::new()) };
}

const REQUEST_PROPERTIES: &[&str] = &[
    "request.path", "request.url_path", "request.query", "request.host", "request.scheme",
    "request.method", "request.protocol", "request.useragent", "request.referer", "request.size",
    "request.headers.x-test-a", "request.headers.absent", "response.code", "connection.mtls",
    "connection.tls_version", "upstream.address", "xds.cluster_name", "xds.route_name",
    "xds.listener_direction", "xds.node.id", "plugin_root_id", "tenant",
];
const VARYING_PROPERTIES: &[&str] = &[
    "request.time", "request.duration", "request.total_size", "request.headers", "source.address",
    "source.port", "destination.address", "destination.port", "connection.id", "plugin_name",
];
const RESPONSE_PROPERTIES: &[&str] = &[
    "response.code", "response.code_details", "response.flags", "response.headers.x-internal",
    "upstream.address", "upstream.port", "upstream.request_attempt_count", "xds.cluster_name",
];

struct Root {
    name: String,
    metric: u32,
}

impl Context for Root {}

impl RootContext for Root {
    fn on_configure(&mut self, _: usize) -> bool {
        self.name = String::from_utf8(self.get_plugin_configuration().unwrap_or_default()).unwrap();
        self.metric = hostcalls::define_metric(MetricType::Counter, &self.name).unwrap();
        hostcalls::register_shared_queue("events").unwrap();
        self.set_tick_period(Duration::from_millis(20));
        !self.name.is_empty()
    }

    fn on_tick(&mut self) {
        for (id, is_response) in WAITING.take() {
            if hostcalls::set_effective_context(id).is_err() {
                continue;
            }
            if is_response {
                hostcalls::resume_http_response().unwrap();
            } else {
                hostcalls::resume_http_request().unwrap();
            }
        }
    }

    fn on_queue_ready(&mut self, queue: u32) {
        while let Some(item) = self.dequeue_shared_queue(queue).unwrap() {
            let id = u32::from_le_bytes(item.try_into().unwrap());
            WAITING.with_borrow_mut(|all| all.push((id, false)));
        }
    }

    fn get_type(&self) -> Option<ContextType> {
        Some(ContextType::HttpContext)
    }

    fn create_http_context(&self, id: u32) -> Option<Box<dyn HttpContext>> {
        let (name, metric) = (self.name.clone(), self.metric);
        Some(Box::new(Stream { id, name, metric, mode: String::new() }))
    }
}

struct Stream {
    id: u32,
    name: String,
    metric: u32,
    mode: String,
}

impl Stream {
    fn wait(&self, is_response: bool) -> Action {
        WAITING.with_borrow_mut(|all| all.push((self.id, is_response)));
        Action::Pause
    }

    fn refuse(&self, status: u32, body: &str) -> Action {
        let headers = vec![("x-refused-by", self.name.as_str()), ("content-type", "text/plain")];
        self.send_http_response(status, headers, Some(body.as_bytes()));
        Action::Pause
    }

    fn describe(&self, is_last: bool) -> String {
        let header = |name| self.get_http_request_header(name);
        let property = |path| self.get_property(path).map(|bytes| String::from_utf8(bytes).unwrap());
        let mut own = self.get_http_request_headers_bytes();
        own.retain(|(name, _)| name.starts_with("x-test-"));
        own.sort();
        format!(
            "{:?} {:?} {:?} {own:?} {is_last}",
            [":method", ":path", ":authority", ":scheme", "X-Test-Empty", "absent"].map(header),
            ["path", "url_path", "host", "method"].map(|key| property(vec!["request", key])),
            property(vec!["no", "such"]),
        )
    }

    /// Each value is shown as its bytes. Of the `varying` ones, only the presence is shown.
    fn show_properties(&self, paths: &[&str], varying: &[&str]) -> String {
        let read = |path: &str| self.get_property(path.split('.').collect());
        let values = paths.iter().map(|path| {
            format!("{path}={:?}", read(path).map(|bytes| bytes.escape_ascii().to_string()))
        });
        let presence = varying.iter().map(|path| format!("{path}:{}", read(path).is_some()));
        values.chain(presence).collect::<Vec<_>>().join(" ")
    }

    fn count(&self) -> String {
        let (old, version) = self.get_shared_data("text");
        let text = [old.unwrap_or_default(), b"+".to_vec()].concat();
        self.set_shared_data("text", Some(&text), version).unwrap();
        let is_stale = version.is_some()
            && self.set_shared_data("text", Some(b"lost"), version) == Err(Status::CasMismatch);
        hostcalls::increment_metric(self.metric, 2).unwrap();
        format!("{} {is_stale} {}", text.len(), hostcalls::get_metric(self.metric).unwrap())
    }

    fn ask(&self, upstream: &str) -> Action {
        let token = self.get_http_request_header("authorization").unwrap_or_default();
        let head = vec![(":method", "POST"), (":path", "/check"), (":authority", "auth")];
        let timeout = Duration::from_secs(20);
        match self.dispatch_http_call(upstream, head, Some(token.as_bytes()), vec![], timeout) {
            Ok(_) => Action::Pause,
            Err(status) => self.refuse(500, &format!("{status:?}")),
        }
    }
}

impl Context for Stream {
    fn on_http_call_response(&mut self, _: u32, header_count: usize, size: usize, _: usize) {
        if header_count == 0 {
            self.refuse(502, "the check has failed");
            return;
        }
        let body = String::from_utf8(self.get_http_call_response_body(0, size).unwrap()).unwrap();
        if self.get_http_call_response_header(":status").as_deref() != Some("200") {
            self.refuse(401, &body);
            return;
        }
        self.set_http_request_header("x-user", Some(&body));
        self.resume_http_request();
    }
}

impl HttpContext for Stream {
    fn on_http_request_headers(&mut self, _: usize, is_last: bool) -> Action {
        self.mode = self.get_http_request_header(&self.name).unwrap_or_default();
        self.add_http_request_header("x-seen-by", &self.name);
        match self.mode.as_str() {
            "describe" => return self.refuse(200, &self.describe(is_last)),
            "count" => return self.refuse(200, &self.count()),
            "deny" => return self.refuse(403, "denied: 不行"),
            "wait" => return self.wait(false),
            "ask" => return self.ask("auth"),
            "ask-unknown" => return self.ask("unknown"),
            "trap" => panic!("as requested"),
            "grpc-call" => {
                let timeout = Duration::from_secs(1);
                let _ = self.dispatch_grpc_call("auth", "Auth", "Check", vec![], None, timeout);
            }
            "queue" => {
                let queue = self.resolve_shared_queue(&self.name, "events").unwrap();
                self.enqueue_shared_queue(queue, Some(&self.id.to_le_bytes())).unwrap();
                return Action::Pause;
            }
            "histogram" => {
                let id = hostcalls::define_metric(MetricType::Histogram, "sizes").unwrap();
                hostcalls::record_metric(id, 70).unwrap();
            }
            "set-property" => self.set_property(vec!["tenant"], Some(b"east")),
            "properties" => {
                let text = self.show_properties(REQUEST_PROPERTIES, VARYING_PROPERTIES);
                self.set_http_request_header("x-properties", Some(&text));
            }
            "method" => self.set_http_request_header(":method", Some("PUT")),
            "query" => {
                let path = self.get_http_request_header(":path").unwrap();
                self.set_http_request_header(":path", Some(&format!("{path}?t=1")));
            }
            "path" => self.set_http_request_header(":path", Some("/other/new?from=filter")),
            "host" => self.set_http_request_header(":authority", Some("new.example")),
            "wrap" => self.set_http_request_header("content-length", None),
            "headers" => {
                self.set_http_request_header("x-test-a", Some("replaced"));
                self.set_http_request_header("x-test-b", None);
                self.add_http_request_header_bytes("X-Test-New", b"caf\xe9");
            }
            "all-headers" => {
                let mut all = self.get_http_request_headers();
                all.retain(|(name, _)| !name.starts_with("x-test-"));
                all.push(("x-test-only".into(), "1".into()));
                self.set_http_request_headers(all.iter().map(|(a, b)| (&a[..], &b[..])).collect());
            }
            _ => {}
        }
        Action::Continue
    }

    fn on_http_request_body(&mut self, size: usize, is_last: bool) -> Action {
        let body = self.get_http_request_body(0, size).unwrap_or_default();
        match self.mode.as_str() {
            "wrap" | "inspect" | "wait-body" if !is_last => return Action::Pause,
            "wrap" => self.set_http_request_body(0, size, &wrap(&self.name, &body)),
            "inspect" if body.ends_with(b"forbidden") => return self.refuse(422, "bad body"),
            "wait-body" => return self.wait(false),
            "trailers" if is_last => self.add_http_request_trailer("x-added", &self.name),
            "upper" => self.set_http_request_body(0, size, &body.to_ascii_uppercase()),
            _ => {}
        }
        Action::Continue
    }

    fn on_http_request_trailers(&mut self, count: usize) -> Action {
        let seen = format!("{count} {:?}", sorted(self.get_http_request_trailers()));
        if self.mode == "trailers" {
            self.set_http_request_trailer("x-sum", Some(&seen));
        }
        Action::Continue
    }

    fn on_http_response_trailers(&mut self, count: usize) -> Action {
        let seen = format!("{count} {:?}", sorted(self.get_http_response_trailers()));
        if self.mode == "trailers" {
            self.set_http_response_trailer("x-sum", Some(&seen));
        }
        Action::Continue
    }

    fn on_http_response_headers(&mut self, _: usize, is_last: bool) -> Action {
        self.add_http_response_header("x-answered-through", &self.name);
        match self.mode.as_str() {
            "wait" => return self.wait(true),
            "replace" => return self.refuse(409, "replaced"),
            "wrap" => self.set_http_response_header("content-length", None),
            "properties" => {
                let text = self.show_properties(RESPONSE_PROPERTIES, &[]);
                self.set_http_response_header("x-properties", Some(&text));
            }
            "status" => self.set_http_response_header(":status", Some("202")),
            "headers" => {
                let status = self.get_http_response_header(":status").unwrap();
                self.set_http_response_header("x-status", Some(&format!("{status} {is_last}")));
                self.set_http_response_header("x-internal", None);
                self.add_http_response_header("set-cookie", "c=3");
            }
            _ => {}
        }
        Action::Continue
    }

    fn on_http_response_body(&mut self, size: usize, is_last: bool) -> Action {
        let body = self.get_http_response_body(0, size).unwrap_or_default();
        match self.mode.as_str() {
            "wrap" | "wait-body" if !is_last => return Action::Pause,
            "wrap" => self.set_http_response_body(0, size, &wrap(&self.name, &body)),
            "wait-body" => return self.wait(true),
            "trailers" if is_last => self.add_http_response_trailer("x-added", &self.name),
            "upper" => self.set_http_response_body(0, size, &body.to_ascii_uppercase()),
            _ => {}
        }
        Action::Continue
    }
}

/// Envoy moves a replaced field to the end, and the sidecar leaves it in its place.
fn sorted(mut fields: Vec<(String, String)>) -> Vec<(String, String)> {
    fields.sort();
    fields
}

fn wrap(name: &str, body: &[u8]) -> Vec<u8> {
    [name.as_bytes(), b"(", body, b")"].concat()
}
