package config

import (
	"regexp"
	"strings"
)

// redacted stands for a secret in a URL, as in url.URL.Redacted.
const redacted = "xxxxx"

// The parts of a URL that may be secret. A web server may take a token as the user name, or as any
// parameter. The URL of a database has a user and other parameters that operators need to see.
var (
	urlOption    = regexp.MustCompile(`_(url|endpoint|directory|websockets_path|proxy)$`)
	webUser      = regexp.MustCompile(`(://)[^/]*(@)`)
	webParameter = regexp.MustCompile(`([?&](?:[^&=]*=)?)[^&]*`)
	password     = regexp.MustCompile(`(://[^/:]*:)[^/]*(@)|([?&][^&=]*password=)[^&]*`)
)

// redact returns the value of an option without the secrets that a URL in it may have.
func redact(option, text string) string {
	scheme, _, isURL := strings.Cut(strings.ToLower(text), "://")
	switch {
	case !urlOption.MatchString(option):
		return text
	case isURL && scheme != "http" && scheme != "https":
		return password.ReplaceAllString(text, "${1}${3}"+redacted+"${2}")
	}
	text = webUser.ReplaceAllString(text, "${1}"+redacted+"${2}")
	return webParameter.ReplaceAllString(text, "${1}"+redacted)
}
