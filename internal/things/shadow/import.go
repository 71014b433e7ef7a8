package shadow

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"slices"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

// imports has what was last imported into the shadows of each thing, by the name of the thing.
const imports = shard.Table[importRecord]("shadow-imports")

// importRecord lets a later import tell the changes of the source from those that were made here.
type importRecord struct {
	// ByName has an entry for each shadow that was imported. The classic one has the name "".
	ByName map[string]imported `json:"shadows"`
}

// imported describes a shadow as the source had it at an import.
type imported struct {
	// Version is the shadow's version in the source.
	Version int64 `json:"revision"`
	// Hashes are those of its sections.
	Hashes sectionHashes `json:"hashes"`
}

// sectionHashes has the hashes of the desired and of the reported state of a shadow, in the order
// of sectionNames. The hash of a missing section is empty.
type sectionHashes [2][]byte

// sectionNames are the members of a shadow's state, in their order.
var sectionNames = [2][]byte{desiredName, reportedName}

// maxVersion is the highest version that can be imported. Devices in JavaScript could not count
// much further.
const maxVersion = 1 << 52

// The results of an import.
const (
	// Created means that there was no such shadow.
	Created = "created"
	// Changed means that the shadow has got the changes of the source, or its version.
	Changed = "changed"
	// Merged means that one section had changed on both sides, and the newer values were kept.
	Merged = "merged"
	// Unchanged means that the source had nothing new.
	Unchanged = "unchanged"
)

// Import has the parameters of the API call ImportThingShadow. It travels between nodes as JSON, so
// the names of its fields must stay.
type Import struct {
	// Thing is the name of the thing.
	Thing string `json:"thingName"`
	// Name is the name of the shadow. It is empty for the classic shadow.
	Name string `json:"name"`
	// Document is the source's response to GetThingShadow.
	Document json.RawMessage `json:"document"`
	// Replace discards the changes that were made here.
	Replace bool `json:"replace"`
	// DryRun returns the result, and changes nothing.
	DryRun bool `json:"dryRun"`
}

// ImportThingShadow copies a shadow from another service, with its version and its timestamps. It
// can be repeated while both sides are in use: a section that the source has not changed since the
// last import stays as it is here, and the version never goes down.
func (sh *Shadows) ImportThingShadow(c iot.Call, in *Import) (iot.Object, error) {
	if err := sh.shards.RequireLevel5("The import of shadows"); err != nil {
		return nil, err
	}
	if err := (&Request{Thing: in.Thing, Name: in.Name}).check(); err != nil {
		return nil, err
	}
	result, err := sh.importOp.Do(c, in.Thing, in)
	return iot.Object{"result": result}, err
}

// importShadow is the function of the Op importOp.
func (sh *Shadows) importShadow(tx *shard.Tx, in *Import) (result string, _ error) {
	source, err := parseExported(in.Document)
	if err != nil {
		return "", err
	}
	stored := documents.Of(in.Name).Load(tx)
	old, err := decode(stored)
	if err != nil {
		return "", err
	}
	record := cmp.Or(imports.Get(tx), &importRecord{make(map[string]imported)})
	last := record.ByName[in.Name]
	current := imported{source.version, hashSections(&source)}
	isSourceNew := last.Version != current.Version || !last.Hashes.equal(current.Hashes)
	exists := old.deletedAt == 0
	if !exists && !isSourceNew && !in.Replace {
		// The shadow was deleted here.
		return Unchanged, nil
	}
	base := last.Hashes
	if in.Replace || !exists {
		base = hashSections(&old)
	}
	d, result := combine(&old, &source, base)
	data, size := d.encode(len(in.Document))
	if size > maxState {
		return "", errTooLarge
	}
	if in.DryRun {
		return result, nil
	}
	if isSourceNew {
		record.ByName[in.Name] = current
		imports.Put(tx, record)
	}
	if !exists {
		sh.addToIndex(tx, in.Name, stored != nil)
	}
	if !bytes.Equal(data, stored) {
		documents.Of(in.Name).Store(tx, data)
	}
	if !equal(old.state, d.state) {
		update := Request{Thing: in.Thing, Name: in.Name, Operation: Update}
		publishDelta(tx, update.topic(), &d, new(requestPayload))
	}
	return result, nil
}

// forgetImport removes what is known of the import of a shadow of the thing of tx.
func forgetImport(tx *shard.Tx, name string) {
	record := imports.Get(tx)
	if record == nil {
		return
	}
	delete(record.ByName, name)
	if len(record.ByName) == 0 {
		record = nil
	}
	imports.Put(tx, record)
}

// parseExported parses a response to GetThingShadow.
func parseExported(text []byte) (d document, _ error) {
	if !json.Valid(text) {
		return d, invalid("document: expected the response to GetThingShadow")
	}
	all, _ := parse(text)
	request := requestPayload{state: all.member(stateName)}
	if request.state != nil {
		request.state.items = slices.DeleteFunc(request.state.items,
			func(section jsonValue) bool { return bytes.Equal(section.name, deltaName) })
	}
	d, err := request.apply(&document{state: emptyObject}, 0)
	if err != nil {
		return d, err
	}
	d.version = intOf(all.member([]byte(`"version"`)))
	if d.version < 1 || d.version > maxVersion {
		return d, invalid("document: expected a version from 1 to %d", maxVersion)
	}
	d.state.copyTimes(all.member([]byte(`"metadata"`)))
	return d, nil
}

// copyTimes gives each leaf of v its time in metadata, which may be nil.
func (v *jsonValue) copyTimes(metadata *jsonValue) {
	if !v.beginsWith('{') {
		v.updatedAt = latestTimestamp(metadata)
		return
	}
	for i := range v.items {
		v.items[i].copyTimes(metadata.member(v.items[i].name))
	}
}

// latestTimestamp returns the highest number in the metadata of a leaf, or 0. The metadata of an
// array has a timestamp for each of its elements.
func latestTimestamp(metadata *jsonValue) int64 {
	if metadata == nil {
		return 0
	}
	latest := max(intOf(metadata), 0)
	for i := range metadata.items {
		latest = max(latest, latestTimestamp(&metadata.items[i]))
	}
	return latest
}

// hashSections returns the hashes of a shadow. They cover the timestamps, so that setting a value
// again counts as a change.
func hashSections(d *document) (hashes sectionHashes) {
	const hashLength = 12
	for i, name := range sectionNames {
		if section := d.state.member(name); section != nil {
			sum := sha256.Sum256(section.appendMetadata(section.appendJSON(nil)))
			hashes[i] = sum[:hashLength]
		}
	}
	return hashes
}

func (h sectionHashes) equal(other sectionHashes) bool {
	return bytes.Equal(h[0], other[0]) && bytes.Equal(h[1], other[1])
}

// combine returns the shadow that has the changes of both sides since base, and the result of the
// import.
func combine(own, source *document, base sectionHashes) (d document, result string) {
	ownHashes := hashSections(own)
	sourceHashes := hashSections(source)
	d = document{state: emptyObject, version: max(own.version, source.version)}
	result = Changed
	for i, name := range sectionNames {
		section, other := own.state.member(name), source.state.member(name)
		switch {
		case bytes.Equal(sourceHashes[i], base[i]):
		case bytes.Equal(ownHashes[i], base[i]):
			section = other
		default:
			if !equal(*cmp.Or(section, &emptyObject), *cmp.Or(other, &emptyObject)) {
				result = Merged
			}
			section = newerValues(section, other)
		}
		if section != nil {
			d.state.items = append(d.state.items, *section)
		}
	}
	isNewState := own.deletedAt != 0 || !equal(own.state, d.state)
	if isNewState {
		d.version = max(d.version, own.version+1)
	}
	switch {
	case own.deletedAt != 0:
		result = Created
	case d.version == own.version && result != Merged:
		result = Unchanged
	}
	return d, result
}

// newerValues returns the members of both objects. Where both have a value, it takes the newer one,
// and own if they were set in the same second. One of the objects may be nil.
func newerValues(own, source *jsonValue) *jsonValue {
	if own == nil || source == nil {
		return cmp.Or(own, source)
	}
	if !own.beginsWith('{') || !source.beginsWith('{') {
		if source.lastUpdate() > own.lastUpdate() {
			return source
		}
		return own
	}
	out := *own
	out.items = nil
	for i := range own.items {
		out.items = append(out.items, *newerValues(&own.items[i], source.member(own.items[i].name)))
	}
	for _, item := range source.items {
		if own.member(item.name) == nil {
			out.items = append(out.items, item)
		}
	}
	slices.SortFunc(out.items, byName)
	return &out
}

// lastUpdate returns the time of the newest leaf of v.
func (v *jsonValue) lastUpdate() (latest int64) {
	v.forEachLeaf(func(leaf *jsonValue) { latest = max(latest, leaf.updatedAt) })
	return latest
}
