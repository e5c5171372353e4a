//! The listings of the manual are the examples, which other tests run with kills.

#[test]
fn each_listing_is_an_example() {
    let manual = include_str!("../../../docs/own-daemon.md");
    let listings: Vec<&str> =
        manual.split("```rust\n").skip(1).filter_map(|rest| rest.split("```").next()).collect();
    let examples = [
        include_str!("../../member/examples/lease.rs"),
        include_str!("../../member/examples/store.rs"),
        include_str!("../examples/failover.rs"),
    ];
    let without_header = examples.map(|example| example.split_once("\n\n").unwrap().1);
    assert_eq!(listings, without_header);
}
