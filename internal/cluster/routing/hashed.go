package routing

import "slices"

// A routeSet stands for one destination: a shard, or the clean sessions of a node. The shape of a
// filter is a number of 16 bits that says where it has its wildcards, and is 0 without any.
// sortedNumbers is a sorted list that may have a number several times.

// hashedRoutes maps the hashes of filters to destinations. A collision only sends a message to a
// destination that has no use for it. Each add has its own entry, so the removal of a filter leaves
// those that collide with it.
//
// Each route is also in routeSet.hashed. So the work for one destination never depends on how many
// routes the others have.
type hashedRoutes struct {
	tables []shapeTable // There is one for each shape that some route has.
	slots  []*routeSet
}

// shapeTable has the routes of one shape. An entry is a hash with a slot in its low bits.
type shapeTable struct {
	shape   shape
	entries sortedNumbers
}

// lowBits are those that a hash leaves free. The key of a route has its shape there.
const lowBits = 1<<16 - 1

func routeHash[S string | []byte](filter S) uint64 { return digest(filter) &^ lowBits }

// tableOf returns the index of the table for a key, or -1.
func (x *hashedRoutes) tableOf(key uint64) int {
	return slices.IndexFunc(x.tables, func(t shapeTable) bool { return t.shape == shape(key) })
}

// add adds a route to a destination. key is the hash of the filter, with its shape in the low bits.
// The table of that shape gets the hash with the destination's slot in these bits.
func (x *hashedRoutes) add(key uint64, to *routeSet) {
	// A slot is the index in x.slots by which an entry names its destination.
	if to.hashed.isEmpty() {
		x.assignSlot(to)
	}
	to.hashed.add(key)
	i := x.tableOf(key)
	if i < 0 {
		i = len(x.tables)
		x.tables = append(x.tables, shapeTable{shape: shape(key)})
	}
	x.tables[i].entries.add(key&^lowBits | to.slot)
}

func (x *hashedRoutes) assignSlot(to *routeSet) {
	if !slices.Contains(x.slots, nil) {
		x.slots = append(x.slots, nil)
	}
	to.slot = uint64(slices.Index(x.slots, nil))
	x.slots[to.slot] = to
}

// remove removes one route with a key to a destination, if there is one. It drops a table that has
// no routes left, and frees the slot of a destination that has none.
func (x *hashedRoutes) remove(key uint64, to *routeSet) {
	if !to.hashed.remove(key) {
		return
	}
	i := x.tableOf(key)
	x.tables[i].entries.remove(key&^lowBits | to.slot)
	if x.tables[i].entries.isEmpty() {
		x.tables = slices.Delete(x.tables, i, i+1)
	}
	if to.hashed.isEmpty() {
		x.slots[to.slot] = nil
	}
}

// replace replaces the routes to a destination. keys is sorted. It changes only what differs, which
// after a failover is next to nothing.
func (x *hashedRoutes) replace(keys []uint64, to *routeSet) {
	old := to.hashed.list()
	// Both lists are sorted, so one pass finds the keys that only one of them has.
	for len(old) > 0 || len(keys) > 0 {
		switch {
		case len(keys) == 0 || len(old) > 0 && old[0] < keys[0]:
			x.remove(old[0], to)
			old = old[1:]
		case len(old) == 0 || keys[0] < old[0]:
			x.add(keys[0], to)
			keys = keys[1:]
		default:
			old, keys = old[1:], keys[1:]
		}
	}
}

// match calls found for the destinations of a topic, for some perhaps twice. A shape says where a
// filter has its wildcards, so for each shape only one filter can match the topic. It builds that
// filter, and looks up its hash.
func (x *hashedRoutes) match(name []byte, found func(destination)) {
	var buffer [128]byte
	for i := range x.tables {
		t, filter, ok := &x.tables[i], name, true
		if t.shape != 0 { // Without wildcards, the filter is the topic itself.
			filter, ok = t.shape.appendFilter(buffer[:0], name)
		}
		if !ok {
			continue
		}
		hash := routeHash(filter)
		// The entries in this range have the hash, and differ only in their slot.
		t.entries.each(hash, hash|lowBits, func(entry uint64) {
			found(x.slots[entry&lowBits].destination)
		})
	}
}
