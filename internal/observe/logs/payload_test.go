package logs

import "testing"

func TestALineLosesTheErrorThatMayQuoteAPayload(t *testing.T) {
	t.Parallel()
	const hook = "1: Error: The hook of the validation v failed: "
	for line, want := range map[string]string{
		`1: Flow f, action a, is retrying: "x".`: "1: Flow f, action a, is retrying: " + NotShown,
		`{"msg":"Flow f: \"x\" \\","n":1}`:       `{"msg":"Flow f: ` + NotShown + `","n":1}`,
		hook + "x.":                              hook + NotShown,
		"1: Client a disconnected: timeout.":     "1: Client a disconnected: timeout.",
	} {
		if got := WithoutPayload(line); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
