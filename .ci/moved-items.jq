# cargo-semver-checks cannot follow a re-export into another crate. These functions copy that crate into the rustdoc
# JSON, so that a released item is still compared in full after it has moved there.

# The re-exports from other crates whose name the release $old defined itself: their id, and their target's summary.
def moved($old):
    . as $new
    | ([$old.paths[] | select(.crate_id == 0) | {(.path[-1]): true}] | add) as $defined
    | .index[] | .id as $id | .inner.use // empty
    | select(($defined[.name] or .is_glob) and ($new.index[.id | tostring] | not))
    | $new.paths[.id | tostring] // empty
    | {$id, path, kind};

# Every number in an item's `inner` is an id.
def shifted($by):
    def keys_shifted: with_entries(.key |= (tonumber + $by | tostring));
    def crate_shifted: if .crate_id == 0 then . else .crate_id += $by end;
    def item_shifted: .id += $by | .links = {} | .inner |= walk(if type == "number" then . + $by else . end);
    {
        index: .index | with_entries(.value |= (item_shifted | crate_shifted)) | keys_shifted,
        paths: .paths | with_entries(.value |= crate_shifted) | keys_shifted,
        external_crates: .external_crates | keys_shifted
    };

def inlined($old; $other):
    [moved($old)] as $moved
    | (([.index, .paths | keys[] | tonumber] | max) + 100000) as $by
    | ($other | shifted($by)) as $other
    | reduce ($other.paths | to_entries[] | select(.value.crate_id == 0) | . as {$key, $value}
        | $moved[] | select(.path == $value.path and .kind == $value.kind) | [.id, $key]) as [$use, $target]
        (.; .index[$use | tostring].inner.use.id = ($target | tonumber))
    | .index += $other.index | .paths += $other.paths | .external_crates += $other.external_crates;
