//go:build e2e

package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// One reachable call of reflect's Method, or of MethodByName with a variable, makes the linker keep
// every exported method: a seventh of the binary. text/template and html/template have such a call.
func TestLinkerDropsUnusedMethods(t *testing.T) {
	t.Parallel()
	out, err := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false",
		"-ldflags=-s -w -dumpdep", "-o", filepath.Join(t.TempDir(), "unio"), ".").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out[max(len(out)-2000, 0):])
	}
	edges := string(out) // a line "from -> to" for each symbol that is kept
	const method = " -> github.com/spf13/cobra.(*Command)."
	if !strings.Contains(edges, method+"ExecuteC\n") {
		t.Fatal("the linker does not list a method that is used")
	}
	if !strings.Contains(edges, method+"DebugFlags\n") {
		return
	}
	t.Error("the linker keeps a method that nothing calls; these find methods by reflection:")
	for edge := range strings.Lines(edges) {
		if strings.HasSuffix(edge, "<ReflectMethod>\n") {
			t.Log(edge)
		}
	}
}
