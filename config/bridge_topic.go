package config

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/topic"
)

// defaultQoS is that of a topic line without one. With Mosquitto's 0, a bridge would lose all
// messages of an outage.
const defaultQoS = "1"

// setTopic handles topic: PATTERN [DIRECTION [QOS [LOCAL REMOTE]]].
func setTopic(t *target, v value) error {
	words, err := topicWords(v.text)
	if err != nil {
		return err
	}
	if len(words) > 5 {
		t.warn("takes at most five words; %q is ignored", strings.Join(words[5:], " "))
	}
	if len(words) < 3 {
		t.noteDifference(Origin{t.file, t.line}, "topic", "messages keep their QoS up to 1, and "+
			"wait during an outage. For Mosquitto's default, write 0 after the direction")
	}
	words = append(words, []string{"", "out", defaultQoS, "", ""}[min(len(words), 5):]...)
	topic := BridgeTopic{Pattern: words[0], Local: words[3], Remote: words[4]}
	switch strings.ToLower(words[1]) {
	case "out":
		topic.Out = true
	case "in":
		topic.In = true
	case "both":
		topic.In, topic.Out = true, true
	default:
		return expected("out, in or both after the pattern, not %q", words[1])
	}
	if qos := words[2]; qos == "" || !strings.ContainsAny(qos[:1], "+-0123456789") {
		t.warn("has %q in the place of the QoS. So the QoS is %s, LOCAL is %q and REMOTE is "+
			"%q. Write the QoS after the direction", qos, defaultQoS, topic.Local, topic.Remote)
		words[2] = defaultQoS
	}
	if len(words[2]) != 1 || words[2] > "2" || words[2] < "0" {
		return expected("0, 1 or 2 as the QoS, not %q", words[2])
	}
	topic.QoS = words[2][0] - '0'
	if err := topic.check(); err != nil {
		return err
	}
	if slices.Contains(t.bridge.Topics, topic) {
		t.warn("is there twice; this line has no effect")
		return nil
	}
	t.bridge.Topics = append(t.bridge.Topics, topic)
	t.bridge.topicsAt = append(t.bridge.topicsAt, Origin{t.file, t.line})
	return nil
}

// topicWords returns the words of a topic line. A word in quotation marks may have blanks, or be
// empty. A word that begins with # begins a comment, unless it is the first one.
func topicWords(line string) (words []string, err error) {
	for line != "" && (line[0] != '#' || words == nil) {
		word, rest := cutWord(line)
		if line[0] == '"' {
			inside, after, closed := strings.Cut(line[1:], `"`)
			if !closed || after != "" && !strings.ContainsRune(blanks, rune(after[0])) {
				return nil, expected(`a second " at the end of a word that begins with "`)
			}
			word, rest = inside, strings.TrimLeft(after, blanks)
		}
		words, line = append(words, word), rest
	}
	return words, nil
}

// check finds what is wrong with the pattern and the beginnings of its topics.
func (t *BridgeTopic) check() error {
	for _, beginning := range []string{t.Local, t.Remote} {
		if strings.ContainsAny(beginning, "+#") {
			return expected("LOCAL and REMOTE without + and #, not %q", beginning)
		}
	}
	if t.Pattern == "" && (t.Local == "" || t.Remote == "") {
		return expected(`the topics of both brokers after an empty pattern, such as ` +
			`topic "" out 0 here/lamp there/lamp`)
	}
	for _, filter := range []string{t.Local + t.Pattern, t.Remote + t.Pattern} {
		if topic.ValidFilter(filter) != nil {
			return expected("a pattern in which + and # are whole levels, and # is the last one, "+
				"not %q", filter)
		}
	}
	return nil
}
