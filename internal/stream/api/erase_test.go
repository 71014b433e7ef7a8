package api

import (
	"fmt"
	"iter"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/bulk"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/store"
)

func TestAnErasureGoesOnAtItsCursor(t *testing.T) {
	s, _ := withThreeMessages(t, 0)
	b := s.Catalog.Broker
	undo := bulk.NewUndo(b)
	t.Cleanup(undo.Close)
	s.Deletions, s.EraseLastValues = func() *bulk.Undo { return undo }, func(string) {}
	deletion := undo.Delete(bulk.Order{What: "#"}, func() iter.Seq[*store.Message] { return nil })
	for _, name := range []string{"t", "other", "t"} { // Each becomes a part of the record.
		if _, err := deletion.Do(t.Context(), []*store.Message{{Topic: name}}); err != nil {
			t.Fatal(err)
		}
	}
	for range 5000 {
		if err := b.Publish(&store.Message{Topic: "t"}); err != nil {
			t.Fatal(err)
		}
	}
	if err := b.PublishAndWait(t.Context(), &store.Message{Topic: "other", QoS: 1}); err != nil {
		t.Fatal(err)
	}
	e := newEraser(s.Feature, fanout.New(admin.NewPart(admin.Options{}, nil, nil).API, nil))
	e.pageTime = 0
	var ofPreview string
	for _, step := range []struct {
		isPreview bool
		want      string
	}{
		{true, "map[stream:5003 undo:2]"}, {false, "map[stream:5003 undo:2]"}, {true, "map[]"},
	} {
		in, sum := &erasureInput{Body: ErasureRequest{Filter: "t"}}, map[string]int64{}
		for isFirst := true; isFirst || in.Body.Cursor != ""; isFirst = false {
			out, err := e.page(t.Context(), in, step.isPreview)
			if err != nil {
				t.Fatal(err)
			}
			for _, h := range out.Body.Holders {
				sum[h.Kind] += h.Messages
			}
			in.Body.Cursor = out.Body.Cursor
			if isFirst && step.isPreview {
				ofPreview = in.Body.Cursor
			}
		}
		if fmt.Sprint(sum) != step.want {
			t.Errorf("got %v, want %s", sum, step.want)
		}
	}
	if all, err := undo.Records(); err != nil || len(all) != 1 || all[0].Messages != 1 {
		t.Errorf("the records are %+v, %v", all, err)
	}
	in := &erasureInput{Body: ErasureRequest{Filter: "t", Cursor: ofPreview}}
	if _, err := e.page(t.Context(), in, false); !strings.Contains(fmt.Sprint(err), "cursor") {
		t.Errorf("with the cursor of a preview, an erasure gives %v", err)
	}
}
