// Package wiring creates the authentication backends for a configuration, and the chain of each
// listener. It reads the files that the options name, so the backends get the contents and not the
// paths.
//
// After a reload, a backend is used again if its options and files have not changed. It keeps its
// connections and the keys that it fetched. Its cached answers are dropped. All mistakes are
// reported together as config.Errors.
package wiring
