package registry

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
	"github.com/uniomq/unio/store"
)

// overflow has the things of a certificate that do not fit into its record, so that neither a login
// nor an attachment costs more with their number. The keys have the form "PRINCIPAL THING N". The
// number N puts the key into the principal's shard, so that one transaction changes both. A space
// sorts before all characters of names, so the keys of a principal sort like its things.
const overflow = shard.Table[Member]("principal-thing")

// changeThings adds a thing to the principal of tx, or removes it.
func (r *attachmentService) changeThings(tx *shard.Tx, p *Principal, change listChange) error {
	// The deletion of an access key or the expiry of a token detaches all things in one step, so
	// those principals keep the limit.
	mayOverflow := p.PEM != "" && p.TokenHash == ""
	if !mayOverflow {
		return change.apply(&p.Things, maxThings, "things of an access key or a user")
	}
	isFull := len(p.Things) >= maxThings
	if slices.Contains(p.Things, change.Name) || !isFull && p.OverflowCount == 0 {
		return change.apply(&p.Things, maxThings, "things of a certificate")
	}
	p.OverflowCount += changeOverflow(tx, change)
	return nil
}

// changeOverflow changes the table overflow, and returns by how many records it has grown.
func changeOverflow(tx *shard.Tx, change listChange) (growth int) {
	principal := tx.Key
	tx.Key = store.KeyIn(store.ShardOf(principal), principal+" "+change.Name+" ")
	defer func() { tx.Key = principal }()
	exists := overflow.Get(tx) != nil
	switch {
	case change.Add && !exists:
		overflow.Put(tx, &Member{tx.Now.UnixMilli()})
		return 1
	case !change.Add && exists:
		overflow.Put(tx, nil)
		return -1
	}
	return 0
}

// pageOfThings returns a page of the names of a principal's things, and the token for the next one.
func (r *attachmentService) pageOfThings(
	c iot.Call, p *Principal, in *PrincipalPage,
) (page []string, next string, _ error) {
	names := p.Things
	if p.OverflowCount > 0 {
		prefix := iot.Resource(in.Principal) + " "
		// An exclamation mark sorts after a space, and before all characters of names.
		after := prefix + in.NextToken + in.Marker + "!"
		entries, err := overflow.Scan(r.shards, c, prefix, after, in.Size()+1)
		if err != nil {
			return nil, "", err
		}
		for _, entry := range entries {
			name, _, _ := strings.Cut(strings.TrimPrefix(entry.Key, prefix), " ")
			names = append(names, name)
		}
		slices.Sort(names)
	}
	page, next = PageOf(names, in.Page)
	return page, next, nil
}
