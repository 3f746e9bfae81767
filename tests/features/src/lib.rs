//! Cargo chooses a dependency's features from the packages that a command selects, and compiles everything above that
//! dependency again for each different choice. `cargo xtask` always selects this package too, so the demo, the tests
//! of one package and the whole test run share one build. A house test checks that the list in `Cargo.toml` is complete.
//!
//! Released programs are built without this package, and so without the store's fault hooks.
