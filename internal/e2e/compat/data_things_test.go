//go:build e2e

package compat

import "testing"

func prepareThings(_ *testing.T, n *node, _ *version) fill {
	n.add("things", "things true")
	return fillThings
}

// fillThings stores a thing, its classic shadow and a named one, and an access key.
func fillThings(t *testing.T, n *node, _ *version) check {
	const classic, named = "/things/lamp/shadow", "/things/lamp/shadow?shadow=firmware"
	ask[any](t, n, "POST", "/things", object{"name": "lamp", "attributes": object{"floor": "2"}})
	ask[any](t, n, "POST", classic, object{"state": object{"reported": object{"on": false}}})
	ask[any](t, n, "POST", classic, object{"state": object{"desired": object{"on": true}}})
	ask[any](t, n, "POST", named, object{"state": object{"reported": object{"build": 7}}})
	key := ask[object](t, n, "POST", "/thing-keys", object{"name": "backend", "admin": true})
	delete(key, "secret") // it is shown only once
	// Up to 0.5.0 the response has the time of the answer, which may be a second later.
	key["created"] = ask[list[object]](t, n, "GET", "/thing-keys", nil).Items[0]["created"]
	shadows := func(t *testing.T, n *node) (all []object) {
		for _, path := range []string{classic, named} {
			shadow := ask[object](t, n, "GET", path, nil)
			delete(shadow, "timestamp") // the time of the request
			all = append(all, shadow)
		}
		return all
	}
	had := shadows(t, n)

	return func(t *testing.T, n *node, _ *version) {
		expectItems(t, ask[list[object]](t, n, "GET", "/things", nil).Items,
			[]object{{"name": "lamp", "attributes": object{"floor": "2"}, "has_delta": true}})
		expectItems(t, ask[list[object]](t, n, "GET", "/thing-keys", nil).Items, []object{key})
		expectItems(t, shadows(t, n), had)
		updated := ask[struct{ Version int }](t, n, "POST", classic,
			object{"state": object{"reported": object{"on": true}}})
		if updated.Version != 3 {
			t.Errorf("the third update of the shadow has the version %d", updated.Version)
		}
	}
}
