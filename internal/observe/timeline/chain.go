package timeline

// Each entry is in the chain of all events, in that of its client, and in that of its owner.
// Some are also in the chain of their source, see sources. Each chain begins with its newest event.
// A link or a chain has the numbers of entries, and 0 for none.
const (
	chainAll = iota
	chainClient
	chainOwner
	chainSource
	chains
)

type link struct{ newer, older int32 }

type chain struct{ newest, oldest, n int32 }

// link puts an entry at the beginning of its chains, except that of its source.
func (t *Timeline) link(i int32) {
	e := t.at(i)
	t.push(&t.all, chainAll, i)
	client := t.clients[e.key]
	t.push(&client, chainClient, i)
	t.clients[e.key] = client
	owner := t.owners[e.owner]
	t.push(&owner, chainOwner, i)
	t.owners[e.owner] = owner
}

// unlink removes an entry from its chains, except that of its source.
func (t *Timeline) unlink(i int32) {
	e := t.at(i)
	t.rewindReaders(i)
	t.cut(&t.all, chainAll, i)
	client := t.clients[e.key]
	if t.cut(&client, chainClient, i); client.n == 0 {
		delete(t.clients, e.key)
	} else {
		t.clients[e.key] = client
	}
	owner := t.owners[e.owner]
	t.cut(&owner, chainOwner, i)
	t.owners[e.owner] = owner
	if owner.n == 0 {
		delete(t.owners, e.owner)
	}
}

// rewindReaders moves the readers that stand at an entry to the one before it.
func (t *Timeline) rewindReaders(i int32) {
	for _, r := range t.readers {
		if r.at == i {
			r.at = t.at(i).links[chainAll].older
		}
	}
}

func (t *Timeline) push(c *chain, which int, i int32) {
	t.at(i).links[which] = link{older: c.newest}
	if c.newest != 0 {
		t.at(c.newest).links[which].newer = i
	} else {
		c.oldest = i
	}
	c.newest = i
	c.n++
}

func (t *Timeline) cut(c *chain, which int, i int32) {
	l := t.at(i).links[which]
	if l.newer != 0 {
		t.at(l.newer).links[which].older = l.older
	} else {
		c.newest = l.older
	}
	if l.older != 0 {
		t.at(l.older).links[which].newer = l.newer
	} else {
		c.oldest = l.newer
	}
	c.n--
}
