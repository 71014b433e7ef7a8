package escape

import (
	"bytes"
	"strings"
	"unicode/utf8"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

var xml = &Syntax{put: func(dst []byte, v value) ([]byte, error) {
	if !utf8.ValidString(v.text) || strings.ContainsFunc(v.text, notInXML) {
		return nil, v.refuse("in XML, which has no such character")
	}
	switch openPart(v.lead()) {
	case cdata:
		return appendCDATA(dst, v), nil
	case comment:
		if strings.Contains(string(dst[max(len(dst)-1, 0):])+v.text, "--") ||
			strings.HasSuffix(v.text, "-") && v.After != "" && in("-"+Mark, v.After[0]) {
			return nil, v.refuse("in a comment, because it has two dashes in a row there")
		}
	case tag:
		if !xmlName.MatchString(v.text) ||
			v.follows("</ \t\r\n") && !xmlStart.MatchString(v.text) {
			return nil, v.refuse("in a tag without quotation marks, because it is no name")
		}
	}
	return append(dst, entities.Replace(v.text)...), nil
}}

func appendCDATA(dst []byte, v value) []byte {
	// A new section divides each ]]>, also one of which the value is only a part.
	const anew = "]]><![CDATA["
	for _, c := range []byte(v.text) {
		if c == '\r' {
			dst = append(dst, "]]>&#13;<![CDATA["...)
			continue
		}
		if c == '>' && bytes.HasSuffix(dst, []byte("]]")) {
			dst = append(dst, anew...)
		}
		dst = append(dst, c)
	}
	if bytes.HasSuffix(dst, []byte("]]")) && strings.HasPrefix(v.After, ">") ||
		bytes.HasSuffix(dst, []byte("]")) && strings.HasPrefix(v.After, "]>") {
		dst = append(dst, anew...)
	}
	return dst
}

// notInXML reports whether XML 1.0 forbids a character, also as a reference.
func notInXML(r rune) bool {
	return r < ' ' && r != '\t' && r != '\n' && r != '\r' || r == 0xfffe || r == 0xffff
}

// A parser changes a tab or a line break in an attribute, and a carriage return anywhere.
var entities = strings.NewReplacer(
	"&", "&amp;", "<", "&lt;", ">", "&gt;", `"`, "&quot;", "'", "&apos;",
	"\t", "&#9;", "\n", "&#10;", "\r", "&#13;")

var (
	xmlName  = lazyregexp.New(`^[\pL\pM\pN_:.-]*$`)
	xmlStart = lazyregexp.New(`^[\pL_:]`)
)

// The beginnings of the parts of XML in which a value is not just text.
const (
	cdata   = "<![CDATA["
	comment = "<!--"
	tag     = "<"
)

// openPart returns the part in which a text ends; "" for content, or the value of an attribute.
func openPart(text string) string {
	for {
		at := strings.Index(text, tag)
		if at < 0 {
			return ""
		}
		var ends bool
		switch text = text[at:]; {
		case strings.HasPrefix(text, cdata):
			if _, text, ends = strings.Cut(text, "]]>"); !ends {
				return cdata
			}
		case strings.HasPrefix(text, comment):
			if _, text, ends = strings.Cut(text[len(comment):], "-->"); !ends {
				return comment
			}
		default:
			for end := byte(0); end != '>'; {
				if at = strings.IndexAny(text, `>"'`); at < 0 {
					return tag
				}
				if end, text = text[at], text[at+1:]; end != '>' {
					if _, text, ends = strings.Cut(text, string(end)); !ends {
						return ""
					}
				}
			}
		}
	}
}
