package learn

// distinct tells whether there were no names, one name or several different ones.
type distinct struct {
	name            string // if there was only one
	exists, several bool
}

func only(name string) distinct { return distinct{name: name, exists: true} }

func (d distinct) plus(other distinct) distinct {
	switch {
	case !d.exists:
		return other
	case !other.exists || d == other:
		return d
	}
	return distinct{exists: true, several: true}
}

// ids returns the client ids that a Client stands for.
func (c *Client) ids() distinct {
	if c.Pooled || c.hasRandomID() {
		return distinct{exists: true, several: true}
	}
	return only(c.ID)
}
