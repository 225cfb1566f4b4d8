package clientfile

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Role is the kind of client that a setting is about.
type Role int

// The roles. The settings of Any hold for the other two as well.
const (
	Any Role = iota
	Producer
	Consumer
)

// number is a setting with a whole number.
type number struct {
	keys []string // Kafka's name, then librdkafka's
	role Role
	// A value outside of these bounds is moved to the nearer one, since franz-go refuses it.
	least, most int64
	option      func(int64) kgo.Opt // nil if the setting stands for a flag
}

func millis[O kgo.Opt](option func(time.Duration) O) func(int64) kgo.Opt {
	return func(n int64) kgo.Opt { return option(time.Duration(n) * time.Millisecond) }
}

func size[O kgo.Opt](option func(int32) O) func(int64) kgo.Opt {
	return func(n int64) kgo.Opt { return option(int32(n)) }
}

const defaultHeartbeatMs = 3_000

// maxFetchBytes stays below what franz-go reads in one response.
const maxFetchBytes = 64 << 20

var numbers = []number{
	{[]string{"default.api.timeout.ms"}, Any, 1, math.MaxInt32, nil},
	// Kafka's clients allow this for one try, and then try again. So it never shortens --timeout.
	{[]string{"request.timeout.ms", "socket.timeout.ms"}, Any, 10_000, math.MaxInt32, nil},
	{[]string{"metadata.max.age.ms"}, Any, 5_000, 3_600_000, millis(kgo.MetadataMaxAge)},
	{[]string{"linger.ms", "queue.buffering.max.ms"}, Producer, 0, 1_000, millis(kgo.ProducerLinger)},
	{[]string{"max.request.size", "message.max.bytes"}, Producer, 1, math.MaxInt32, nil},
	{[]string{"fetch.min.bytes"}, Consumer, 1, maxFetchBytes, size(kgo.FetchMinBytes)},
	{[]string{"fetch.max.bytes"}, Consumer, 1, maxFetchBytes, size(kgo.FetchMaxBytes)},
	{[]string{"max.partition.fetch.bytes", "fetch.message.max.bytes"}, Consumer, 1, maxFetchBytes, size(kgo.FetchMaxPartitionBytes)},
	{[]string{"fetch.max.wait.ms", "fetch.wait.max.ms"}, Consumer, 10, 5_000, millis(kgo.FetchMaxWait)},
	{[]string{"session.timeout.ms"}, Consumer, 100, math.MaxInt32, millis(kgo.SessionTimeout)},
	{[]string{"heartbeat.interval.ms"}, Consumer, 1, math.MaxInt32, millis(kgo.HeartbeatInterval)},
	{[]string{"max.poll.interval.ms"}, Consumer, 100, math.MaxInt32, millis(kgo.RebalanceTimeout)},
}

func (f *File) readNumbers() {
	f.numbers = map[string]int64{}
	for _, setting := range numbers {
		key, value := f.s.first(setting.keys...)
		if value == "" {
			continue
		}
		n, err := strconv.ParseFloat(value, 64) // librdkafka lingers for fractions
		if err != nil || !(n >= 0) {
			f.refuse(setting.keys[0], "%s: must be a number from 0 up, without a unit", f.s.shown(key))
			continue
		}
		f.numbers[setting.keys[0]] = int64(min(max(n, float64(setting.least)), float64(setting.most)))
	}
	if session := f.numbers["session.timeout.ms"]; session > 0 && f.numbers["heartbeat.interval.ms"] == 0 {
		f.numbers["heartbeat.interval.ms"] = min(defaultHeartbeatMs, session/3) // franz-go refuses one above the session
	}
}

// choice is a setting that takes one of some words.
type choice struct {
	keys  []string
	words []string
}

var choices = []choice{
	{[]string{"acks", "request.required.acks"}, []string{"all", "-1", "1", "0"}},
	{[]string{"compression.type", "compression.codec"}, []string{"none", "gzip", "snappy", "lz4", "zstd"}},
	{[]string{"isolation.level"}, []string{"read_uncommitted", "read_committed"}},
	{[]string{"enable.idempotence"}, []string{"true", "false"}},
}

func (f *File) checkChoices() {
	for _, c := range choices {
		if key, value := f.s.first(c.keys...); value != "" && !slices.Contains(c.words, strings.ToLower(value)) {
			f.refuse(c.keys[0], "%s: must be one of %s", f.s.shown(key), strings.Join(c.words, ", "))
		}
	}
}

// refuse notes a bad value, by the name of its setting in Kafka.
func (f *File) refuse(key, format string, args ...any) {
	if f.bad == nil {
		f.bad = map[string]error{}
	}
	f.bad[key] = fmt.Errorf(format, args...)
}

// Check returns an error if a setting has a bad value, by its name in Kafka. One file serves
// senders and consumers, so such a value stops only the commands for which it has a meaning.
func (f *File) Check(key string) error { return f.bad[key] }

// CheckRole is Check for the settings that Options uses for a role.
func (f *File) CheckRole(role Role) error {
	for _, setting := range numbers {
		if err := f.bad[setting.keys[0]]; err != nil && setting.role == role && (role == Any || setting.option != nil) {
			return err
		}
	}
	if role == Producer {
		return f.bad["enable.idempotence"]
	}
	return nil
}

var acksInWords = map[string]string{"-1": "all", "1": "leader", "0": "none"}

// Value returns a setting that stands for a flag, by its name in Kafka, in the words of the
// flag. It returns "" if the file does not have it.
func (f *File) Value(key string) string {
	if n, ok := f.numbers[key]; ok {
		return strconv.FormatInt(n, 10)
	}
	for _, c := range choices {
		if c.keys[0] == key {
			value := strings.ToLower(f.s.get(c.keys...))
			return cmp.Or(acksInWords[value], value)
		}
	}
	return ""
}

// Setting returns the first of several names for a setting that has a value.
func (f *File) Setting(keys ...string) (key, value string) { return f.s.first(keys...) }

// ClientID returns client.id, or "" if the file does not have it.
func (f *File) ClientID() string { return f.s["client.id"] }

// Timeout returns how long the file allows for a request, or 0.
func (f *File) Timeout() time.Duration {
	return time.Duration(cmp.Or(f.numbers["default.api.timeout.ms"], f.numbers["request.timeout.ms"])) * time.Millisecond
}

// Reset returns where a group without a commit begins, as a value of --from, or "".
func (f *File) Reset() string {
	switch reset := strings.ToLower(f.s["auto.offset.reset"]); reset {
	case "latest", "largest", "end":
		return "end"
	default:
		if age, ok := strings.CutPrefix(reset, "by_duration:"); ok {
			return strings.ToUpper(age)
		}
	}
	return ""
}

// OtherPartitioner returns the setting by which the clients of this file put a key into
// another partition than Java's client does, or "".
func (f *File) OtherPartitioner() string {
	key, value := f.s.first("partitioner.class", "partitioner")
	if value == "" || strings.HasPrefix(value, "murmur2") || strings.HasSuffix(value, ".DefaultPartitioner") {
		return ""
	}
	return key
}

// Options returns the options of franz-go for the settings of a role. Those of Any include
// the login, but neither addresses nor TLS.
func (f *File) Options(role Role) []kgo.Opt {
	var opts []kgo.Opt
	for _, setting := range numbers {
		if n, ok := f.numbers[setting.keys[0]]; ok && setting.role == role && setting.option != nil {
			opts = append(opts, setting.option(n))
		}
	}
	add := func(when bool, opt kgo.Opt) {
		if when {
			opts = append(opts, opt)
		}
	}
	switch role {
	case Any:
		add(true, kgo.ClientID(cmp.Or(f.s["client.id"], "tidemark-cli")))
		add(f.Login != nil, kgo.SASL(f.Login))
	case Producer:
		add(f.s.is("enable.idempotence", "false"), kgo.DisableIdempotentWrite())
		add(f.s.is("partitioner.ignore.keys", "true"), kgo.RecordPartitioner(kgo.StickyPartitioner()))
	case Consumer:
		add(f.s["client.rack"] != "", kgo.Rack(f.s["client.rack"]))
	}
	return opts
}
