//! Live status display in a terminal.

use std::io::{self, Write};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::Duration;

use clap::ArgMatches;
use cluster_cli::local_node;
use crossterm::event::{Event, KeyCode, KeyEvent, KeyModifiers};
use crossterm::terminal::{self, Clear, ClearType, EnterAlternateScreen, LeaveAlternateScreen};
use crossterm::{cursor, execute, queue, style};

use super::external::Agent;
use super::{Look, View, listing};
use crate::pacemaker::exit;

/// Changes within this time are shown together.
const TOGETHER: Duration = Duration::from_millis(50);

/// What makes the output change.
pub(super) enum News {
    /// The cluster has changed, or may have.
    Changed,
    /// The screen has another size.
    Resized,
    /// The user, or a signal, wants an end.
    Quit,
}

/// The terminal while it is ours; it becomes again what it was when this is dropped.
struct Screen;

impl Screen {
    fn open() -> io::Result<Screen> {
        terminal::enable_raw_mode()?;
        let screen = Screen;
        execute!(io::stdout(), EnterAlternateScreen, cursor::Hide)?;
        Ok(screen)
    }

    /// Shows text from its beginning, as much as there is room for.
    fn show(&self, text: &str) -> io::Result<()> {
        let (columns, rows) = terminal::size()?;
        let mut out = io::stdout().lock();
        queue!(out, cursor::MoveTo(0, 0))?;
        for (row, line) in text.lines().take(usize::from(rows)).enumerate() {
            if row > 0 {
                queue!(out, style::Print("\r\n"))?;
            }
            let line: String = expanded(line).chars().take(usize::from(columns)).collect();
            queue!(out, style::Print(line), Clear(ClearType::UntilNewLine))?;
        }
        queue!(out, Clear(ClearType::FromCursorDown))?;
        out.flush()
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        // With the terminal gone nobody minds.
        let _ = execute!(io::stdout(), cursor::Show, LeaveAlternateScreen);
        let _ = terminal::disable_raw_mode();
    }
}

/// A line with blanks in place of tabs.
fn expanded(line: &str) -> String {
    let mut out = String::new();
    let mut column = 0;
    for c in line.chars() {
        let width = if c == '\t' { 8 - column % 8 } else { 1 };
        column += width;
        match c {
            '\t' => out.extend(std::iter::repeat_n(' ', width)),
            c if c.is_control() => out.push('?'),
            c => out.push(c),
        }
    }
    out
}

/// Shows the status until the user types q or Ctrl-C, or a signal comes.
pub fn run(view: &View, matches: &ArgMatches) -> u8 {
    match Screen::open().and_then(|screen| follow(view, matches, &screen)) {
        Ok(()) => exit::OK,
        Err(error) => {
            eprintln!("crm_mon: {error}");
            exit::OS
        }
    }
}

fn follow(view: &View, matches: &ArgMatches, screen: &Screen) -> io::Result<()> {
    let (sender, news) = channel();
    listen_to_user(sender.clone());
    listen(view, matches, sender)?;
    loop {
        let shown = match Look::take(view) {
            Ok(look) => listing(view, &look),
            Err((text, _)) => format!("{text}\n"),
        };
        screen.show(&shown)?;
        loop {
            match news.recv_timeout(view.interval) {
                Ok(News::Quit) | Err(RecvTimeoutError::Disconnected) => return Ok(()),
                Ok(News::Resized) => screen.show(&shown)?,
                Ok(News::Changed) if !gather(&news) => return Ok(()),
                Ok(News::Changed) | Err(RecvTimeoutError::Timeout) => break,
            }
        }
    }
}

/// Takes the changes that follow at once; false if the user wants an end.
pub(super) fn gather(news: &Receiver<News>) -> bool {
    thread::sleep(TOGETHER);
    !news.try_iter().any(|news| matches!(news, News::Quit))
}

fn listen_to_user(news: Sender<News>) {
    thread::spawn(move || {
        loop {
            let said = match crossterm::event::read() {
                Ok(Event::Key(key)) if ends(key) => News::Quit,
                Ok(Event::Resize(..)) => News::Resized,
                Ok(_) => continue,
                // The terminal is gone.
                Err(_) => News::Quit,
            };
            if news.send(said).is_err() {
                return;
            }
        }
    });
}

fn ends(key: KeyEvent) -> bool {
    let control = key.modifiers.contains(KeyModifiers::CONTROL);
    matches!((key.code, control), (KeyCode::Char('q' | 'Q'), false) | (KeyCode::Char('c'), true))
}

fn listen_to_signals(news: Sender<News>) -> io::Result<()> {
    use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
    let mut signals = signal_hook::iterator::Signals::new([SIGHUP, SIGINT, SIGTERM])?;
    thread::spawn(move || {
        for _ in signals.forever() {
            if news.send(News::Quit).is_err() {
                return;
            }
        }
    });
    Ok(())
}

/// Sends signals and the changes of the cluster, and runs the external agent for these.
pub(super) fn listen(view: &View, matches: &ArgMatches, news: Sender<News>) -> io::Result<()> {
    listen_to_signals(news.clone())?;
    let mut watch = local_node::cluster("crm_mon").watch().map_err(io::Error::other)?;
    let agent = Agent::start(matches, view.interval);
    thread::spawn(move || {
        watch.try_for_each(|event| {
            agent.iter().for_each(|agent| agent.notify(&event));
            news.send(News::Changed)
        })
    });
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tabs_take_the_room_they_have_in_a_terminal() {
        assert_eq!(expanded("web\t(x):\t Started"), "web     (x):     Started");
        assert_eq!(expanded("a\u{1b}[2J"), "a?[2J");
    }
}
