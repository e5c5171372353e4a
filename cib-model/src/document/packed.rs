//! Stores an element's children in compressed (packed) form, shared between copies of the document.
//!
//! Packed children are not visible through element accessors. They are serialized, compared, copied and removed with
//! their parent, so only code that searches them must unpack them first. Only elements without grandchildren can be
//! packed.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::hash::BuildHasher;
use std::ops::Range;
use std::sync::Arc;

use lz4_flex::block::{compress_prepend_size_with_dict, decompress_size_prepended_with_dict};

use super::{Document, Element, ElementId};

/// Ends each name and value of a record; a second one ends an element. XML allows it nowhere.
const END: char = '\0';

/// Bytes of samples from which no more are added: each change of a record reads them all.
const SAMPLES: usize = 1500;

/// All that a document has packed, by parent. Copies share the table, too, until it changes.
#[derive(Clone, Default)]
pub(super) struct PackedLists(Option<Arc<BTreeMap<ElementId, Arc<Packed>>>>);

impl PackedLists {
    fn get(&self, parent: ElementId) -> Option<&Arc<Packed>> {
        self.0.as_ref()?.get(&parent)
    }

    fn iter(&self) -> impl Iterator<Item = (&ElementId, &Arc<Packed>)> {
        self.0.iter().flat_map(|table| table.iter())
    }

    fn insert(&mut self, parent: ElementId, packed: Arc<Packed>) {
        Arc::make_mut(self.0.get_or_insert_default()).insert(parent, packed);
    }

    pub(super) fn remove(&mut self, parent: ElementId) -> Option<Arc<Packed>> {
        self.get(parent)?;
        Arc::make_mut(self.0.as_mut()?).remove(&parent)
    }
}

/// The children of one element, one record each.
#[derive(Clone, Default)]
pub(super) struct Packed {
    /// Texts of records that others resemble. It grows at the front, since records refer to it from its end.
    sample: Vec<u8>,
    bytes: Vec<u8>,
    records: Vec<Record>,
    /// The records that are unpacked as the first children of the element, in ascending order.
    open: Vec<usize>,
}

#[derive(Clone, Copy)]
struct Record {
    id_hash: u32,
    /// In [`Packed::bytes`], where the next record begins.
    end: u32,
}

fn id_hash(element: Element<'_>) -> u32 {
    foldhash::fast::FixedState::default().hash_one(element.xml_id()) as u32
}

impl Packed {
    fn range(&self, index: usize) -> Range<usize> {
        let start = index.checked_sub(1).map_or(0, |before| self.records[before].end);
        start as usize..self.records[index].end as usize
    }

    /// Replaces a record, or adds one after the last.
    fn put(&mut self, index: usize, child: Element<'_>) {
        let mut text = String::with_capacity(SAMPLES);
        for element in child.descendants() {
            let attributes = element.attributes().flat_map(|(name, value)| [name, value]);
            for word in [element.name()].into_iter().chain(attributes).chain([""]) {
                text.push_str(word);
                text.push(END);
            }
        }
        let mut new = compress_prepend_size_with_dict(text.as_bytes(), &self.sample);
        if new.len() > text.len() / 4 && self.sample.len() < SAMPLES {
            self.sample.splice(..0, text.bytes());
            new = compress_prepend_size_with_dict(text.as_bytes(), &self.sample);
        }
        if index == self.records.len() {
            self.records.push(Record { id_hash: id_hash(child), end: self.bytes.len() as u32 });
        }
        let old = self.range(index);
        for record in &mut self.records[index..] {
            record.end = record.end - old.len() as u32 + new.len() as u32;
        }
        if self.bytes.capacity() < self.bytes.len() + new.len() {
            // Doubling would waste a third of what all histories take.
            self.bytes.reserve_exact(new.len() + self.bytes.len() / 8);
        }
        self.bytes.splice(old, new);
    }

    /// Appends the element of a record to `parent`.
    fn get(&self, index: usize, document: &mut Document, parent: ElementId) -> ElementId {
        let bytes =
            decompress_size_prepended_with_dict(&self.bytes[self.range(index)], &self.sample);
        let text = String::from_utf8(bytes.expect("compressed here")).expect("made of text");
        let mut words = text.split_terminator(END);
        let mut first = None;
        while let Some(name) = words.next() {
            let element = document.append_element(first.unwrap_or(parent), name);
            first.get_or_insert(element);
            while let Some(name) = words.next().filter(|name| !name.is_empty()) {
                let name = document.names.intern(name);
                document.add_attribute(element.0, name, words.next().unwrap_or_default());
            }
        }
        first.expect("a record has an element")
    }

    pub(super) fn append_to(&self, document: &mut Document, parent: ElementId) {
        debug_assert!(self.open.is_empty(), "what was opened is packed again first");
        for index in 0..self.records.len() {
            self.get(index, document, parent);
        }
    }
}

impl<'d> Element<'d> {
    pub(super) fn packed(self) -> Option<&'d Arc<Packed>> {
        self.document().packed.get(self.id())
    }

    /// How many children views do not see.
    pub(crate) fn packed_children(self) -> usize {
        self.packed().map_or(0, |packed| packed.records.len() - packed.open.len())
    }
}

impl Document {
    /// The elements with packed children.
    pub(crate) fn packed_elements(&self) -> impl Iterator<Item = Element<'_>> {
        self.packed.iter().map(|(id, _)| self.element(*id))
    }

    pub(crate) fn has_packed(&self) -> bool {
        self.packed.0.as_ref().is_some_and(|table| !table.is_empty())
    }

    /// Whether one is a copy of the other in which nothing was packed or unpacked.
    pub(crate) fn packs_like(&self, other: &Document) -> bool {
        self.packed.0.as_ref().map(Arc::as_ptr) == other.packed.0.as_ref().map(Arc::as_ptr)
    }

    pub(crate) fn is_packed(&self, parent: ElementId) -> bool {
        self.packed.get(parent).is_some()
    }

    /// Packs the children that views see: those from [`Document::open_packed`] in their places, others after the last.
    pub(crate) fn pack(&mut self, parent: ElementId) {
        let mut shared = self.packed.remove(parent).unwrap_or_default();
        let packed = Arc::make_mut(&mut shared);
        let places = std::mem::take(&mut packed.open).into_iter().chain(packed.records.len()..);
        for (child, index) in self.element(parent).children().zip(places) {
            packed.put(index, child);
        }
        self.remove_children(parent);
        self.packed.insert(parent, shared);
    }

    /// Unpacks at least the children with the id of `like`. Until the next [`Document::pack`] elements may only be
    /// changed and appended.
    pub(crate) fn open_packed(&mut self, parent: ElementId, like: Element<'_>) {
        let Some(mut shared) = self.packed.remove(parent) else { return };
        let (packed, wanted) = (Arc::make_mut(&mut shared), id_hash(like));
        for index in 0..packed.records.len() {
            if packed.records[index].id_hash == wanted
                && let Err(position) = packed.open.binary_search(&index)
            {
                packed.open.insert(position, index);
                let child = packed.get(index, self, parent);
                self.move_child(child, parent, position);
            }
        }
        self.packed.insert(parent, shared);
    }

    pub(crate) fn unpack(&mut self, parent: ElementId) {
        if let Some(packed) = self.packed.remove(parent) {
            packed.append_to(self, parent);
        }
    }

    /// The document with nothing packed.
    pub(crate) fn unpacked(&self) -> Cow<'_, Document> {
        self.unpacked_but(|_, _| false)
    }

    /// The document with only that packed which is the very same in the other.
    pub(crate) fn unpacked_against(&self, other: &Document) -> Cow<'_, Document> {
        if self.packs_like(other) {
            return Cow::Borrowed(self);
        }
        self.unpacked_but(|id, own| other.packed.get(*id).is_some_and(|its| Arc::ptr_eq(own, its)))
    }

    fn unpacked_but(&self, stays: impl Fn(&ElementId, &Arc<Packed>) -> bool) -> Cow<'_, Document> {
        let mut document = Cow::Borrowed(self);
        for (id, _) in self.packed.iter().filter(|(id, packed)| !stays(id, packed)) {
            document.to_mut().unpack(*id);
        }
        document
    }

    /// Gives back the memory of what was packed or removed, if that is most of it. Ids change then.
    pub(crate) fn shrink(&mut self) {
        if 2 * self.elements().count() > self.nodes.len() {
            return;
        }
        let mut packed = std::mem::take(&mut self.packed);
        let mut small = Document::from_subtree(self.root());
        let pairs = self.root().descendants().zip(small.root().descendants());
        let table = pairs.filter_map(|(old, new)| Some((new.id(), packed.remove(old.id())?)));
        small.packed = PackedLists(Some(Arc::new(table.collect())));
        *self = small;
    }
}
