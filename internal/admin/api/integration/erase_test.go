package integration_test

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	streams "github.com/uniomq/unio/internal/stream/api"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// erases expects the holders of an erasure, or of its preview, with their numbers of messages.
func (d *desk) erases(path, filter, want string, query ...string) {
	d.t.Helper()
	var got []string
	for in := (streams.ErasureRequest{Filter: filter}); ; {
		var page streams.Erasure
		d.do("POST", path, in, &page, query...)
		for _, h := range page.Holders {
			name := map[string]string{"stream": h.Name, "undo": "undo"}[h.Kind]
			got = append(got, fmt.Sprint(name, "=", h.Messages, h.Error))
		}
		in.Cursor = page.Cursor
		if in.Cursor == "" {
			break
		}
	}
	if strings.Join(got, " ") != want {
		d.t.Errorf("%s %s: got %v, want %s", path, filter, got, want)
	}
}

func TestAnErasedMessageIsInNoStreamNoUndoAndNoLaterBackup(t *testing.T) {
	t.Parallel()
	const file = "[stream.h]\nfilters = ['#']\nkeep = 5\n[stream.s]\nfilters = ['door/#']\n"
	dir := t.TempDir()
	d := withStreams(t, dir, file)
	d.do("GET", "/topics", nil, nil) // The tree begins to keep the last values.
	c := d.connect("c")
	retain(c, "door/state", "closed")
	retain(c, "door/code", markedPayload)
	selection := map[string]any{"filter": "door/#"}
	var p api.Preview
	d.do("POST", "/retained/preview", selection, &p)
	selection["token"] = p.Token
	var deletion job
	d.do("POST", "/retained/jobs", selection, &deletion)
	deletion = d.finish(deletion)
	backupHasIt := func() bool {
		status, backup := d.read("", "GET", "/api/v1/backup")
		return status != http.StatusOK || payloadMark.MatchString(backup)
	}
	if !backupHasIt() {
		t.Error("the search does not find the message in a backup")
	}
	const level = "/topics?prefix=door/"
	d.shows(level, base64.StdEncoding.EncodeToString([]byte(markedPayload)))

	d.erases("/erasures/preview", "+/code", "h=1 s=1 undo=1")
	d.erases("/erasures", "+/code", "h=1 s=1 undo=1")
	d.shows("/audit", `+/code`)
	if tree := d.shows(level, "door/state"); payloadMark.MatchString(tree) {
		t.Errorf("the tree of topics has %s", tree)
	}
	if backupHasIt() {
		t.Error("a later backup has failed, or has the message")
	}
	d.shutDown()
	d = withStreams(t, dir, file)
	d.erases("/erasures/preview", "+/code", "")
	for _, path := range []string{"h/messages?", "h/messages?per_topic=5", "h/state?", "s/state?"} {
		d.expectLines("/streams/"+path, "closed")
	}
	var undo job
	d.do("POST", "/retained/deletions/"+deletion.Undo+"/undo", nil, &undo)
	d.finish(undo)
	if code, all := d.countRetained("door/code"), d.countRetained("door/#"); code != 0 || all != 1 {
		t.Errorf("the undo has restored %d messages, and %d erased ones", all, code)
	}
}

func TestAnErasureNeedsTheRightsToDeleteStreamsAndRetainedMessages(t *testing.T) {
	t.Parallel()
	d := withStreams(t, t.TempDir(), "[stream.s]\nfilters = ['#']\n")
	d.connect("c").Publish("a", "1", 1)
	for _, scope := range []string{"retained:write", "flows:write"} {
		err := d.key(scope).Do(t.Context(), "POST", "/erasures", nil,
			streams.ErasureRequest{Filter: "#"}, nil)
		if !strings.Contains(fmt.Sprint(err), "requires the scope") {
			t.Errorf("with only %s: %v", scope, err)
		}
	}
	for _, filter := range []string{"a#", "$share/g/a"} {
		err := d.operator.Do(t.Context(), "POST", "/erasures", nil,
			streams.ErasureRequest{Filter: filter}, nil)
		if !strings.Contains(fmt.Sprint(err), "expected a topic filter") {
			t.Errorf("%s: %v", filter, err)
		}
	}
	d.expectLines("/streams/s/messages?", "1")
}

func TestATenantErasesOnlyItsOwnMessages(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	rules := testenv.WriteFile(t, filepath.Join(dir, "rules"),
		"limit per=tenant streams=2 stream_bytes=10M\nallow connect\nallow read,write topic=#\n")
	d := flowTenants(t, "[stream.all]\nfilters = ['#', '$tenant/#']", "persistence true",
		"persistence_location "+dir, "rules_file "+rules)
	for _, tenant := range []string{"acme", "zebra"} {
		d.do("PUT", "/streams/s", map[string]any{"filters": []string{"#"}, "max_bytes": "4M"}, nil,
			"tenant", tenant)
		d.enter("1", "ann@"+tenant).Publish("n", tenant, 1)
	}
	d.outsider("o").Publish("n", "outside", 1)
	d.asks("POST", "/erasures?tenant=zebra", `{"filter": "#"}`, http.StatusNotFound)
	d.asks("POST", "/erasures", `{"filter": "$tenant/#"}`, http.StatusOK, `"holders":[]`)
	d.asks("POST", "/erasures", `{"filter": "#"}`, http.StatusOK,
		`"holders":[{"kind":"stream","name":"s","messages":1}],"topics":["n"]`)
	d.erases("/erasures/preview", "$tenant/+/n", "all=2 zebra+s=1")
	d.erases("/erasures", "#", "all=1")
	d.erases("/erasures", "#", "all=1 s=1", "tenant", "zebra")
	d.expectLines("/streams/all/messages?", "acme")
}
