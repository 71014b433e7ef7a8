package auth

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
)

// Release 0.5.0 appended each change of a large password file as a comment:
//
//	#unio-change CHECKSUM BEFORE USER:HASH
//
// Whatever reads the file with this package applies these lines, and an Editor replaces them by
// ordinary ones. A line that a crash has torn has the wrong checksum, and means nothing. BEFORE is
// the checksum of the hash that the change replaces. If the user has another one, somebody has
// edited the user's line since, and that edit wins.

const (
	changePrefix = "#unio-change "
	// deletedHash is the hash of a change that deletes its user.
	deletedHash = "-"
)

// change is the new hash of a user, or deletedHash.
type change struct{ user, hash, before string }

func checksum(text string) string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(text))) }

// numberedChange is a change with the number of its line.
type numberedChange struct {
	change
	number int
}

func (c change) line() string {
	text := c.before + " " + c.user + ":" + c.hash
	return changePrefix + checksum(text) + " " + text + "\n"
}

// parseChange reports whether a line is a whole change.
func parseChange(line string) (c change, ok bool) {
	rest, ok := strings.CutPrefix(line, changePrefix)
	if !ok {
		return c, false
	}
	_, rest, _ = strings.Cut(strings.TrimRight(rest, "\r\n"), " ")
	c.before, rest, _ = strings.Cut(rest, " ")
	c.user, c.hash, _ = strings.Cut(rest, ":")
	return c, c.line() == strings.TrimRight(line, "\r\n")+"\n"
}

// before returns change.before for a change that is made now.
func (p *Passwords) before(user string) string {
	if h := p.users[user]; h != nil {
		return checksum(h.String())
	}
	return checksum(deletedHash)
}

// apply changes users that nobody else has yet. It leaves out a change that an edit has overtaken.
func (p *Passwords) apply(c change) (isApplied bool, err error) {
	p.hasChanges = true
	if c.before != p.before(c.user) {
		return false, nil
	}
	if c.hash == deletedHash {
		delete(p.users, c.user)
		return true, nil
	}
	h, err := parseFileHash(c.hash)
	if err != nil {
		return false, err
	}
	p.users[c.user] = h
	return true, nil
}

// HasAppendedChanges reports whether the file should be rewritten, for other programs.
func (p *Passwords) HasAppendedChanges() bool { return p.hasChanges }

// changesInForce returns the changes among the lines of a file that no edit has overtaken.
func changesInForce(lines []string) []change {
	var all []change
	isChanged := map[string]bool{}
	for _, line := range lines {
		if c, ok := parseChange(line); ok {
			all, isChanged[c.user] = append(all, c), true
		}
	}
	p := &Passwords{users: map[string]*Hash{}}
	for _, line := range lines {
		if user, rest, kind := splitLine(line); kind == lineUser && isChanged[user] {
			p.users[user], _ = parseLineHash(rest) // ParsePasswords reports a mistake.
		}
	}
	return slices.DeleteFunc(all, func(c change) bool {
		isApplied, err := p.apply(c)
		return !isApplied && err == nil
	})
}

// foldChanges returns the lines of a file with the appended changes in their places.
func foldChanges(lines []string) []string {
	var changed []string
	hashes := map[string]string{}
	for _, c := range changesInForce(lines) {
		changed, hashes[c.user] = append(changed, c.user), c.hash
	}
	var folded []string
	add := func(user string) {
		if hashes[user] != deletedHash {
			folded = append(folded, user+":"+hashes[user]+"\n")
		}
		hashes[user] = deletedHash // Each user gets one line.
	}
	for _, line := range lines {
		switch user, _, kind := splitLine(line); {
		case strings.HasPrefix(line, changePrefix):
		case kind == lineUser && hashes[user] != "":
			add(user)
		case len(changed) > 0 && !strings.HasSuffix(line, "\n"):
			folded = append(folded, line+"\n")
		default:
			folded = append(folded, line)
		}
	}
	for _, user := range changed {
		add(user)
	}
	return folded
}
