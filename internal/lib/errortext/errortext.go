// Package errortext turns the text of an error from a network library or a database driver into one
// short sentence for an operator. It works on text, because that is what a status keeps.
package errortext

import (
	"strings"

	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// maxSentence is the length in bytes from which a sentence is shortened.
const maxSentence = 200

// known has the frequent errors, the most specific first. A sentence may use the groups of its
// pattern.
var known = []struct {
	pattern  *lazyregexp.Regexp
	sentence string
}{
	{lazyregexp.New(`(?:ERROR|FATAL): (.+?) \(SQLSTATE`), "the database reports: $1"},
	{lazyregexp.New(`^(.+?) \(TLS handshake: `), "$1"}, // A bridge has found the cause.
	{lazyregexp.New(`lookup ([^\s:]+).*no such host`), "the host name $1 is unknown"},
	{lazyregexp.New(`lookup ([^\s:]+)( on \S+)?: `), "the host name $1 could not be resolved"},
	{
		lazyregexp.New(`dial \w+ (\S+): connect\w*: (connection refused|.*actively refused)`),
		"$1 refuses the connection",
	},
	{
		lazyregexp.New(`dial \w+ (\S+): connect: (no route to host|network is unreachable)`),
		"there is no route to $1",
	},
	{
		lazyregexp.New(`dial \w+ (\S+): (i/o timeout|connect: connection timed out)`),
		"$1 does not respond",
	},
	{
		lazyregexp.New(`x509: certificate signed by unknown authority`),
		"the server's certificate is not from a trusted CA",
	},
	{
		lazyregexp.New(`x509: certificate has expired or is not yet valid`),
		"the server's certificate has expired, or is not valid yet",
	},
	{
		lazyregexp.New(`x509: certificate is valid for .*, not ([^\s)]+)`),
		"the server's certificate is not for the name $1",
	},
	{
		lazyregexp.New(`first record does not look like a TLS handshake`),
		"the server does not use TLS on this port",
	},
	{
		lazyregexp.New(`->(\S+): \w+: (connection reset by peer|broken pipe)`),
		"$1 has closed the connection",
	},
	{
		lazyregexp.New(`i/o timeout|context deadline exceeded`),
		"the server has not responded in time",
	},
}

// Sentence returns what an error means, in one line without a final full stop. For an error that it
// does not know, that is the beginning of the first line.
func Sentence(text string) string {
	for _, k := range known {
		if groups := k.pattern.FindStringSubmatchIndex(text); groups != nil {
			sentence := k.pattern.ExpandString(nil, k.sentence, text, groups)
			return clip.End(string(sentence), maxSentence)
		}
	}
	firstLine, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	return clip.End(strings.TrimRight(firstLine, ":\r"), maxSentence)
}
