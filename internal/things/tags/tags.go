// Package tags keeps the tags of AWS IoT's resources. Tags are only stored: nothing depends on
// them. Package awsapi knows which resources exist.
package tags

import (
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

// The limits of AWS. Lengths are in characters.
const (
	maxTags        = 50
	maxValueLength = 256
)

var validKey = lazyregexp.New(`^[\pL\pZ\pN_.:/=+@-]{1,128}$`)

// Tag is a tag as AWS's API has it.
type Tag struct {
	Key   string `json:"Key"`
	Value string `json:"Value"`
}

// Resource identifies something that has tags.
type Resource struct {
	// Name is the end of the resource's ARN, such as policy/lamps.
	Name string
	// Generation distinguishes the resource from earlier ones of the same name. So it does not get
	// their tags if those have outlived them, for example by a crash.
	Generation string
}

// record is the stored form of the tags of one resource.
type record struct {
	// Generation is that of the Resource.
	Generation string `json:"generation"`
	// Values has the value of each tag, by key.
	Values map[string]string `json:"values"`
}

// records has the tags by Resource.Name.
const records = shard.Table[record]("tags")

// change is the input of the Op that changes tags. It travels between nodes as JSON, so the names
// of its fields must stay.
type change struct {
	// Generation is that of the Resource.
	Generation string
	// Set has the tags to add or replace.
	Set []Tag
	// Remove has the keys of the tags to remove.
	Remove []string
}

// Tags has the operations on tags.
type Tags struct {
	// shards reads and changes the stored data, on the nodes that own its shards.
	shards *shard.Service
	// change sets and removes tags of a resource.
	change shard.Change[change]
	// drop removes all tags of a resource if they are of a generation.
	drop shard.Change[string]
}

// New adds the operations.
func New(s *shard.Service) *Tags {
	return &Tags{
		shards: s, change: shard.NewChange(s, "change-tags", applyChange),
		drop: shard.NewChange(s, "drop-tags", func(tx *shard.Tx, generation string) error {
			if r := records.Get(tx); r != nil && r.Generation == generation {
				records.Put(tx, nil)
			}
			return nil
		}),
	}
}

func applyChange(tx *shard.Tx, in change) error {
	r := records.Get(tx)
	if r == nil || r.Generation != in.Generation {
		r = &record{in.Generation, make(map[string]string)}
	}
	for _, key := range in.Remove {
		delete(r.Values, key)
	}
	for _, tag := range in.Set {
		r.Values[tag.Key] = tag.Value
	}
	if len(r.Values) > maxTags {
		return errTooMany
	}
	if len(r.Values) == 0 {
		r = nil
	}
	records.Put(tx, r)
	return nil
}

var errTooMany = iot.LimitExceeded.Errorf("expected at most %d tags of a resource", maxTags)

// Parse reads tags in the form key=value&key=value. As in AWS, the text has no escapes.
func Parse(text string) (all []Tag) {
	for pair := range strings.SplitSeq(text, "&") {
		if pair != "" {
			key, value, _ := strings.Cut(pair, "=")
			all = append(all, Tag{key, value})
		}
	}
	return all
}

// Check returns an error unless a resource without tags could get these.
func (t *Tags) Check(all []Tag) error {
	if len(all) > maxTags {
		return errTooMany
	}
	seen := make(map[string]bool)
	for _, tag := range all {
		switch {
		case !validKey.MatchString(tag.Key):
			return iot.InvalidRequest.Errorf("tags: expected a key of 1 to 128 letters, digits, "+
				"spaces and _.:/=+@-, not %.140q", tag.Key)
		case strings.HasPrefix(strings.ToLower(tag.Key), "aws:"):
			return iot.InvalidRequest.Errorf("the tag %q: keys that begin with aws: are reserved",
				tag.Key)
		case seen[tag.Key]:
			return iot.InvalidRequest.Errorf("the tag %q: expected each key once", tag.Key)
		case utf8.RuneCountInString(tag.Value) > maxValueLength:
			return iot.InvalidRequest.Errorf("the tag %q: expected a value of at most %d characters",
				tag.Key, maxValueLength)
		}
		seen[tag.Key] = true
	}
	return nil
}

// Change removes the tags with some keys, and then sets others.
func (t *Tags) Change(c iot.Call, r Resource, remove []string, set []Tag) error {
	if err := t.Check(set); err != nil {
		return err
	}
	return t.change.Do(c, r.Name, change{r.Generation, set, remove})
}

// List returns the tags of a resource in the order of their keys.
func (t *Tags) List(c iot.Call, r Resource) ([]Tag, error) {
	stored, err := records.Read(t.shards, c, r.Name)
	if stored == nil || stored.Generation != r.Generation {
		return []Tag{}, err
	}
	return iot.Map(slices.Sorted(maps.Keys(stored.Values)),
		func(key string) Tag { return Tag{key, stored.Values[key]} }), nil
}

// DropAfter calls a function, such as one that deletes the resource with a name. If that succeeds,
// it removes the tags that were stored under the name, unless they are a successor's by then.
func (t *Tags) DropAfter(c iot.Call, name string, operation func() error) error {
	stored, err := records.Read(t.shards, c, name)
	if err != nil {
		return err
	}
	if err := operation(); err != nil || stored == nil {
		return err
	}
	return t.drop.Do(c, name, stored.Generation)
}

// Purge removes all tags of a tenant.
func (t *Tags) Purge(c iot.Call) error { return records.Purge(t.shards, c, nil) }
