//! Health, the table and the explanation, while the cluster changes.

use crate::clusters::{BUNDLES, STORE, at_rest, live, now, shop_with, without};
use crate::page::{Page, row};
use cluster_page::Board;
use serde_json::json;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::{io, thread};

#[test]
#[ignore = "needs chromium"]
fn health_comes_first_and_why_leads_with_the_reason() {
    let store = at_rest(STORE);
    let mut page = Page::of(live::board(), store.clone());
    page.shows("#health", "Healthy Cluster 3 of 3 nodes online");
    page.shows("#source", "Live");
    page.has_row("db", "3 of 3 started", "anna (promoted), bert, cleo");

    page.click(&row("storage"));
    page.shows("#why .definition", "options user=shop,password=****");
    page.click(&row("shop"));
    page.shows("#why .lead", "shop runs on bert because constraint shop-on-bert prefers bert");
    page.shows("#why .graph", "db 3 of 3 started db-ip on anna shop on bert backup on cleo");
    assert_eq!(page.evaluate("document.querySelectorAll('#why .arrow').length"), 6);
    page.shows("#why .scores", "+50 location of shop");

    page.board.show(without(&store, "cleo", 0), now());
    page.shows("#attention", "Node cleo is unclean");
    page.shows("#attention", "stonith_admin --history cleo");
    page.has_row("backup", "Lost", "cleo");
    page.choose("Show the steps");
    page.shows("#next .steps", "fence cleo");

    page.board.show(without(&store, "cleo", 9), now());
    page.shows("#attention", "Resource backup is not running");
    page.shows("#health", "Critical 3 problems, 1 critical");
    page.has_row("backup", "Stopped", "nowhere");
    page.wait_for("document.title === 'Critical · shop'");
    page.picture("overview", 904, false);
    page.click("#problems");
    page.has_rows(&["backup"]);
    page.finish();
}

#[test]
#[ignore = "needs chromium"]
fn a_file_is_not_live_and_a_failure_is_explained_by_keyboard() {
    let mut page = Page::of(Board::of_file("shop.xml"), shop_with(7));
    page.shows("#source", "File shop.xml, not live");
    page.shows("#attention", "Not checked in a file: links, votes");
    page.shows("#health", "Critical 1 problem ");
    page.shows("#nodes", "1 resource ");
    page.press("Escape");
    page.has_focus(&row("fence"));
    page.press("ArrowDown");
    page.press("Enter");
    page.shows("#why .lead", "Resource web has failed on anna. Its monitor on anna failed");
    page.shows("#why", "understudy resource cleanup web --node anna");
    page.has_focus(&row("web"));
    page.press("Tab");
    page.has_focus("#why");
    page.press("Escape");
    page.has_focus(&row("web"));

    // On a phone the explanation covers the table, so the focus goes there and back.
    page.resize(400, 800, false);
    page.settle();
    page.press("Enter");
    page.has_focus("#why");
    page.press("Escape");
    page.has_focus(&row("web"));

    page.press("f");
    page.shows("#changes", "web fails on anna");
    page.press("u");
    page.shows("main", "Add a change");
    page.press("/");
    page.has_focus("#search");
    page.press("d");
    page.press("b");
    page.has_rows(&["db"]);
    page.board.lose("line 3: unexpected end");
    page.shows("#stale", "The file cannot be read: line 3");
    page.shows("#health", "Unknown");
    page.finish();
}

#[test]
#[ignore = "needs chromium"]
fn bundles_are_shown_on_their_hosts() {
    let bundles = at_rest(BUNDLES);
    let mut page = Page::of(live::board(), bundles.clone());
    page.shows("#nodes", "anna DC online · 2 resources, 1 guest");
    assert_eq!(page.evaluate("document.querySelectorAll('.tile').length"), 3);
    page.has_row("cache", "3 of 3 started", "anna (promoted), bert, cleo");
    page.click(&format!("{} .fold", row("cache")));
    page.click(&format!("{} .fold", row("cache/0")));
    page.has_row("redis:0", "Promoted", "anna");
    page.picture("bundles", 640, false);

    page.click("[data-node=bert]");
    page.choose("it fails");
    page.shows("#outcome", "Survives");
    page.shows("#outcome", "web Moves bert and cleo anna and cleo");
    page.shows("#outcome .steps", "start httpd on anna");

    page.choose("Overview");
    page.board.show(without(&bundles, "bert", 0), now());
    page.has_row("web", "1 of 2 started", "bert (lost), cleo");
    page.finish();
}

/// Forwards connections to a server, or drops them all.
struct Relay {
    url: String,
    /// `None` while it is cut.
    streams: Arc<Mutex<Option<Vec<TcpStream>>>>,
}

impl Relay {
    fn to(url: &str) -> io::Result<Relay> {
        let server = url.trim_start_matches("http://").trim_end_matches('/').to_owned();
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let url = format!("http://{}/", listener.local_addr()?);
        let streams = Arc::new(Mutex::new(Some(Vec::new())));
        let relay = Relay { url, streams: Arc::clone(&streams) };
        let forward = move |client: TcpStream| {
            let mut streams = streams.lock().expect("no panic");
            let Some(streams) = streams.as_mut() else { return Ok(()) };
            let server = TcpStream::connect(&server)?;
            for (from, to) in [(&client, &server), (&server, &client)] {
                let (mut from, mut to) = (from.try_clone()?, to.try_clone()?);
                thread::spawn(move || {
                    io::copy(&mut from, &mut to).and(to.shutdown(Shutdown::Write))
                });
            }
            streams.push(client);
            io::Result::Ok(())
        };
        thread::spawn(move || listener.incoming().flatten().try_for_each(forward));
        Ok(relay)
    }

    fn connect(&self, on: bool) {
        let old =
            std::mem::replace(&mut *self.streams.lock().expect("no panic"), on.then(Vec::new));
        // Most are closed already.
        old.into_iter().flatten().for_each(|stream| drop(stream.shutdown(Shutdown::Both)));
    }
}

#[test]
#[ignore = "needs chromium"]
fn a_lost_connection_is_obvious_and_is_made_again() {
    let store = at_rest(STORE);
    let mut page = Page::of(live::board(), store.clone());
    let relay = Relay::to(&page.url).expect("a free port");
    page.url.clone_from(&relay.url);
    page.load("");
    relay.connect(false);
    page.shows("#stale", "This page is out of date. No connection to the web UI's server");
    assert_eq!(page.text("#health"), "Unknown");
    assert_eq!(page.evaluate("document.title"), json!("Unknown · shop"));

    page.board.show(without(&store, "bert", 9), now());
    relay.connect(true);
    page.has_row("shop", "Started", "anna");
    page.wait_for("!document.getElementById('stale')");

    page.board.lose("the node has stopped");
    page.shows("#stale", "No connection to the cluster: the node has stopped");
    page.shows("#attention", "Understudy is not running on this node");
}
