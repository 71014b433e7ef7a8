package escape

import (
	"bytes"
	"strings"
	"unicode/utf8"
)

var xml = &Syntax{put: func(dst []byte, v value) ([]byte, error) {
	if !utf8.ValidString(v.text) || strings.ContainsFunc(v.text, notInXML) {
		return nil, v.refuse("in XML, which has no such character")
	}
	if !inCDATA(v.lead()) {
		return append(dst, entities.Replace(v.text)...), nil
	}
	// A new section divides each ]]>, also one of which the value is only a part.
	const anew = "]]><![CDATA["
	for _, c := range []byte(v.text) {
		if c == '>' && bytes.HasSuffix(dst, []byte("]]")) {
			dst = append(dst, anew...)
		}
		dst = append(dst, c)
	}
	if bytes.HasSuffix(dst, []byte("]]")) && strings.HasPrefix(v.After, ">") ||
		bytes.HasSuffix(dst, []byte("]")) && strings.HasPrefix(v.After, "]>") {
		dst = append(dst, anew...)
	}
	return dst, nil
}}

// notInXML reports whether XML 1.0 forbids a character, also as a reference.
func notInXML(r rune) bool {
	return r < ' ' && r != '\t' && r != '\n' && r != '\r' || r == 0xfffe || r == 0xffff
}

// A parser changes a tab or a line break in an attribute, and a carriage return anywhere.
var entities = strings.NewReplacer(
	"&", "&amp;", "<", "&lt;", ">", "&gt;", `"`, "&quot;", "'", "&apos;",
	"\t", "&#9;", "\n", "&#10;", "\r", "&#13;")

// inCDATA reports whether a text ends in a CDATA section.
func inCDATA(text string) bool {
	for found := true; found; {
		switch _, text, found = strings.Cut(text, "<!"); {
		case strings.HasPrefix(text, "--"):
			_, text, _ = strings.Cut(text, "-->")
		case strings.HasPrefix(text, "[CDATA["):
			if _, text, found = strings.Cut(text, "]]>"); !found {
				return true
			}
		}
	}
	return false
}
