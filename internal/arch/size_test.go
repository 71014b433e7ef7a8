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

// maxMethods is how many methods a type may have.
const maxMethods = 60

// mayHaveMoreMethods lists the types that were larger before this rule. Add none.
var mayHaveMoreMethods = map[string]bool{
	"broker.Broker": true, "broker.batch": true, "broker.conn": true,
	"broker/internal/netio.Conn": true, "internal/cluster.Part": true,
	"internal/cluster/replica.Replica": true, "internal/flow.Flows": true,
	"internal/tenant.Tenants": true, "internal/things/registry.Registry": true,
	"store/disk.Store": true,
}

func TestNoTypeHasTooManyMethods(t *testing.T) {
	t.Parallel()
	methods := make(map[string]int)
	for _, p := range loadTree(t).sorted() {
		for _, f := range p.files {
			for _, d := range f.ast.Decls {
				if fn, ok := d.(*ast.FuncDecl); ok && !f.test && fn.Recv != nil {
					methods[p.dir+"."+typeName(fn.Recv.List[0].Type)]++
				}
			}
		}
	}
	for name, count := range methods {
		if count > maxMethods && !mayHaveMoreMethods[name] {
			t.Errorf("%s has %d methods, and may have %d: find the state that belongs together, "+
				"and give it a type of its own", name, count, maxMethods)
		}
	}
	for name := range mayHaveMoreMethods {
		if methods[name] <= maxMethods {
			t.Errorf("stale exception: %s has only %d methods", name, methods[name])
		}
	}
}
