package replica

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/testkit/golden"
)

func TestTheLogsKeepTheirLevel(t *testing.T) {
	var parts []changePart
	for kind := Nothing; kind <= Condense; kind++ {
		parts = append(parts, changePart{
			Change: Change{Kind: kind, Name: "bans", Version: 3, Data: []byte("text")},
			offset: 4, more: kind == Append,
		})
	}
	all := members{7: {ID: 7, Name: "a", Address: "a:1", Level: 1}}
	state := &metaState{members: &membership{byID: all}, documents: &documents{
		all: map[string]Document{
			"bans": {Version: 3, Start: 2, Data: []byte("text"), Commands: [][]byte{{1}}},
		},
		last: map[uint64]lastProposal{7: {number: 8, refused: 2, partial: []byte("te")}},
	}}
	snapshot, err := state.encode()
	if err != nil {
		t.Fatal(err)
	}
	changes := golden.Shape("change", reflect.TypeFor[memberChange]())
	golden.Level(t, "logs", slices.Concat(changes, []string{
		fmt.Sprint("groups ", Groups, ", meta ", metaGroup),
		fmt.Sprintf("documents %x", entryOf(7, 8, parts)),
		fmt.Sprintf("snapshot %x", snapshot),
		fmt.Sprintf("message %x", (&group{number: 5, loading: true}).appendPart(nil, []byte("raft"))),
		fmt.Sprint("own messages ", msgHash, msgGoodbye),
		fmt.Sprintf("mark %c %s", kindLoad, droppedMark),
		fmt.Sprintf("report %v: group|%x spare copies", msgReport, flagNotMember),
		fmt.Sprintf("keys %x %c", entryKey(5, 9),
			[]byte{kindBase, kindHard, kindConf, kindMembers, kindDocuments, kindLoad}),
	}))
}
