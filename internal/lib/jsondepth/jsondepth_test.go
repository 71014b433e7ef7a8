package jsondepth

import (
	"strings"
	"testing"
)

func TestCheckAllowsExactlyTheDepth(t *testing.T) {
	for text, depth := range map[string]int{
		`[]`:                 1,
		`[{}]`:               2,
		`[[],[],{"a":1}]`:    2,
		`{"a":"[[[{{{"}`:     1,
		`["\"[[["]`:          1,
		`["\\",[[]]]`:        3,
		`["]]]",[["}}",[]]]`: 4,
		`]]]][[`:             2,
		`["\`:                1,
	} {
		if err := Check([]byte(text), depth); err != nil {
			t.Errorf("%s with the limit %d: %v", text, depth, err)
		}
		if err := Check([]byte(text), depth-1); err == nil {
			t.Errorf("%s passes the limit %d", text, depth-1)
		}
	}
}

func TestErrorNamesTheLimit(t *testing.T) {
	err := Check([]byte(strings.Repeat("[", 100)), 64)
	if err == nil || !strings.Contains(err.Error(), "64 levels") {
		t.Errorf("the error is %v", err)
	}
}

func TestCheckDoesNotAllocate(t *testing.T) {
	data := []byte(`{"a":[1,2,{"b":"c"}]}`)
	allocations := testing.AllocsPerRun(10, func() { _ = Check(data, 1000) })
	if allocations != 0 {
		t.Errorf("%v allocations", allocations)
	}
}
