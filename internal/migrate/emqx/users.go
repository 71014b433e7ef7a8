package emqx

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

const byteOrderMark = "\ufeff"

// A User is an entry of EMQX's built-in database. It has either a Password or a Hash.
type User struct {
	Place                Place
	Name                 string
	Password, Hash, Salt string
	IsSuperuser          bool
}

// A record has the columns of a line in CSV, or the members of an object in JSON.
type record map[string]any

// knownFields are the fields that EMQX reads.
var knownFields = []string{
	"user_id", "password", "password_hash", "salt", "is_superuser", "namespace",
}

// ReadCSV reads a file of users with a header. As in EMQX, quotes have no special meaning.
func ReadCSV(path string, text []byte, report *Report) ([]User, error) {
	lineEnds := strings.NewReplacer("\r\n", "\n", "\r", "\n")
	content := lineEnds.Replace(strings.TrimPrefix(string(text), byteOrderMark))
	var header []string
	var users []User
	at := Place{File: path}
	for line := range strings.Lines(content) {
		at.Line++
		if strings.Trim(line, ", \t\n") == "" {
			continue
		}
		fields := strings.Split(line, ",")
		for i := range fields {
			fields[i] = strings.TrimSpace(fields[i])
		}
		if header == nil {
			header = fields
			if !slices.Contains(header, "user_id") {
				break
			}
			continue
		}
		if len(fields) != len(header) {
			return nil, fmt.Errorf("%s: expected %d fields as in the header, not %d; no field "+
				"can contain a comma", at, len(header), len(fields))
		}
		r := record{}
		for i, name := range header {
			r[name] = fields[i]
		}
		users = r.appendUser(users, at, report)
	}
	if !slices.Contains(header, "user_id") {
		return nil, fmt.Errorf("%s: expected a first line such as "+
			"user_id,password_hash,salt,is_superuser, in UTF-8 and without quotes", path)
	}
	return users, nil
}

// IsJSONList reports whether a text begins like a list, as a file of users in JSON does.
func IsJSONList(text []byte) bool {
	return bytes.HasPrefix(bytes.TrimLeft(text, byteOrderMark+" \t\r\n"), []byte("["))
}

// ReadJSON reads a file with a list of users.
func ReadJSON(path string, text []byte, report *Report) ([]User, error) {
	text = bytes.TrimPrefix(text, []byte(byteOrderMark))
	var items []json.RawMessage
	if err := json.Unmarshal(text, &items); err != nil {
		// The error of the decoder may quote a part of a password.
		at := Place{path, 1}
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			at.Line += bytes.Count(text[:syntax.Offset], []byte("\n"))
		}
		return nil, fmt.Errorf("%s: expected a list of users in valid JSON", at)
	}
	var users []User
	at := Place{path, 1}
	for _, item := range items {
		before, after, _ := bytes.Cut(text, item)
		at.Line += bytes.Count(before, []byte("\n"))
		var r record
		if err := json.Unmarshal(item, &r); err != nil || r["user_id"] == nil {
			return nil, fmt.Errorf("%s: expected an object with user_id", at)
		}
		users = r.appendUser(users, at, report)
		at.Line += bytes.Count(item, []byte("\n"))
		text = after
	}
	return users, nil
}

// appendUser appends the user of a record, or reports why it cannot.
func (r record) appendUser(users []User, at Place, report *Report) []User {
	for _, name := range slices.Sorted(maps.Keys(r)) {
		if !slices.Contains(knownFields, name) {
			report.Differences.Add(Place{File: at.File},
				"the field %.40q has no effect, as in EMQX", name)
		}
	}
	u := User{
		Place: at, Name: r.text("user_id"), Password: r.text("password"),
		Hash: r.text("password_hash"), Salt: r.text("salt"),
	}
	switch r["is_superuser"] {
	case true, "true":
		u.IsSuperuser = true
	case nil, "", false, "false":
	default:
		report.Differences.Add(at, "is_superuser is neither true nor false, so the user is no "+
			"superuser, as in EMQX")
	}
	problem := ""
	switch {
	case u.Name == "":
		problem = "expected a text in user_id"
	case r["namespace"] != nil && r["namespace"] != "":
		problem = "it belongs to a namespace; add it to a tenant"
	case (u.Password == "") == (u.Hash == ""):
		problem = "expected a text in either password or password_hash"
	default:
		return append(users, u)
	}
	report.LeaveOut(u, problem)
	return users
}

// text returns a field, or "" if it is not a text.
func (r record) text(name string) string {
	text, _ := r[name].(string)
	return text
}

// LeaveOut reports a user that is not converted.
func (r *Report) LeaveOut(u User, reason string) {
	r.Left.Add(u.Place, "the user %.100q is left out: %s", u.Name, reason)
}

// Distinct returns each user once. It leaves out a user whose entries differ, because EMQX keeps
// the first entry of a bootstrap file, but the last one of an import.
func Distinct(users []User, report *Report) []User {
	first := map[string]User{}
	isAmbiguous := map[string]bool{}
	var distinct []User
	for _, u := range users {
		earlier, isRepeated := first[u.Name]
		if !isRepeated {
			first[u.Name] = u
			distinct = append(distinct, u)
			continue
		}
		other := earlier.Place
		earlier.Place = u.Place
		if earlier != u {
			isAmbiguous[u.Name] = true
			report.LeaveOut(u, other.String()+" has another entry for it; remove one of them")
		}
	}
	return slices.DeleteFunc(distinct, func(u User) bool { return isAmbiguous[u.Name] })
}
