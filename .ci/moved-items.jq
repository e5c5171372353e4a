# cargo-semver-checks cannot follow a re-export into another crate. These functions copy that crate into the rustdoc
# JSON, so that a released item is still compared in full after it has moved there.

# The re-exports from other crates whose name the release $old defined itself: their id, and their target's summary.
def moved($old):
    . as $new
    | ([$old.paths[] | select(.crate_id == 0) | {(.path[-1]): true}] | add) as $defined
    | ([$old.index[].inner.use // empty | $old.paths[.id | tostring] // empty | select(.crate_id != 0)
        | {(.path | join("::")): true}] | add) as $already_moved
    | .index[] | .id as $id | .inner.use // empty
    | select(($defined[.name] or $defined[$new.paths[.id | tostring].path[-1] // ""] or .is_glob) and ($new.index[.id | tostring] | not))
    | $new.paths[.id | tostring] // empty
    | select($already_moved[.path | join("::")] | not)
    | {$id, path, kind};

def standard_traits: .paths | to_entries[] | select(.value.kind == "trait" and .value.path[0] == "core");

# Every number in an item's `inner` is an id. The standard traits get those of $host, because each may exist only once.
def shifted($by; $host):
    ([$host | standard_traits | {(.value.path | join("::")): (.key | tonumber)}] | add) as $by_path
    | ([standard_traits | {(.key): $by_path[.value.path | join("::")]}] | add) as $shared
    | def id_shifted: $shared[tostring] // . + $by;
    def key_shifted: .key |= (tonumber + $by | tostring);
    def entries(f): with_entries(select($shared[.key] | not) | key_shifted | .value |= f);
    def crate_shifted: if .crate_id == 0 then . else .crate_id += $by end;
    def item_shifted: .id += $by | .links = {} | .inner |= walk(if type == "number" then id_shifted else . end);
    {
        index: .index | entries(item_shifted | crate_shifted),
        paths: .paths | entries(crate_shifted),
        external_crates: .external_crates | with_entries(key_shifted)
    };

def inlined($old; $other):
    [moved($old)] as $moved
    | (([.index, .paths | keys[] | tonumber] | max) + 100000) as $by
    | . as $host
    | ($other | shifted($by; $host)) as $other
    | reduce ($other.paths | to_entries[] | select(.value.crate_id == 0) | . as {$key, $value}
        | $moved[] | select(.path == $value.path and .kind == $value.kind) | [.id, $key]) as [$use, $target]
        (.; .index[$use | tostring].inner.use.id = ($target | tonumber))
    | .index += $other.index | .paths += $other.paths | .external_crates += $other.external_crates;
