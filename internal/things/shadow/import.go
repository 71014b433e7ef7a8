package shadow

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

// imports has each shadow as the source had it at the last import, in the same way as documents. A
// later import needs it to tell the changes of the source from those that were made here.
const imports = shard.Table[document]("imported-shadow")

// maxVersion is the highest version that can be imported. Devices in JavaScript could not count
// much further.
const maxVersion = 1 << 52

// The results of an import.
const (
	// Created means that there was no such shadow.
	Created = "created"
	// Changed means that the shadow has got the changes of the source, or its version.
	Changed = "changed"
	// Merged means that one value had changed on both sides, and the newer one was kept.
	Merged = "merged"
	// Unchanged means that the source had nothing new.
	Unchanged = "unchanged"
	// Deleted means that the shadow was deleted, because the source has none.
	Deleted = "deleted"
	// Outdated means that the caller must read the source again: see Import.Seen.
	Outdated = "outdated"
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
	// Absent says that the source has no such shadow. It takes the place of Document.
	Absent bool `json:"absent,omitempty"`
	// Seen is the mark that the last result Outdated had, or empty at the first try. The source's
	// versions put its states in order, but its answer that there is no shadow has none. So a
	// shadow is deleted, or created again, only if the source was read after its last change here.
	// If Seen is nil, that is not checked.
	Seen *string `json:"seen,omitempty"`
}

// ImportThingShadow copies a shadow from another service, with its version and its timestamps. It
// can be repeated while both sides are in use: a value that the source has not changed since the
// last import stays as it is here, and the version never goes down.
func (sh *Shadows) ImportThingShadow(c iot.Call, in *Import) (iot.Object, error) {
	if err := (&Request{Thing: in.Thing, Name: in.Name}).check(); err != nil {
		return nil, err
	}
	answer, err := sh.importOp.Do(c, in.Thing, in)
	result, mark, isOutdated := strings.Cut(answer, " ")
	if isOutdated {
		return iot.Object{"result": result, "mark": mark}, err
	}
	return iot.Object{"result": result}, err
}

// outdated returns the answer of importOp if the caller has not seen the shadow as it is now, and
// otherwise "".
func (in *Import) outdated(own *document) string {
	mark := fmt.Sprintf("%d-%d", own.version, own.deletedAt)
	if in.Seen == nil || *in.Seen == mark {
		return ""
	}
	return Outdated + " " + mark
}

// importAbsence deletes a shadow that the source does not have.
func (sh *Shadows) importAbsence(tx *shard.Tx, in *Import) (result string, _ error) {
	own, err := decode(documents.Of(in.Name).Load(tx))
	if err != nil || own.deletedAt != 0 {
		return Unchanged, err
	}
	if answer := in.outdated(&own); answer != "" {
		return answer, nil
	}
	if in.DryRun {
		return Deleted, nil
	}
	// Whatever the source has later is new, also if it equals the last import.
	imports.Of(in.Name).Store(tx, nil)
	deletion := &Request{Thing: in.Thing, Name: in.Name, Operation: Delete}
	_, err = sh.run(tx, deletion, &requestPayload{})
	return Deleted, err
}

// importShadow is the function of the Op importOp.
func (sh *Shadows) importShadow(tx *shard.Tx, in *Import) (result string, _ error) {
	if in.Absent {
		return sh.importAbsence(tx, in)
	}
	source, err := parseExported(in.Document)
	if err != nil {
		return "", err
	}
	stored := documents.Of(in.Name).Load(tx)
	old, err := decode(stored)
	if err != nil {
		return "", err
	}
	lastImport := imports.Of(in.Name).Load(tx)
	base, err := decode(lastImport)
	if err != nil {
		return "", err
	}
	if lastImport != nil && source.isOlderThan(&base) {
		// Another run has read the source later, and has got here first.
		return Unchanged, nil
	}
	thisImport, _ := source.encode(len(in.Document))
	isSourceNew := !bytes.Equal(thisImport, lastImport)
	exists := old.deletedAt == 0
	if !exists && !isSourceNew && !in.Replace {
		// The shadow was deleted here.
		return Unchanged, nil
	}
	if answer := in.outdated(&old); answer != "" && !exists && stored != nil {
		return answer, nil
	}
	if in.Replace || !exists {
		base = old
	}
	d, result := afterImport(&base, &old, &source)
	data, size := d.encode(len(in.Document))
	if size > maxState {
		return "", errTooLarge
	}
	if in.DryRun {
		return result, nil
	}
	if isSourceNew {
		imports.Of(in.Name).Store(tx, thisImport)
	}
	if !exists {
		sh.addToIndex(tx, in.Name, stored != nil)
	}
	if !bytes.Equal(data, stored) {
		documents.Of(in.Name).Store(tx, data)
	}
	if d.version != old.version {
		update := Request{Thing: in.Thing, Name: in.Name, Operation: Update}
		publishImport(tx, update.topic(), &old, &d)
	}
	return result, nil
}

// isOlderThan compares two states of the source's shadow. One that was deleted and created again
// may have a lower version, but then it has newer values.
func (d *document) isOlderThan(other *document) bool {
	return d.version < other.version && d.state.lastUpdate() <= other.state.lastUpdate()
}

// publishImport tells a device the new version, which it must name in its next update, and the
// values that have changed. topic is that of an update.
func publishImport(tx *shard.Tx, topic string, old, d *document) {
	changes, differs := delta(&d.state, &old.state)
	if !differs {
		changes = emptyObject
	}
	var request requestPayload
	accepted := beginResponse(nil, &changes, &changes, d.version)
	tx.Publish(topic+"/accepted", request.finishResponse(accepted, tx.Now.Unix()))
	if !equal(old.state, d.state) {
		publishDelta(tx, topic, d, &request)
	}
}

// afterImport returns the shadow that has the changes of both sides since base, and the result of
// the import.
func afterImport(base, own, source *document) (d document, result string) {
	var c combination
	d.state = *c.combine(&base.state, &own.state, &source.state)
	d.removeEmptySections()
	d.version = max(own.version, source.version)
	if own.deletedAt != 0 || !equal(own.state, d.state) {
		d.version = max(d.version, own.version+1)
	}
	switch {
	case own.deletedAt != 0:
		return d, Created
	case c.hasConflict:
		return d, Merged
	case d.version == own.version:
		return d, Unchanged
	}
	return d, Changed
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
		return d, invalid("document: expected a version from 1 to %d", int64(maxVersion))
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
