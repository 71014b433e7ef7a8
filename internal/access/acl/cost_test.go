package acl

import (
	"runtime"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
)

// The test is not parallel, because it reads what the whole process has allocated.
func TestPlaceholdersDoNotMultiplyTheCostOfACheck(t *testing.T) {
	many := strings.Repeat("%c", 3000)
	client := &broker.Client{ID: strings.Repeat("c", 65000), Username: "u", HasUsername: true}
	for _, line := range []string{
		"deny read,write topic=" + many, "deny subscribe filter=" + many, "deny read user=" + many,
		"deny subscribe share=" + strings.Repeat("%c*", 3000),
	} {
		file, err := ParseRules("rules", []byte("default allow\n"+line))
		if err != nil {
			t.Fatal(err)
		}
		rules := file.Compile()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for _, action := range []broker.Action{broker.ActionSubscribe, broker.ActionPublish} {
			for _, name := range []string{"a", "#"} {
				q := broker.Access{Client: client, Action: action, Topic: []byte(name), Share: "g"}
				if !rules.Authorize(q) {
					t.Errorf("%.25s denies %v %s", line, action, name)
				}
			}
		}
		runtime.ReadMemStats(&after)
		if n := after.TotalAlloc - before.TotalAlloc; n > 1<<20 {
			t.Errorf("%.25s: four checks allocate %d bytes", line, n)
		}
	}
}
