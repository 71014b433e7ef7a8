package auth

import (
	"fmt"
	"strconv"

	"github.com/uniomq/unio/broker"
)

// This file reads the fields that EMQX takes from a token, an HTTP response or a database.

// MeansSuperuser reports whether a value of is_superuser is true, or a whole number above 0. It may
// also be the text of either.
func MeansSuperuser(value any) bool {
	text := fmt.Sprint(value)
	if is, err := strconv.ParseBool(text); err == nil {
		return is
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return err == nil && n > 0
}

// OverrideField is the field by which a login gives a client of EMQX another client identifier.
const OverrideField = "clientid_override"

// OverrideReason says why a client is denied if OverridesID reports true.
const OverrideReason = OverrideField + " is not the client's id, and Unio does not replace ids"

// OverridesID reports whether a value of OverrideField names another identifier than the client's
// own. Such a client must be denied: rules with its id would apply to one that it has chosen.
func OverridesID(c *broker.Client, value any) bool {
	id, _ := value.(string)
	return id != "" && id != c.ID
}
