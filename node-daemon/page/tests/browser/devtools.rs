//! As much of the DevTools protocol as it takes to use a page. The browser is reached through two named pipes.

use serde_json::{Value, json};
use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};
use tempfile::TempDir;

const WAIT_LIMIT: Duration = Duration::from_secs(60);

pub struct Browser {
    child: Child,
    orders: File,
    answers: BufReader<File>,
    session: Option<String>,
    count: u64,
    errors: Vec<String>,
    _profile: TempDir,
}

impl Browser {
    /// Starts a browser without a window.
    pub fn start() -> Browser {
        Browser::start_with(Command::new("sh"))
    }

    /// The same through a shell that may be in another network namespace.
    pub fn start_with(mut shell: Command) -> Browser {
        let profile = tempfile::tempdir().expect("a directory for the profile");
        let [orders, answers] = ["orders", "answers"].map(|name| profile.path().join(name));
        let made = Command::new("mkfifo").args([&orders, &answers]).status();
        assert!(made.is_ok_and(|status| status.success()), "needs mkfifo");
        // Chromium starts as root only without its sandbox.
        let script = r#"[ "$(id -u)" != 0 ] || set -- "$@" --no-sandbox
            for name in chromium chromium-browser google-chrome; do
                ! command -v "$name" >/dev/null || exec "$name" "$@" 3<"$ORDERS" 4>"$ANSWERS"
            done"#;
        let child = shell
            .args([
                "-c",
                script,
                "sh",
                "--headless",
                "--remote-debugging-pipe",
                "--disable-gpu",
                "--disable-quic",
            ])
            .args([
                "--no-first-run",
                "--disable-background-networking",
                "--disable-component-update",
            ])
            .args(["--disable-sync", "--disable-dev-shm-usage", "--proxy-server=direct://"])
            .arg(format!("--user-data-dir={}", profile.path().join("profile").display()))
            .env("ORDERS", &orders)
            .env("ANSWERS", &answers)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("a shell");
        // Opened in the order in which the shell does: each waits for the other end.
        let orders = File::options().write(true).open(orders).expect("the browser reads");
        let answers = File::open(answers).expect("the browser writes");
        let answers = BufReader::new(answers);
        let (session, errors) = (None, Vec::new());
        let mut browser =
            Browser { child, orders, answers, session, count: 0, errors, _profile: profile };
        let target = browser.order("Target.createTarget", json!({"url": "about:blank"}));
        let attach = json!({"targetId": target["targetId"], "flatten": true});
        let session = browser.order("Target.attachToTarget", attach);
        browser.session = session["sessionId"].as_str().map(str::to_owned);
        browser.order("Runtime.enable", json!({}));
        browser.order("Log.enable", json!({}));
        browser.order("Emulation.setTimezoneOverride", json!({"timezoneId": "UTC"}));
        browser.order("Emulation.setScrollbarsHidden", json!({"hidden": true}));
        browser.order("Emulation.setFocusEmulationEnabled", json!({"enabled": true}));
        browser
    }

    /// Gives an order and waits until it is carried out. Errors of the page meanwhile are kept.
    fn order(&mut self, method: &str, parameters: Value) -> Value {
        self.count += 1;
        let mut order = json!({"id": self.count, "method": method, "params": parameters});
        if let Some(session) = &self.session {
            order["sessionId"] = json!(session);
        }
        self.orders.write_all(format!("{order}\0").as_bytes()).expect("the browser runs");
        loop {
            let mut message = Vec::new();
            self.answers.read_until(0, &mut message).expect("the browser runs");
            message.pop();
            let mut message: Value =
                serde_json::from_slice(&message).expect("the browser speaks JSON");
            if message["id"] == self.count {
                assert!(message["error"].is_null(), "{method}: {message}");
                return message["result"].take();
            }
            let told = message["method"].as_str().unwrap_or_default();
            let is_error = message["params"]["entry"]["level"] == "error";
            if told == "Runtime.exceptionThrown" || (told == "Log.entryAdded" && is_error) {
                self.errors.push(message["params"].to_string());
            }
        }
    }

    /// Loads a new document, even if only the fragment differs.
    pub fn open(&mut self, address: &str) {
        self.order("Page.navigate", json!({"url": "about:blank"}));
        self.wait_for("location.href === 'about:blank'");
        self.order("Page.navigate", json!({"url": address}));
    }

    /// The value of an expression in the page.
    pub fn evaluate(&mut self, expression: &str) -> Value {
        let asked = json!({"expression": expression, "returnByValue": true, "awaitPromise": true});
        let mut answer = self.order("Runtime.evaluate", asked);
        assert!(answer["exceptionDetails"].is_null(), "{expression}: {answer}");
        answer["result"]["value"].take()
    }

    /// Waits until an expression is true.
    pub fn wait_for(&mut self, expression: &str) {
        let until = Instant::now() + WAIT_LIMIT;
        let guarded = format!(
            "(() => {{ try {{ return Boolean({expression}); }} catch {{ return false; }} }})()"
        );
        while self.evaluate(&guarded) != json!(true) {
            if Instant::now() > until {
                let text = self.evaluate("document.body.innerText.slice(0, 3000)");
                panic!("never: {expression}; errors: {:?}; text: {text}", self.errors);
            }
            thread::sleep(Duration::from_millis(5));
        }
    }

    /// Presses a key where the focus is.
    pub fn press(&mut self, key: &str) {
        let mut event = json!({"type": "keyDown", "key": key});
        match key {
            "Tab" => event["windowsVirtualKeyCode"] = json!(9),
            "Enter" => event["text"] = json!("\r"),
            _ if key.len() == 1 => event["text"] = json!(key),
            _ => {}
        }
        self.order("Input.dispatchKeyEvent", event);
        self.order("Input.dispatchKeyEvent", json!({"type": "keyUp", "key": key}));
    }

    pub fn resize(&mut self, width: u32, height: u32, dark: bool) {
        let size = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600});
        self.order("Emulation.setDeviceMetricsOverride", size);
        let scheme = if dark { "dark" } else { "light" };
        let feature = json!({"features": [{"name": "prefers-color-scheme", "value": scheme}]});
        self.order("Emulation.setEmulatedMedia", feature);
    }

    /// Has downloads saved in a directory.
    pub fn download_to(&mut self, directory: &std::path::Path) {
        self.order(
            "Page.setDownloadBehavior",
            json!({"behavior": "allow", "downloadPath": directory}),
        );
    }

    /// What is to be seen, as PNG.
    pub fn picture(&mut self) -> Vec<u8> {
        let shot = self.order("Page.captureScreenshot", json!({"format": "png"}));
        decoded(shot["data"].as_str().expect("a picture"))
    }

    /// Errors of the page so far.
    pub fn errors(&self) -> Vec<String> {
        self.errors.clone()
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // What has ended already needs no end.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Base64, as the protocol has pictures.
fn decoded(text: &str) -> Vec<u8> {
    let value = |c: u8| match c {
        b'A'..=b'Z' => Some(c - b'A'),
        b'a'..=b'z' => Some(c - b'a' + 26),
        b'0'..=b'9' => Some(c - b'0' + 52),
        b'+' => Some(62),
        b'/' => Some(63),
        _ => None,
    };
    let (mut out, mut bits, mut held) = (Vec::new(), 0_u32, 0);
    for six in text.bytes().filter_map(value) {
        bits = (bits << 6) | u32::from(six);
        held += 6;
        if held >= 8 {
            held -= 8;
            out.push((bits >> held) as u8);
        }
    }
    out
}
