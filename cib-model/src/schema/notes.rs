/// The sentences about one upgrade.
#[derive(Debug, Default)]
pub(super) struct Notes {
    pub all: Vec<String>,
    /// Those about settings that no longer have their effect.
    pub losses: Vec<String>,
}

impl Notes {
    /// A rewrite that keeps the meaning.
    pub fn push(&mut self, note: String) {
        self.all.push(note);
    }

    pub fn lose(&mut self, note: String) {
        self.losses.push(note.clone());
        self.push(note);
    }
}
