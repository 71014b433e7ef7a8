package http

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// secretURL takes the URL from url_file or url_env, if the table has one of them.
func secretURL(t sink.Table, o *options) {
	secret := t.Secret("url")
	if o.URL != "" && secret != "" && secret != o.URL {
		t.Wrong("url", "expected only one of url, url_file and url_env")
	}
	o.URL = cmp.Or(strings.TrimSpace(secret), o.URL)
}

// ntfy publishes to a topic of an ntfy server. The body is the text itself.
type ntfy struct{}

var ntfyTopic = lazyregexp.New(`^[-\w]{1,64}$`)

func newNtfy(t sink.Table, o *options) *notifier {
	secretURL(t, o)
	web := newConnector(t, o, formats[""])
	if web == nil {
		return nil
	}
	_, topic := path.Split(web.url.Path)
	if !ntfyTopic.MatchString(topic) {
		t.Wrong("url", "expected the URL of a topic, such as https://ntfy.sh/TOPIC, whose name "+
			"has up to 64 letters, digits, _ and -")
		return nil
	}
	t.Hide("/" + topic) // Whoever knows the topic can read it.
	web.authorize(t, o)
	return &notifier{web, ntfy{}}
}

func (ntfy) encode(n *notification, header http.Header) ([]byte, error) {
	const maxTitle = 250
	header.Set("Content-Type", "text/plain; charset=utf-8")
	if n.title != "" {
		// The server decodes RFC 2047. Were the title not encoded, a value could pass for that.
		title := base64.StdEncoding.EncodeToString([]byte(clip.End(n.title, maxTitle)))
		header.Set("X-Title", "=?UTF-8?B?"+title+"?=")
	}
	if n.priority != 0 {
		header.Set("X-Priority", strconv.Itoa(n.priority))
	}
	return []byte(n.text), nil
}

// ntfyRefill is how long ntfy takes by default to allow another request. It sends no Retry-After.
const ntfyRefill = 5 * time.Second

func (ntfy) judge(a sink.Answer) error {
	if a.Status == http.StatusTooManyRequests {
		a.Pause = cmp.Or(a.Pause, ntfyRefill)
	}
	return judgeNotification(a)
}

// slack posts to an incoming webhook of Slack, whose URL is its password.
type slack struct{}

func newSlack(t sink.Table, o *options) *notifier {
	secretURL(t, o)
	refuseUsername(t, o)
	web := newConnector(t, o, formats[""])
	if web == nil {
		return nil
	}
	if len(web.url.Path) > len("/") {
		t.Hide(web.url.Path)
	}
	return &notifier{web, slack{}}
}

func refuseUsername(t sink.Table, o *options) {
	if o.Username != "" {
		t.Wrong("username", "expected none with the format %s", o.Format)
	}
}

// slackEscaper replaces the characters that make links and mentions, such as <!channel>.
var slackEscaper = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

func (slack) encode(n *notification, _ http.Header) ([]byte, error) {
	return json.Marshal(map[string]any{
		"text": slackEscaper.Replace(n.text), "mrkdwn": false,
		"unfurl_links": false, "unfurl_media": false,
	})
}

func (slack) judge(a sink.Answer) error { return judgeNotification(a) }

// TelegramURL is the server of a connector for Telegram that has no url.
const TelegramURL = "https://api.telegram.org"

// telegram calls sendMessage of Telegram's Bot API.
type telegram struct{ chat string }

var (
	telegramToken = lazyregexp.New(`^\d+:[-\w]+$`)
	telegramChat  = lazyregexp.New(`^(-?\d+|@\w+)$`)
)

func newTelegram(t sink.Table, o *options) *notifier {
	var own struct {
		Chat any `toml:"chat_id"` // a number or a text
	}
	if !t.Decode(&own) {
		return nil
	}
	refuseUsername(t, o)
	token, chat := strings.TrimSpace(t.Secret("token")), strings.TrimSpace(fmt.Sprint(own.Chat))
	if !telegramToken.MatchString(token) {
		t.Wrong("token", "expected the token of a bot, such as 123456:ABC-DEF, from @BotFather")
	}
	if !telegramChat.MatchString(chat) {
		t.Wrong("chat_id", "expected the number of a chat, or the @name of a channel")
	}
	o.URL = cmp.Or(o.URL, TelegramURL)
	web := newConnector(t, o, formats[""])
	if web == nil {
		return nil
	}
	_, secret, _ := strings.Cut(token, ":") // A server may quote the path with an escaped colon.
	t.Hide(secret)
	web.url.Path = strings.TrimSuffix(web.url.Path, "/") + "/bot" + token + "/sendMessage"
	return &notifier{web, telegram{chat}}
}

// encode sends no parse_mode, so the text has no markup.
func (s telegram) encode(n *notification, _ http.Header) ([]byte, error) {
	return json.Marshal(map[string]any{
		"chat_id": s.chat, "text": n.text,
		"link_preview_options": map[string]bool{"is_disabled": true},
	})
}

func (telegram) judge(a sink.Answer) error {
	var body struct {
		OK          bool
		Description string
		Parameters  struct {
			RetryAfter uint32 `json:"retry_after"`
			NewChat    int64  `json:"migrate_to_chat_id"`
		}
	}
	_ = json.Unmarshal(a.Body, &body) // A proxy may answer, and then the status tells.
	a.Pause = max(a.Pause, time.Duration(body.Parameters.RetryAfter)*time.Second)
	switch {
	case a.Err() == nil && !body.OK:
		return fmt.Errorf("expected an answer of Telegram's Bot API, not: %.200s", a.Body)
	case body.Parameters.NewChat != 0:
		return fmt.Errorf("the group has become a supergroup: set chat_id to %d",
			body.Parameters.NewChat)
	case a.Status == http.StatusBadRequest && telegramTextFault.MatchString(body.Description):
		return sink.Permanent(a.Err())
	case body.Description != "":
		a.Body = []byte(body.Description)
	}
	return judgeNotification(a)
}

// telegramTextFault finds the refusals of a text, such as one that has only invisible characters.
var telegramTextFault = lazyregexp.New(
	`(?i)text is empty|text must be|(text|message) is too long|must be encoded in UTF-8`)
