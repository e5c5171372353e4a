//! Random choices that follow from a seed.

/// SplitMix64.
pub struct Dice(pub u64);

impl Dice {
    pub fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let z = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((z ^ (z >> 31)) % end as u64) as usize
    }

    pub fn one_in(&mut self, times: usize) -> bool {
        self.below(times) == 0
    }

    pub fn pick<T: Clone>(&mut self, among: &[T]) -> T {
        among[self.below(among.len())].clone()
    }

    /// One of the words between blanks.
    pub fn word<'w>(&mut self, words: &'w str) -> &'w str {
        self.pick(&words.split_ascii_whitespace().collect::<Vec<_>>())
    }

    /// Up to `most` of the words, each behind a blank.
    pub fn words(&mut self, most: usize, words: &str) -> String {
        (0..self.below(most + 1)).flat_map(|_| [" ", self.word(words)]).collect()
    }
}
