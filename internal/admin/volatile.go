package admin

import (
	"cmp"
	"context"
	"net/http"
)

// WarningHeader is the header of an answer that warns of what the request has made.
const WarningHeader = "Unio-Warning"

// madeInStore says what operations make that a broker keeps in its store. The other users of
// set-user are in files, so its handler calls NoteStored itself.
var madeInStore = map[string]string{
	"ban":                   "this ban",
	"set-console-rules":     "these rules",
	"create-learned-logins": "these users",
	"create-tenant":         "this tenant",
	"set-tenant-rules":      "these rules",
	"set-tenant-user":       "this user",
}

// madeInAccounts says what operations make that a broker keeps in admin_file.
var madeInAccounts = map[string]string{
	"setup":       "this operator",
	"add-account": "this operator",
	"add-key":     "this key",
}

// NoteStored says that a request makes something that is kept in the store, such as "this user".
func NoteStored(ctx context.Context, what string) {
	if r := recordOf(ctx); r != nil {
		r.stored = what
	}
}

// warnOfLoss adds WarningHeader to an answer if what its request has made ends with the process.
func (a *API) warnOfLoss(h http.Header, rec *record, status int) {
	settings, lost := a.settings.Load(), ""
	if settings.HasNoStore {
		lost = cmp.Or(rec.stored, madeInStore[rec.operation])
	}
	if settings.Volatile {
		lost = cmp.Or(lost, madeInAccounts[rec.operation])
	}
	if lost != "" && status < http.StatusMultipleChoices {
		h.Set(WarningHeader, "The broker has no persistence, so it forgets "+lost+" when it stops.")
	}
}
