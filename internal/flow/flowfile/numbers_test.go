package flowfile_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/flow/flowfile"
)

func TestAModeComputesWithNumbersOrSaysWhyNot(t *testing.T) {
	t.Parallel()
	const deadband, window = "changes = true\ndeadband = 0.5", "window = '1m'"
	bare, fields := []string{"21.5", "21.6\n", "22.5"}, []string{`{"t":10}`, `{"t":30}`}
	quoted := []string{`{"t":"1"}`, `{"t":"1.1"}`}
	ids := []string{`{"t":"007"}`, `{"t":"007 "}`}
	mixed := []string{`{"t":10}`, `{"t":"20"}`, `{"t":30}`, `{"t":"40"}`}
	for _, c := range []struct {
		selected, mode, template string
		payloads                 []string
		want, hint               string
	}{
		{"payload", deadband, "${payload}", bare, `"21.5", "22.5"`, ""},
		{"payload", window, "${payload.max}", bare, `"22.5"`, ""},
		{"payload.t", window, "${payload.t.avg} ${payload.last.t}", fields, `"20 30"`, ""},
		{"payload.t AS t", deadband, "${t}", quoted, `"1"`, ""},
		{"payload.t AS t", deadband, "${t}", ids, `"007", "007 "`, ""},
		{"payload.t AS t", window, "${t.avg}", mixed, `"25"`, ""},
		{"payload", window, "${count}", fields, `"2"`, "select its fields"},
		{"*", "changes = true", "${payload}", []string{"1", "1"}, `"1", "1"`, "each result"},
	} {
		var messages []string
		for i, payload := range c.payloads {
			messages = append(messages, fmt.Sprintf("{at = '%ds', payload = %q}", i, payload))
		}
		text := fmt.Sprintf("[flow.f]\nsql = \"SELECT %s FROM 'a'\"\n%s\n"+
			"[[case]]\ntopic = 'a'\ntemplate = %q\nmessages = [%s]\nwant = [%s]",
			c.selected, c.mode, c.template, strings.Join(messages, ", "), c.want)
		f, err := flowfile.Parse("f", []byte(text), nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := f.Cases[0].Run(); err != nil {
			t.Errorf("%s\n%v", text, err)
		}
		hint := f.Flows["f"].Mode.Hint() + f.Cases[0].Hint()
		if !strings.Contains(hint, c.hint) || c.hint == "" && hint != "" {
			t.Errorf("%s\nthe hint is %q", text, hint)
		}
	}
}
