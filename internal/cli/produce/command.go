package produce

import (
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/messages"
	"github.com/tidemark-io/tidemark/internal/ops/messages/payload"
)

type options struct {
	keySeparator string
	key          string
	headers      []string
	acks         string
	compression  string
	partition    int32
	whole        bool
	binary       bool
	tombstones   bool
	create       bool
	maxRecord    int

	registry               []string
	keySchema, valueSchema string
	stored                 bool
	keyAs, valueAs         payload.Format

	again                               []string
	imports, repartition, newTimestamps bool
	dryRun, yes, unmasked, resume       bool
}

const help = `Write records to a topic: one for each line of the input or of files. See docs/applications/records.md.

A line ends with LF or CRLF, not with CR alone. With -k, blank lines are skipped. A byte order mark is dropped,
UTF-16 with such a mark becomes UTF-8, and gzip is unpacked. Other lines are written as they are, with a note if
one is not UTF-8. Only --max-record-bytes and the topic's max.message.bytes limit a record.

With a schema, an Avro union may be written as its value or as {"string": ...}. A JSON Schema is checked as draft 7
or 2020-12, without "format". Its references must be paths such as #/definitions/Item, in itself or in the registry;
nothing else is fetched. A Protobuf schema with several messages needs SUBJECT#MESSAGE.

Write a decimal as 49.50, a date as "2026-12-25", a time as "21:00:00" and a timestamp as "2026-12-25T21:00:00Z", or
each as it is stored. What would be rounded, or could mean two values, is refused.

In a file for --import, a record needs only "value". It may span lines, and stand in a JSON list. kcat and rpk do
not keep bytes that are no text, so such records are refused. rpk also prints an empty key as none, and leaves
out a null value; the error says how to put that back.

--resume continues an interrupted import. It leaves out each record that its partition already has with the same
key, value, headers and timestamp. It takes up to 50 million records. It asks first if there are no timestamps to
compare, or if records are missing before others that are there; in a compacted topic it refuses if records are
missing in that way.`

// Command returns the produce command.
func Command(a *app.App) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "produce TOPIC [FILE...]",
		Short: "Write records to a topic: one for each line of the input or of files",
		Long:  help,
		Example: `  echo hello | tidemark produce greetings
  tidemark produce orders -k : -H source=shell < orders.txt
  tidemark produce images --whole a.png b.png --acks leader
  echo '{"id":7}' | tidemark produce orders --key c7 --value-schema topic
  echo 7:1200 | tidemark produce counts -k : --key-as integer --value-as long
  tidemark produce orders --again 3:4200
  tidemark produce orders-copy --import orders.jsonl --dry-run`,
		Args: cobra.MinimumNArgs(1),
		ValidArgsFunction: func(cmd *cobra.Command, args []string, in string) ([]string, cobra.ShellCompDirective) {
			if len(args) > 0 {
				return nil, cobra.ShellCompDirectiveDefault
			}
			return a.CompleteTopics(cmd, args, in)
		},
		RunE: func(cmd *cobra.Command, args []string) error { return run(cmd.Context(), a, args[0], args[1:], o) },
	}
	f := cmd.Flags()
	f.StringVarP(&o.keySeparator, "key-separator", "k", "", "split each line at the first `SEP` into key and value (\\t for a tab)")
	f.StringVar(&o.key, "key", "", "give every record this key")
	f.StringArrayVarP(&o.headers, "header", "H", nil, "header as `NAME=VALUE`; may be repeated")
	f.StringVar(&o.acks, "acks", "all", "which replicas must acknowledge a record: all, leader or none")
	f.StringVar(&o.compression, "compression", "none", "none, gzip, snappy, lz4 or zstd")
	f.Int32VarP(&o.partition, "partition", "p", -1, "write to this partition; -1 chooses by key, or spreads")
	f.BoolVar(&o.whole, "whole", false, "each file (or all of the input) is one record")
	f.BoolVar(&o.binary, "binary", false, "take the bytes of each line as they are; otherwise input with a byte order mark, or gzip, is written as UTF-8")
	f.BoolVar(&o.tombstones, "tombstones", false, "an empty value is null, which deletes the key of a compacted topic")
	f.BoolVar(&o.create, "create", true, "let the cluster create the topic when it is not there (auto.create.topics.enable)")
	f.IntVar(&o.maxRecord, "max-record-bytes", 64<<20, "refuse a longer line or file")
	o.bindSources(cmd)
	app.BindSetting(cmd, "acks", "acks")
	app.BindSetting(cmd, "compression", "compression.type")
	app.BindSetting(cmd, "max-record-bytes", "max.request.size")
	_ = cmd.RegisterFlagCompletionFunc("acks", cobra.FixedCompletions([]string{"all", "leader", "none"}, cobra.ShellCompDirectiveNoFileComp))
	_ = cmd.RegisterFlagCompletionFunc("compression", cobra.FixedCompletions([]string{"none", "gzip", "snappy", "lz4", "zstd"}, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

// bindSources adds the flags for records that are more than the bytes of a line.
func (o *options) bindSources(cmd *cobra.Command) {
	f := cmd.Flags()
	app.BindRegistry(cmd, &o.registry)
	f.StringVar(&o.valueSchema, "value-schema", "", "each value is JSON, to encode with this `SCHEMA` of the registry: "+payload.Choices)
	f.StringVar(&o.keySchema, "key-schema", "", "each key is JSON, to encode with this `SCHEMA`")
	f.BoolVar(&o.stored, "stored", false, "with a schema: a string for a decimal is its stored bytes, also if it reads as a text such as \"$5\"")
	app.BindFormats(cmd, &o.keyAs, &o.valueAs, "write", payload.WritableFormats())
	cmd.MarkFlagsMutuallyExclusive("key-as", "key-schema")
	cmd.MarkFlagsMutuallyExclusive("value-as", "value-schema")
	f.StringSliceVar(&o.again, "again", nil, "read no input, but send the record at this `PLACE` again: PARTITION:OFFSET, or TOPIC/PARTITION:OFFSET")
	f.BoolVar(&o.imports, "import", false, "the input is from \"tidemark consume --export\", \"kcat -J\" or \"rpk topic consume\": "+
		"write its records unchanged, with their partitions and timestamps")
	f.BoolVar(&o.resume, "resume", false, "with --import: read the topic first, and write only the records that it lacks")
	f.BoolVar(&o.repartition, "repartition", false, "with --import: let the keys choose the partitions")
	f.BoolVar(&o.newTimestamps, "new-timestamps", false, "with --import: give the records the present time")
	f.BoolVar(&o.dryRun, "dry-run", false, "with --import or --again: only tell what would be written, and which groups would get it")
	f.BoolVar(&o.unmasked, "unmasked", false, "with --again: also to a topic that lacks the record's masks of mask.rules")
	app.BindYes(cmd, &o.yes, "with --import or --again: write in spite of warnings")
}

// copies reports whether records are written that were written before.
func (o *options) copies() bool { return o.imports || len(o.again) > 0 }

func (o *options) checkSources(files []string) error {
	changes := o.key+o.keySeparator+o.keySchema+o.valueSchema != "" || o.keyAs+o.valueAs != "" || len(o.headers) > 0 || o.whole || o.binary || o.tombstones
	switch {
	case len(o.again) > 0 && (o.imports || len(files) > 0):
		return app.Usage("--again reads its records from the cluster, and no input")
	case o.copies() && changes:
		return app.Usage("--import and --again write records as they are").Fix("drop the flags for keys, headers, schemas and lines")
	case !o.imports && (o.repartition || o.newTimestamps || o.resume):
		return app.Usage("--resume, --repartition and --new-timestamps need --import")
	case !o.copies() && o.dryRun:
		return app.Usage("--dry-run needs --import or --again")
	case o.stored && o.keySchema+o.valueSchema == "":
		return app.Usage("--stored needs --value-schema or --key-schema")
	case o.keySchema != "" && o.key+o.keySeparator == "":
		return app.Usage("--key-schema has no key to encode").Fix("add --key or --key-separator")
	case o.keyAs != "" && o.key+o.keySeparator == "":
		return app.Usage("--key-as has no key to encode").Fix("add --key or --key-separator")
	}
	return nil
}

// codecs are the compression codecs by their names in Kafka.
var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

// check validates the options.
func (o *options) check() error {
	switch o.acks {
	case "all", "leader", "none":
	case "-1":
		o.acks = "all"
	case "1":
		o.acks = "leader"
	case "0":
		o.acks = "none"
	default:
		return app.Usage("--acks is %q; it can be all, leader or none", o.acks)
	}
	if _, ok := codecs[o.compression]; !ok {
		return app.Usage("--compression is %q; it can be none, gzip, snappy, lz4 or zstd", o.compression)
	}
	if o.key != "" && o.keySeparator != "" {
		return app.Usage("--key and --key-separator both give keys").Fix("use one of them")
	}
	if o.whole && o.keySeparator != "" {
		return app.Usage("--key-separator splits lines, --whole does not read lines").Fix("use --key with --whole")
	}
	if o.partition < -1 {
		return app.Usage("--partition is %d; it must be at least 0, or -1", o.partition)
	}
	if o.maxRecord = min(o.maxRecord, messages.MaxRequestBytes); o.maxRecord < 1 {
		return app.Usage("--max-record-bytes is %d; it must be at least 1", o.maxRecord)
	}
	o.keySeparator = strings.NewReplacer(`\t`, "\t", `\\`, `\`).Replace(o.keySeparator)
	return nil
}

// retryEvery is how often a refused record is sent again.
const retryEvery = 250 * time.Millisecond

func (o *options) clientOptions(topic string, c *counter, timeout time.Duration) []kgo.Opt {
	opts := []kgo.Opt{
		kgo.WithHooks(c),
		kgo.DefaultProduceTopic(topic),
		kgo.ProducerBatchCompression(codecs[o.compression]),
		// Give up before the user's time is over. The error is then the one of the broker,
		// for example that its disk is full. franz-go tries a record again when it has read
		// the metadata.
		kgo.RetryBackoffFn(func(int) time.Duration { return retryEvery }),
		kgo.MetadataMinAge(retryEvery),
		kgo.RecordRetries(max(1, int(timeout/2/retryEvery))),
	}
	switch o.acks {
	case "leader":
		opts = append(opts, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	case "none":
		opts = append(opts, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	}
	if o.partition >= 0 || o.copies() {
		opts = append(opts, kgo.RecordPartitioner(c.manual()))
	}
	if o.create && !o.copies() {
		opts = append(opts, kgo.AllowAutoTopicCreation())
	}
	return opts
}
