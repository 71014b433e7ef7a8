package integration_test

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/generated"
)

// described is the description of the API, from which the web console gets its types.
const described = "../../../../web/src/api/openapi.json"

func TestTheConsoleKnowsThePresentAPI(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	var api json.RawMessage
	d.do("GET", "/openapi.json", nil, &api)
	var now bytes.Buffer
	if err := json.Indent(&now, api, "", "  "); err != nil {
		t.Fatal(err)
	}
	now.WriteByte('\n')
	generated.File(t, described, now.String())
}

// checkAnswer fails if an answer is not as its description says.
func checkAnswer(t *testing.T, o *operation, schemas map[string]schema, a *http.Response) {
	t.Helper()
	described, ok := o.Responses[strconv.Itoa(a.StatusCode)]
	if !ok {
		described = o.Responses["default"]
	}
	if _, may := described.Content["text/csv"]; may &&
		strings.HasPrefix(a.Header.Get("Content-Type"), "text/csv") {
		if _, err := csv.NewReader(a.Body).ReadAll(); err != nil {
			t.Errorf("%s: %s answers no CSV: %v", o.ID, a.Status, err)
		}
		return
	}
	for kind, c := range described.Content {
		if kind == "text/csv" {
			continue
		}
		var value any
		if err := json.NewDecoder(a.Body).Decode(&value); err != nil {
			t.Errorf("%s: %s answers no %s: %v", o.ID, a.Status, kind, err)
		} else if wrong := mismatch(schemas, &c.Schema, value); wrong != "" {
			t.Errorf("%s: %s has %s", o.ID, a.Status, wrong)
		}
	}
}

// mismatch says what in a value is not as its schema says, or returns "".
func mismatch(schemas map[string]schema, s *schema, value any) string {
	if s.Ref != "" {
		named := schemas[path.Base(s.Ref)]
		s = &named
	}
	if s.Type == nil {
		return "" // anything
	}
	got, types := "", fmt.Sprint(s.Type)
	switch value := value.(type) {
	case nil:
		got = "null"
	case string:
		got = "string"
	case bool:
		got = "boolean"
	case float64:
		got = "number"
		if value == math.Trunc(value) && strings.Contains(types, "integer") {
			got = "integer"
		}
	case []any:
		got = "array"
		for _, item := range value {
			if wrong := mismatch(schemas, s.Items, item); wrong != "" {
				return "an item with " + wrong
			}
		}
	case map[string]any:
		return mismatchIn(schemas, s, value)
	}
	if !strings.Contains(types, got) || len(s.Enum) > 0 && !slices.Contains(s.Enum, value) {
		return fmt.Sprintf("%v instead of %s %v", value, types, s.Enum)
	}
	return ""
}

// mismatchIn does the same for an object.
func mismatchIn(schemas map[string]schema, s *schema, value map[string]any) string {
	for _, name := range s.Required {
		if _, ok := value[name]; !ok {
			return "no " + name
		}
	}
	for name, v := range value {
		p, ok := s.Properties[name]
		if !ok && s.AdditionalProperties == false {
			return "an unknown " + name
		}
		if wrong := mismatch(schemas, &p, v); ok && wrong != "" {
			return name + ": " + wrong
		}
	}
	return ""
}
