package arch

import (
	"go/ast"
	"testing"
)

// largeTypes are the types of package broker that must not grow. Their numbers may only fall.
var largeTypes = []struct {
	name            string
	methods, fields int
}{
	{name: "Broker", methods: 217, fields: 43},
	{name: "conn", methods: 205, fields: 27},
}

func TestLargeTypesOfTheBrokerDoNotGrow(t *testing.T) {
	t.Parallel()
	broker := loadTree(t).packages["broker"]
	for _, large := range largeTypes {
		_, spec := broker.typeSpec(large.name)
		if spec == nil {
			t.Fatalf("package broker has no type %s", large.name)
		}
		check := func(what string, got, limit int) {
			switch {
			case got > limit:
				t.Errorf("broker.%s has %d %s, and may have %d: give the new state a type of "+
					"its own, with its methods and tests", large.name, got, what, limit)
			case got < limit:
				t.Errorf("broker.%s has only %d %s now: lower the %d in "+
					"internal/arch/size_test.go to that", large.name, got, what, limit)
			}
		}
		check("methods", len(broker.methods(large.name)), large.methods)
		check("fields", spec.Type.(*ast.StructType).Fields.NumFields(), large.fields)
	}
}
