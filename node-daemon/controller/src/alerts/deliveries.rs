//! Repeats failed deliveries. Messages about one subject reach a recipient in order, so that "down" never follows
//! "back". Those about other subjects do not wait, because a recipient may reject one message for good.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster_messages::{AlertRun, Delivery};
use cluster_types::log;

/// The pause doubles with each failure.
const FIRST_PAUSE: Duration = Duration::from_secs(5);
const LONGEST_PAUSE: Duration = Duration::from_secs(300);
/// An older message is dropped at its next failure.
const MAX_AGE: Duration = Duration::from_secs(3600);
const MAX_MESSAGES: usize = 200;
/// The variable with a summary's sentence.
const TEXT: &str = "CRM_alert_desc";

/// An alert's id, and one of its recipients.
pub(crate) type Receiver = (String, String);

struct Message {
    receiver: Receiver,
    /// `None` for an event, which needs no order.
    subject: Option<String>,
    run: AlertRun,
    created: Duration,
    pause: Duration,
    /// `None` while its agent runs.
    due: Option<Duration>,
}

/// The messages that are not delivered yet, oldest first.
#[derive(Default)]
pub(crate) struct Deliveries(Vec<Message>);

impl Deliveries {
    /// Adds a message. Take it with [`Deliveries::due`] before the next one is added.
    pub fn add(&mut self, now: Duration, receiver: Receiver, subject: Option<&str>, run: AlertRun) {
        if self.0.len() >= MAX_MESSAGES {
            let event = self.0.iter().position(|message| message.subject.is_none());
            self.0.remove(event.unwrap_or(0));
        }
        let subject = subject.map(str::to_owned);
        if subject.is_some() {
            self.end_pauses(now, |message| {
                message.receiver == receiver && message.subject == subject
            });
        }
        let (created, pause, due) = (now, FIRST_PAUSE, Some(now));
        self.0.push(Message { receiver, subject, run, created, pause, due });
    }

    /// Takes the result of an alert agent.
    pub fn finished(&mut self, now: Duration, receiver: &Receiver, result: &Delivery) {
        let position = self.0.iter().position(|Message { run, due, .. }| {
            let mut variables = run.environment.iter();
            due.is_none()
                && run.id == result.alert
                && variables.all(|(name, value)| {
                    let sent = result.variables.get(name);
                    sent.is_some_and(|sent| {
                        sent == value || name == TEXT && sent.starts_with(value)
                    })
                })
        });
        match (position, &result.error) {
            (_, None) => {
                position.map(|position| self.0.remove(position));
                self.end_pauses(now, |message| message.receiver == *receiver);
            }
            (Some(position), Some(_)) if now >= self.0[position].created + MAX_AGE => {
                let id = self.0.remove(position).run.id;
                log::error!("controller: alert {id} has failed for an hour; dropping the message");
            }
            (Some(position), Some(_)) => {
                let message = &mut self.0[position];
                message.due = Some(now + message.pause);
                message.pause = (message.pause * 2).min(LONGEST_PAUSE);
            }
            (None, Some(_)) => {}
        }
    }

    pub fn forget(&mut self, receiver: &Receiver) {
        self.0.retain(|message| message.receiver != *receiver);
    }

    /// Drops the summaries that were added at or after `time`.
    pub fn forget_summaries_since(&mut self, time: Duration) {
        self.0.retain(|message| message.subject.is_none() || message.created < time);
    }

    /// Whether a summary about this subject is not delivered yet.
    pub fn has_pending(&self, subject: &str) -> bool {
        self.0.iter().any(|message| message.subject.as_deref() == Some(subject))
    }

    /// The agents to run now. A late summary says so, because another DC may have sent newer ones.
    pub fn due(&mut self, now: Duration) -> Vec<AlertRun> {
        let due = self.waiting().filter(|(_, due)| *due <= now).map(|(position, _)| position);
        let due = Vec::from_iter(due);
        let start = |position: usize| {
            let message = &mut self.0[position];
            message.due = None;
            let (mut run, minutes) = (message.run.clone(), (now - message.created).as_secs() / 60);
            let text = run.environment.iter_mut().find(|(name, _)| name == TEXT);
            if let Some((_, text)) = text.filter(|_| minutes > 0 && message.subject.is_some()) {
                *text += &format!(" (delayed by {minutes} min)");
            }
            run
        };
        due.into_iter().map(start).collect()
    }

    pub fn poll_timeout(&self) -> Option<Duration> {
        self.waiting().map(|(_, due)| due).min()
    }

    /// The position and the time of each message that waits only for that time.
    fn waiting(&self) -> impl Iterator<Item = (usize, Duration)> {
        let mut subjects = BTreeSet::new();
        self.0.iter().enumerate().filter_map(move |(position, message)| {
            let subject = message.subject.as_ref();
            let is_first = subject.is_none_or(|it| subjects.insert((&message.receiver, it)));
            Some((position, message.due.filter(|_| is_first)?))
        })
    }

    fn end_pauses(&mut self, now: Duration, is_selected: impl Fn(&Message) -> bool) {
        for message in self.0.iter_mut().filter(|message| is_selected(message)) {
            message.due = message.due.and(Some(now));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    fn chat() -> Receiver {
        ("chat".to_owned(), "url".to_owned())
    }

    fn add(all: &mut Deliveries, now: u64, subject: Option<&str>, text: &str) {
        let environment = vec![(TEXT.to_owned(), text.to_owned())];
        let run = AlertRun { id: chat().0, path: String::new(), timeout_ms: 0, environment };
        all.add(at(now), chat(), subject, run);
    }

    /// Runs the agents that are due until none is, and returns their texts.
    fn attempts(all: &mut Deliveries, now: Duration, passes: fn(&str) -> bool) -> Vec<String> {
        let mut texts = Vec::new();
        while all.poll_timeout().is_some_and(|due| due <= now) {
            for AlertRun { id: alert, environment, .. } in all.due(now) {
                let text = environment[0].1.clone();
                let error = (!passes(&text)).then(String::new);
                let variables = environment.into_iter().collect();
                all.finished(now, &chat(), &Delivery { alert, variables, error });
                texts.push(text);
            }
        }
        texts
    }

    #[test]
    fn messages_about_one_subject_arrive_once_and_in_order() {
        let all = &mut Deliveries::default();
        add(all, 0, Some("web"), "down");
        assert_eq!(attempts(all, at(0), |_| false), ["down"]);
        add(all, 1, Some("web"), "back");
        assert_eq!(attempts(all, at(1), |_| false), ["down"]);
        assert_eq!(all.poll_timeout(), Some(at(11)));
        assert_eq!(attempts(all, at(11), |_| true), ["down", "back"]);
        assert_eq!(all.poll_timeout(), None);
    }

    #[test]
    fn a_rejected_message_delays_no_other_subject_and_is_dropped_after_an_hour() {
        let all = &mut Deliveries::default();
        add(all, 0, Some("web"), "rejected");
        add(all, 0, Some("db"), "down");
        assert!(attempts(all, at(0), |text| text == "down").contains(&"down".to_owned()));
        let mut times = Vec::new();
        while let Some(due) = all.poll_timeout() {
            let delay = format!("rejected (delayed by {} min)", due.as_secs() / 60);
            assert_eq!(
                attempts(all, due, |_| false),
                [if due < at(60) { "rejected" } else { &delay }]
            );
            times.push(due.as_secs());
        }
        assert_eq!((times.len(), times.last()), (16, Some(&3610)));
    }

    #[test]
    fn only_the_later_summaries_are_forgotten() {
        let all = &mut Deliveries::default();
        for (now, subject, text) in
            [(0, Some("db"), "moved"), (1, Some("web"), "down"), (1, None, "lost")]
        {
            add(all, now, subject, text);
            attempts(all, at(now), |_| false);
        }
        all.forget_summaries_since(at(1));
        assert!(all.has_pending("db") && !all.has_pending("web"));
        assert_eq!(attempts(all, at(10), |_| true), ["moved", "lost"]);
    }

    #[test]
    fn a_flood_of_events_does_not_displace_a_summary() {
        let all = &mut Deliveries::default();
        add(all, 0, Some("web"), "down");
        for number in 0..1000 {
            add(all, 0, None, &number.to_string());
            attempts(all, at(0), |_| false);
        }
        let repeated = attempts(all, at(5), |_| true);
        assert_eq!((repeated.len(), &*repeated[0]), (MAX_MESSAGES, "down"));
    }
}
