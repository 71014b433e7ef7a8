package tunnel

import "testing"

func TestAProxyNeedsASchemeAndAPort(t *testing.T) {
	t.Parallel()
	for text, isValid := range map[string]bool{
		"http://proxy:3128": true, "socks5://ann@proxy:65535": true,
		"proxy:3128": false, "http://proxy": false, "http://proxy:99999": false,
		"http://ann:secret@proxy:3128": false,
	} {
		if _, err := Parse(text, ""); (err == nil) != isValid {
			t.Errorf("%s gives %v", text, err)
		}
	}
}
