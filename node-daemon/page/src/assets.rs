//! The page and its scripts, embedded in the binary.

use crate::http::Response;
use std::fmt::Write;
use std::sync::LazyLock;

const PAGE: &str = include_str!("assets/page.html");
const STYLE: &str = concat!(
    include_str!("assets/base.css"),
    include_str!("assets/overview.css"),
    include_str!("assets/pictures.css")
);

macro_rules! scripts {
    ($($name:literal)*) => {
        &[$((concat!($name, ".js"), include_str!(concat!("assets/", $name, ".js")))),*]
    };
}

/// Names and contents. `main.js` describes how they fit together.
const SCRIPTS: &[(&str, &str)] = scripts!(
    "main" "address" "api" "attention" "changes" "connection" "differences" "dom" "drill" "graph" "header" "impact" "incidents" "keyboard"
    "model" "nodes" "overview" "parts" "report" "resources" "steps" "store" "survival" "whatif" "why" "words"
);

/// An import map with each module as a `data:` URL. A request for each would cost a connection and an access check.
static MODULES: LazyLock<String> = LazyLock::new(|| {
    let module = |(name, source): &(&str, &str)| {
        // A `data:` URL cannot be the base of a relative import.
        let source = source.replace("from \"./", "from \"") + "//# sourceURL=" + name;
        format!("\"{name}\": \"data:text/javascript,{}\"", percent_encoded(&source))
    };
    format!("{{\"imports\": {{{}}}}}", SCRIPTS.iter().map(module).collect::<Vec<_>>().join(",\n"))
});

/// Encodes all that is special in a URL, a JSON string or a script element.
fn percent_encoded(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for byte in text.bytes() {
        if (b' '..=b'~').contains(&byte) && !b"%#?\"\\<".contains(&byte) {
            out.push(byte.into());
        } else {
            let _ = write!(out, "%{byte:02X}");
        }
    }
    out
}

/// The page, with its style and modules inside. Only those may run, and no script may parse markup.
pub(crate) fn page(source: &str) -> Response {
    let Ok(nonce) = crate::access::random_token() else {
        return Response::error(503, "failed to get random numbers from the kernel");
    };
    let page = PAGE
        .replace("{source}", source)
        .replace("{nonce}", &nonce)
        .replace("{style}", STYLE)
        .replace("{modules}", &MODULES);
    let mut response = Response::new("text/html; charset=utf-8", page);
    let policy = format!(
        "default-src 'none'; style-src 'nonce-{nonce}'; script-src 'nonce-{nonce}'; connect-src 'self'; \
         img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
         require-trusted-types-for 'script'; trusted-types 'none'"
    );
    response.headers.push(("Content-Security-Policy", policy));
    response
}
