//! The web UI as a user sees it.

use crate::clusters::{now, serve};
use crate::devtools::Browser;
use cib_model::Document;
use cluster_page::{Access, Board};
use serde_json::json;
use std::ops::{Deref, DerefMut};
use std::path::PathBuf;
use std::sync::Arc;

pub struct Page {
    pub board: Arc<Board>,
    pub url: String,
    browser: Browser,
}

impl Page {
    /// Serves a CIB, and opens the overview.
    pub fn of(board: Board, cib: Document) -> Page {
        board.show(cib, now());
        Page::of_board(board)
    }

    pub fn of_board(board: Board) -> Page {
        let board = Arc::new(board);
        let url = format!("http://{}/", serve(Arc::clone(&board), Access::default()));
        let mut page = Page { board, url, browser: Browser::start() };
        page.resize(1440, 760, false);
        page.load("");
        page
    }

    /// Loads the page anew, with this fragment.
    pub fn load(&mut self, fragment: &str) {
        self.browser.open(&format!("{}#{fragment}", self.url));
        self.wait_for("document.documentElement.dataset.complete");
    }

    /// Waits until an element contains a text. Elements are separated by one space.
    pub fn shows(&mut self, selector: &str, text: &str) {
        self.wait_for(&format!("{}.includes({})", text_of(selector), json!(text)));
    }

    pub fn text(&mut self, selector: &str) -> String {
        self.evaluate(&text_of(selector)).as_str().expect("text").to_owned()
    }

    /// Waits until the row of a resource has this state and these nodes.
    pub fn has_row(&mut self, key: &str, state: &str, nodes: &str) {
        let cells = format!("[...document.querySelector({}).children]", json!(row(key)));
        let texts = format!("JSON.stringify({cells}.slice(1, 3).map((cell) => cell.textContent))");
        self.wait_for(&format!("{texts} === JSON.stringify({})", json!([state, nodes])));
    }

    /// Waits until the table has exactly these rows.
    pub fn has_rows(&mut self, keys: &[&str]) {
        let shown =
            "[...document.querySelectorAll('.row[data-key]')].map((row) => row.dataset.key)";
        self.wait_for(&format!("JSON.stringify({shown}) === JSON.stringify({})", json!(keys)));
    }

    /// Waits for an element, and clicks it.
    pub fn click(&mut self, selector: &str) {
        self.wait_for(&format!("(document.querySelector({}).click(), true)", json!(selector)));
    }

    /// Waits for a button or link with this text, and clicks it.
    pub fn choose(&mut self, text: &str) {
        let all = "[...document.querySelectorAll('button, a')]";
        self.wait_for(&format!(
            "({all}.find((it) => it.textContent === {}).click(), true)",
            json!(text)
        ));
    }

    pub fn has_focus(&mut self, selector: &str) {
        self.wait_for(&format!("document.activeElement.matches({})", json!(selector)));
    }

    /// Waits until every answer has arrived and the layout is for the present width.
    pub fn settle(&mut self) {
        let pending =
            "[...document.querySelectorAll('.empty')].some((it) => it.textContent.endsWith('…'))";
        self.wait_for(&format!("!{pending} && !document.getElementById('progress')"));
        let frame = "await new Promise(requestAnimationFrame);";
        self.evaluate(&format!("(async () => {{ {} }})()", frame.repeat(3)));
    }

    /// Saves a screenshot for the manual, if `PAGE_PICTURES` names a directory.
    pub fn picture(&mut self, name: &str, height: u32, dark: bool) {
        let Some(directory) = std::env::var_os("PAGE_PICTURES") else { return };
        self.resize(1440, height, dark);
        self.settle();
        let path = PathBuf::from(directory).join(format!("page-{name}.png"));
        std::fs::write(path, self.browser.picture()).expect("the picture can be written");
    }

    /// Scripts have thrown nothing, and no request or policy has failed.
    pub fn finish(self) {
        assert_eq!(self.errors(), Vec::<String>::new());
    }
}

/// The selector of a row.
pub fn row(key: &str) -> String {
    format!(".row[data-key={}]", json!(key))
}

fn text_of(selector: &str) -> String {
    format!(r"document.querySelector({}).innerText.replace(/\s+/g, ' ').trim()", json!(selector))
}

impl Deref for Page {
    type Target = Browser;

    fn deref(&self) -> &Browser {
        &self.browser
    }
}

impl DerefMut for Page {
    fn deref_mut(&mut self) -> &mut Browser {
        &mut self.browser
    }
}
