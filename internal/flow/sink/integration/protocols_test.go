package integration

import (
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// protocol is the script of a server, and faults that a client of it must refuse.
type protocol struct {
	script func(*peer)
	faults []fault
}

func be32(n int) string { return string(binary.BigEndian.AppendUint32(nil, uint32(n))) }

const (
	hugeLength     = "\x7f\xff\xff\xf0"
	negativeLength = "\xff\xff\xff\xf0"
)

var natsProtocol = protocol{func(p *peer) {
	p.reply("info", fmt.Sprintf(`INFO {"max_payload":1048576,"headers":true,"proto":1,`+
		`"tls_required":%t}`+"\r\n", p.tls != nil))
	p.secure()
	for step := "login"; ; {
		switch words := strings.Fields(p.line()); words[0] {
		case "PING":
			p.reply(step, "PONG\r\n")
			step = "flush"
		case "HPUB":
			size, _ := strconv.Atoi(words[len(words)-1])
			p.read(size + 2)
			p.reply("ack", "MSG "+words[2]+" 1 22\r\n"+`{"stream":"s","seq":1}`+"\r\n")
		}
	}
}, []fault{
	{"info", "INFO ", "a"},
	{"login", "", "a"},
	{"ack", "MSG a 1 999999999999999999\r\n", ""},
	{"ack", "msg\ta 1 2000000000 \r\n", ""},
	{"ack", "MSG a 1 -1\r\n", ""},
	{"ack", "HMSG a 1 9 9223372036854775807\r\n", ""},
	{"ack", "-ERR \nMSG a 1 28\r\nMSG a 1 999999999999999999\r\n\r\n", ""},
	{"ack", "MSG ", "a"},
	{"ack", "", "PING\r\n"},
	{"ack", "", "-ERR 'Permissions Violation for Publish to \"x\"'\r\n"},
}}

var redisProtocol = protocol{func(p *peer) {
	p.secure()
	for {
		n, _ := strconv.Atoi(strings.TrimSpace(p.line()[1:]))
		for range 2 * n {
			p.line()
		}
		p.reply("result", "*1\r\n$0\r\n\r\n")
	}
}, []fault{
	{"result", "$999999999999999999\r\n", ""},
	{"result", "$1000000000\r\n", ""},
	{"result", "$-7\r\n", ""},
	{"result", "*999999999999999999\r\n", ""},
	{"result", "*100000000\r\n", ""},
	{"result", "", "*1\r\n"},
	{"result", "+", "a"},
}}

func amqpFrame(kind, channel byte, payload string) string {
	return string([]byte{kind, 0, channel}) + be32(len(payload)) + payload + "\xce"
}

func amqpAck(tag, multiple string) string {
	return amqpFrame(1, 1, "\x00\x3c\x00\x50"+tag+multiple)
}

var amqpReturn = amqpFrame(1, 1, "\x00\x3c\x00\x32\x01\x38\x00\x00\x00")

var amqpProtocol = protocol{func(p *peer) {
	p.secure()
	p.read(8)
	p.reply("start", amqpFrame(1, 0, "\x00\x0a\x00\x0a\x00\x09"+be32(0)+be32(5)+"PLAIN"+be32(0)))
	for published := 0; ; {
		header := p.read(7)
		payload := string(p.read(int(binary.BigEndian.Uint32(header[3:])) + 1))
		channel := header[2]
		if header[0] == 3 {
			published++
			p.reply("ack", amqpFrame(1, channel, "\x00\x3c\x00\x50"+be32(0)+be32(published)+"\x00"))
		}
		if header[0] != 1 {
			continue
		}
		switch payload[:4] {
		case "\x00\x0a\x00\x0b":
			p.reply("tune", amqpFrame(1, 0, "\x00\x0a\x00\x1e\x00\x10"+be32(1<<17)+"\x00\x00"))
		case "\x00\x0a\x00\x28":
			p.reply("open", amqpFrame(1, 0, "\x00\x0a\x00\x29\x00"))
		case "\x00\x14\x00\x0a":
			published = 0
			p.reply("channel", amqpFrame(1, channel, "\x00\x14\x00\x0b"+be32(0)))
		case "\x00\x55\x00\x0a":
			p.reply("confirm", amqpFrame(1, channel, "\x00\x55\x00\x0b"))
		case "\x00\x14\x00\x28":
			_, _ = io.WriteString(p.out, amqpFrame(1, channel, "\x00\x14\x00\x29"))
		case "\x00\x0a\x00\x32":
			return
		}
	}
}, []fault{
	{"start", "\x03\x00\x00" + hugeLength, "a"},
	{"start", "\x01\x00\x00" + be32(10) + "\x00\x0a\x00\x0a\x00\x09" + hugeLength, "a"},
	{"channel", amqpFrame(8, 1, ""), ""},
	{"channel", amqpFrame(1, 0, "\x00\x14\x00\x0b"+be32(0)), ""},
	{"ack", amqpFrame(8, 1, ""), ""},
	{"ack", amqpAck(be32(0)+be32(9), "\x00\xce"+amqpFrame(8, 1, "")), ""},
	{"ack", amqpAck(hugeLength+hugeLength, "\x01"), ""},
	{
		"ack", amqpReturn + amqpFrame(2, 1, "\x00\x3c\x00\x00"+hugeLength+hugeLength+"\x00\x00"),
		amqpFrame(3, 1, strings.Repeat("a", 4000)),
	},
	{"ack", "", amqpFrame(2, 0, strings.Repeat("\x00", 14))},
}}

func kafkaMetadata(version int16, host string, port, partitions int) kmsg.Response {
	topic := kmsg.MetadataResponseTopic{Topic: new("t")}
	for i := range int32(partitions) {
		topic.Partitions = append(topic.Partitions,
			kmsg.MetadataResponseTopicPartition{Partition: i})
	}
	return &kmsg.MetadataResponse{
		Version: version, Topics: []kmsg.MetadataResponseTopic{topic},
		Brokers: []kmsg.MetadataResponseBroker{{Host: host, Port: int32(port)}},
	}
}

func kafkaFrame(correlation string, r kmsg.Response) string {
	if r.IsFlexible() && r.Key() != kmsg.ApiVersions.Int16() {
		correlation += "\x00" // no tags
	}
	body := correlation + string(r.AppendTo(nil))
	return be32(len(body)) + body
}

var kafkaProtocol = protocol{func(p *peer) {
	p.secure()
	host, portText, _ := strings.Cut(p.socket.LocalAddr().String(), ":")
	port, _ := strconv.Atoi(portText)
	for {
		request := p.read(int(binary.BigEndian.Uint32(p.read(4))))
		key, version := kmsg.Key(request[1]), int16(request[3])
		var response kmsg.Response
		switch key {
		case kmsg.ApiVersions:
			response = &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{
				{ApiKey: 0, MaxVersion: 7}, {ApiKey: 3, MaxVersion: 9}, {ApiKey: 22, MaxVersion: 1},
			}}
		case kmsg.Metadata:
			response = kafkaMetadata(version, host, port, 1)
		case kmsg.InitProducerID:
			response = &kmsg.InitProducerIDResponse{ProducerID: 1}
		default:
			response = &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{
				{Topic: "t", Partitions: make([]kmsg.ProduceResponseTopicPartition, 1)},
			}}
		}
		response.SetVersion(version)
		p.reply(key.Name(), kafkaFrame(string(request[4:8]), response))
	}
}, []fault{
	{"ApiVersions", be32(99 << 20), "a"},
	{"Metadata", be32(99 << 20), "a"},
	{"Metadata", negativeLength, ""},
	{"Metadata", kafkaFrame(be32(1), kafkaMetadata(9, "127.0.0.1", 0, 4000)), ""},
	{"Produce", be32(99 << 20), "a"},
	{"Produce", be32(8) + be32(1) + hugeLength, ""},
}}

func postgresFrames(all ...pgproto3.BackendMessage) string {
	var frames []byte
	for _, m := range all {
		frames, _ = m.Encode(frames) // they are small
	}
	return string(frames)
}

// postgresProtocol has statements with one parameter, and one row with an empty text.
var postgresProtocol = protocol{func(p *peer) {
	if p.tls != nil {
		p.read(8)
		_, _ = io.WriteString(p.out, "S")
		p.secure()
	}
	if size := int(binary.BigEndian.Uint32(p.read(4))); size > 1000 || p.read(size - 4)[0] != 0 {
		return // a request to cancel
	}
	ready := &pgproto3.ReadyForQuery{TxStatus: 'I'}
	columns := &pgproto3.RowDescription{
		Fields: []pgproto3.FieldDescription{{Name: []byte("a"), DataTypeOID: 25}},
	}
	p.reply("login", postgresFrames(&pgproto3.AuthenticationOk{}, ready))
	var pending []pgproto3.BackendMessage
	for step := ""; ; {
		header := p.read(5)
		body := p.read(int(binary.BigEndian.Uint32(header[1:])) - 4)
		switch header[0] {
		case 'P':
			pending, step = append(pending, &pgproto3.ParseComplete{}), "prepare"
		case 'D':
			if body[0] == 'S' {
				pending = append(pending,
					&pgproto3.ParameterDescription{ParameterOIDs: []uint32{25}})
			}
			pending = append(pending, columns)
		case 'B':
			pending, step = append(pending, &pgproto3.BindComplete{}), "execute"
		case 'E':
			pending = append(pending, &pgproto3.DataRow{Values: [][]byte{{}}},
				&pgproto3.CommandComplete{CommandTag: []byte("SELECT 1")})
		case 'S':
			p.reply(step, postgresFrames(append(pending, ready)...))
			pending, step = nil, ""
		default:
			return
		}
	}
}, []fault{
	{"login", "R\x3f\xff\x00\x00", "a"},
	{"login", "R" + negativeLength, ""},
	{"login", "v" + be32(12) + be32(0) + hugeLength, ""},
	{"prepare", "T" + be32(6) + "\xff\xff", ""},
	{"execute", "E\x3f\xff\x00\x00", "a"},
	{"execute", postgresFrames(&pgproto3.BindComplete{}) + "D" + be32(6) + "\xff\xff", ""},
}}

func mysqlPackets(sequence byte, payloads ...string) (frames string) {
	for i, payload := range payloads {
		frames += string([]byte{byte(len(payload)), 0, 0, sequence + byte(i)}) + payload
	}
	return frames
}

const (
	mysqlOK     = "\x00\x00\x00\x02\x00\x00\x00"
	mysqlEOF    = "\xfe\x00\x00\x02\x00"
	mysqlColumn = "\x03def\x00\x00\x00\x01a\x00\x0c\x21\x00\xff\x00\x00\x00\xfd\x00\x00\x00\x00\x00"
	// It offers TLS, and MariaDB's cache of metadata.
	mysqlGreeting = "\x0a11\x00\x01\x00\x00\x00saltsalt\x00\x00\xaa\x21\x02\x00\x08\x00\x15" +
		"\x00\x00\x00\x00\x00\x00\x10\x00\x00\x00saltsaltsalt\x00mysql_native_password\x00"
)

// mysqlProtocol has statements with one parameter, and one row with an empty text.
var mysqlProtocol = protocol{func(p *peer) {
	next := func() (sequence byte, payload []byte) {
		header := p.read(4)
		return header[3] + 1, p.read(int(binary.LittleEndian.Uint16(header)))
	}
	p.reply("greeting", mysqlPackets(0, mysqlGreeting))
	sequence, _ := next()
	if p.tls != nil {
		p.secure()
		sequence, _ = next()
	}
	p.reply("login", mysqlPackets(sequence, mysqlOK))
	for {
		switch _, command := next(); {
		case strings.HasPrefix(string(command), "\x03SELECT @@"):
			p.reply("variable",
				mysqlPackets(1, "\x01", mysqlColumn, mysqlEOF, "\x0599999", mysqlEOF))
		case command[0] == 0x03:
			p.reply(string(command[1:]), mysqlPackets(1, mysqlOK))
		case command[0] == 0x16:
			p.reply("prepare", mysqlPackets(1, "\x00\x01\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00",
				mysqlColumn, mysqlEOF))
		case command[0] == 0x17:
			p.reply("execute",
				mysqlPackets(1, "\x01", mysqlColumn, mysqlEOF, "\x00\x00\x00", mysqlEOF))
		}
	}
}, []fault{
	{"greeting", mysqlPackets(0, "\x0a1\x00"), ""},
	{"greeting", mysqlPackets(0, mysqlGreeting[:24]), ""},
	{"greeting", mysqlPackets(0, "\xff"), ""},
	{"greeting", "", "\xff"},
	{"login", "", "\xff"},
	{"login", mysqlPackets(2, "\x00"), ""},
	{"login", mysqlPackets(2, "\xfesha256_password\x00"), ""},
	{"variable", mysqlPackets(1, "\x01", mysqlColumn, mysqlEOF, "\xfb", mysqlEOF), ""},
	{"prepare", mysqlPackets(1, "\x00"), ""},
	{"execute", mysqlPackets(1, "\xfe\x00\x00\x00\x40\x00\x00\x00\x00\x01"), ""},
	{"execute", mysqlPackets(1, "\x00"), ""},
	{"execute", "", "\xff"},
	{"COMMIT", mysqlPackets(1, "\xff"), ""},
}}

var ldapProtocol = protocol{func(p *peer) {
	for secured := p.tls == nil; ; secured = true {
		request := p.read(int(p.read(2)[1]))
		id, operation := string(request[:3]), request[3]
		result := "\x30\x0c" + id + string([]byte{operation + 1}) +
			"\x07\x0a\x01\x00\x04\x00\x04\x00"
		if !secured {
			p.reply("StartTLS", result)
			p.secure()
			continue
		}
		p.reply("bind", result)
	}
}, []fault{
	{"bind", "\x04\x84" + hugeLength, "a"},
	{"bind", "\x30\x84" + hugeLength, "\x04\x00"},
	{"bind", "\x30\x80", "\x04\x00"},
	{"bind", "\x30\x88" + negativeLength + negativeLength, ""},
	{"StartTLS", "\x30\x84" + hugeLength, "\x04\x00"},
}}

func httpResponse(body string) string {
	return fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n"+
		"Content-Length: %d\r\n\r\n%s", len(body), body)
}

// httpProtocol responds to all requests with one body.
func httpProtocol(body string) protocol {
	const ok = "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n"
	const list = `{"errors":true,"Records":[`
	return protocol{func(p *peer) {
		p.secure()
		for {
			request, err := http.ReadRequest(p.in)
			if err != nil {
				return
			}
			_, _ = io.Copy(io.Discard, request.Body)
			p.reply("response", httpResponse(body))
		}
	}, []fault{
		{"response", ok, "a:\r\n"},
		{"response", "", "HTTP/1.1 103 Early Hints\r\n\r\n"},
		{"response", ok + "Content-Length: -1\r\n\r\n", ""},
		{"response", ok + "Content-Length: 999999999999\r\n\r\n" + list, "{},"},
		{"response", ok + "Transfer-Encoding: chunked\r\n\r\n7fffffffffffffff\r\n", "["},
		{"response", httpResponse(list + strings.Repeat("{},", 40_000) + "{}]}"), ""},
	}}
}
