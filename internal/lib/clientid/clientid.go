// Package clientid recognizes the client ids that devices make up for each connection.
package clientid

import (
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// madeUp matches the random end of an id: four or more hexadecimal digits with their dashes, as in
// ESP8266Client-3f2a or a UUID, or a long run of letters and digits, as Mosquitto's clients have.
var madeUp = lazyregexp.New(`[0-9A-Za-z]{16,}$|[0-9A-Fa-f]{3,}(?:-?[0-9A-Fa-f])+$`)

// Stem returns an id without an end that looks random. Serial numbers look like that, too, so only
// ids from one address with the same stem are likely to be of one device.
func Stem(id string) string {
	if at := madeUp.FindStringIndex(id); at != nil {
		return id[:at[0]]
	}
	return id
}
