package thingstest

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/things/iot"
)

// Define gives a name in scripts a value. The latest definition counts.
func (s *Site) Define(name, value string) {
	s.variables = append([]string{name, value}, s.variables...)
}

// Script runs steps, and ends the test at the first one with another result than it expects. The
// text is formatted as by fmt.Sprintf.
//
//	CreateThing {"thingName":"a"}
//	DescribeThing {"thingName":"a"} -> {"version":1,"thingTypeName":null}
//	DescribeThing {"thingName":"b"} -> ResourceNotFound
//	Wait 5s
//
// A step without a result must succeed. A result is an iot.Kind, or JSON as for Matches. A line
// that does not begin with a capital letter continues the step.
func (s *Site) Script(format string, args ...any) {
	s.Helper()
	var steps []string
	text := strings.NewReplacer(s.variables...).Replace(fmt.Sprintf(format, args...))
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		switch {
		case line == "":
		case line[0] >= 'A' && line[0] <= 'Z':
			steps = append(steps, line)
		default:
			steps[len(steps)-1] += line
		}
	}
	for _, step := range steps {
		s.step(step)
	}
}

func (s *Site) step(step string) {
	s.Helper()
	request, want, _ := strings.Cut(step, "->")
	operation, input, _ := strings.Cut(strings.TrimSpace(request), " ")
	if operation == "Wait" {
		d, err := time.ParseDuration(input)
		s.Check(err)
		s.Wait(d)
		return
	}
	got, err := s.Try(operation, input)
	want = strings.TrimSpace(want)
	switch {
	case err != nil && !iot.Is(err, iot.Kind(want)):
		s.Fatalf("%s\ngot %s: %v", step, iot.ErrorOf(err).Kind, err)
	case err == nil && want != "" && (want[0] != '{' || !s.Matches(got, want)):
		s.Fatalf("%s\ngot %s", step, got)
	}
}

// Try calls an operation of the registry or of jobs, and returns its response as JSON.
func (s *Site) Try(operation, input string) ([]byte, error) {
	s.Helper()
	method := reflect.ValueOf(s.Registry).MethodByName(operation)
	if !method.IsValid() {
		method = reflect.ValueOf(s.Jobs).MethodByName(operation)
	}
	if !method.IsValid() {
		s.Fatalf("there is no operation %s", operation)
	}
	in := reflect.New(method.Type().In(1).Elem())
	if err := iot.Decode([]byte(input), in.Interface()); err != nil {
		s.Fatalf("%s %s: %v", operation, input, err)
	}
	out := method.Call([]reflect.Value{reflect.ValueOf(s.Call), in})
	if err, failed := reflect.TypeAssert[error](out[1]); failed {
		return nil, err
	}
	return json.Marshal(out[0].Interface())
}

// Matches reports whether JSON has what want has. Objects may have further members, and arrays must
// have the same length. null stands for a member that is missing.
func (s *Site) Matches(got []byte, want string) bool {
	s.Helper()
	var gotValue, wantValue any
	s.Check(json.Unmarshal(got, &gotValue))
	s.Check(json.Unmarshal([]byte(want), &wantValue))
	return matches(gotValue, wantValue)
}

func matches(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		object, ok := got.(map[string]any)
		for name, member := range want {
			ok = ok && matches(object[name], member)
		}
		return ok
	case []any:
		array, ok := got.([]any)
		return ok && slices.EqualFunc(array, want, matches)
	}
	return got == want
}
