package emqx

import (
	"errors"
	"fmt"
	"strings"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/topic"
)

// A topicSet has the topics of a rule, as filters of a rules file.
type topicSet struct {
	isEverything bool     // It also has the topics that begin with $.
	filters      []string // They match topics, and the filters that they cover.
	verbatim     []string // They match only the same text.
}

// placeholder matches a placeholder of EMQX 5, or its escape for a dollar sign.
var placeholder = lazyregexp.New(`\$\{(\$|[a-zA-Z0-9._]*)\}`)

var (
	// placeholders are those of a rules file, by their names in EMQX 5.
	placeholders = map[string]string{"username": "%u", "clientid": "%c", "cert_common_name": "%n"}
	// placeholdersOfVersion4 fill a whole level. The value says whether a rules file has them too.
	placeholdersOfVersion4 = map[string]bool{"%u": true, "%c": true, "%cida": false, "%cna": false}
)

// readTopics converts the last item of a rule.
func (r *rule) readTopics(list term) error {
	if list.isAtom("all") {
		r.topics.isEverything = true
		return nil
	}
	if list.kind != listTerm {
		return fmt.Errorf("expected all or a list of topics in [ and ], not %.100s", list)
	}
	for _, item := range list.items {
		switch tag, args := item.tagged(); {
		case tag == "eq" && len(args) == 1 && args[0].kind == stringTerm:
			r.addVerbatim(args[0].text)
		case item.kind != stringTerm:
			return fmt.Errorf(`expected "FILTER" or {eq, "FILTER"}, not %.100s`, item)
		case strings.HasPrefix(item.text, "eq ") && !r.isVersion4:
			r.addVerbatim(strings.TrimPrefix(item.text, "eq "))
		case item.text == "#" && r.isVersion4:
			r.topics.isEverything = true
		default:
			r.addFilter(item)
		}
	}
	return nil
}

func escapePercent(text string) string { return strings.ReplaceAll(text, "%", "%%") }

func (r *rule) addVerbatim(filter string) {
	if r.canMatch(filter) {
		r.topics.verbatim = append(r.topics.verbatim, escapePercent(filter))
	}
}

// canMatch reports whether a filter is valid. EMQX accepts an invalid one, which no request equals.
func (r *rule) canMatch(filter string) bool {
	if topic.ValidFilter(filter) == nil {
		return true
	}
	r.report.Differences.Add(r.at, "%.100q is not a valid filter and matches nothing, as in EMQX",
		filter)
	return false
}

func (r *rule) addFilter(filter term) {
	if !r.canMatch(filter.text) {
		return
	}
	var levels []string
	for level := range strings.SplitSeq(filter.text, "/") {
		converted, err := r.convertLevel(level)
		if err == nil && strings.Count(strings.Join(levels, "/")+converted, "%{") > 1 {
			err = errors.New("a filter can have only one attribute")
		}
		if err == nil {
			levels = append(levels, converted)
			continue
		}
		r.leave(filter, err.Error())
		if r.allows {
			return
		}
		// The unknown value may have several levels, and may begin with $.
		r.topics.isEverything = r.topics.isEverything || len(levels) == 0
		levels = append(levels, "#")
		break
	}
	r.topics.filters = append(r.topics.filters, strings.Join(levels, "/"))
}

// convertLevel converts the placeholders in one level of a filter.
func (r *rule) convertLevel(level string) (converted string, err error) {
	isSupported, isOfVersion4 := placeholdersOfVersion4[level]
	switch {
	case isOfVersion4 && !isSupported:
		return "", errors.New("rules have no placeholder for an alias")
	case isOfVersion4 && r.isVersion4:
		return level, nil
	case isOfVersion4:
		return "", errors.New("%u and %c are placeholders only in EMQX 4; write ${username} or " +
			"${clientid} if these are meant")
	case r.isVersion4 && placeholder.MatchString(level):
		return "", errors.New("the file has pubsub, as in EMQX 4, whose placeholders are %u and %c")
	}
	converted = placeholder.ReplaceAllStringFunc(escapePercent(level), func(text string) string {
		name := strings.TrimPrefix(text[len("${"):len(text)-1], ".")
		attribute, isAttribute := strings.CutPrefix(name, "client_attrs.")
		switch {
		case placeholders[name] != "":
			return placeholders[name]
		case isAttribute && r.allows && attributeName.MatchString(attribute):
			r.needsAttribute(attribute)
			return "%{" + attribute + "}"
		case isAttribute:
			err = errors.New(noAttributes)
		case name == "zone" || name == "$":
			err = errors.New("rules have nothing like " + text)
		default:
			r.report.Differences.Add(r.at, "%.100s is no placeholder but plain text, as in EMQX",
				text)
		}
		return text
	})
	return converted, err
}

func hasWildcard(filter string) bool { return strings.ContainsAny(filter, "+#") }
