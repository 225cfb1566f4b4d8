package change

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
)

// listKinds returns a line of help for each kind of change.
func listKinds() string {
	var text strings.Builder
	for _, kind := range staged.Kinds() {
		steps := strings.ReplaceAll(strings.Trim(fmt.Sprint(staged.Steps(kind)), "[]"), " ", ", ")
		fmt.Fprintf(&text, "  %-16s  %s: %s\n", kind, steps, kind.Rules().Summary)
	}
	return text.String()
}

// kindsWith names the kinds whose rules pass a test.
func kindsWith(test func(*staged.Rules) bool) string {
	var names []string
	for _, kind := range staged.Kinds() {
		if test(kind.Rules()) {
			names = append(names, string(kind))
		}
	}
	return strings.Join(names, ", ")
}

// listSubjects returns the lines of help that say what follows each kind.
func listSubjects() string {
	of := func(s staged.Subject) string {
		return kindsWith(func(r *staged.Rules) bool { return r.Subject == s && r.Direction == 0 })
	}
	return fmt.Sprintf("  with a topic, --why and --loss:  %s\n  alone, or with some topics:      %s\n"+
		"  with a node ID:                  %s\n  alone:                           %s\n",
		of(staged.OfTopic), kindsWith(func(r *staged.Rules) bool { return r.Direction != 0 }), of(staged.OfNode), of(staged.OfCluster))
}

// nameKinds begins the help of each flag that is for some kinds only with their names.
func nameKinds(flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		if kinds := kindsWith(func(r *staged.Rules) bool { return slices.Contains(r.Flags, f.Name) }); kinds != "" {
			f.Usage = kinds + ": " + f.Usage
		}
	})
}

var (
	// commonFlags are for every kind.
	commonFlags = []string{"dir", "why", "loss"}
	// strictFlags are the only ones that the change of a topic refuses. Scripts may pass it the others in vain.
	strictFlags = []string{"rate", "fill-limit", "stall", "sample", "min-isr", "fewer-racks", "fewer-voters", "mirror", "fence", "moved", "cutover"}
)

// checkFlags refuses a flag that would have no effect on the moves of a kind of change.
func checkFlags(rules *staged.Rules, given *pflag.FlagSet) (err error) {
	allowed := slices.Concat(commonFlags, rules.Flags)
	if rules.Direction != 0 {
		allowed = append(allowed, "quiet", "watch", "verbose")
	}
	given.VisitAll(func(f *pflag.Flag) {
		strict := rules.Subject != staged.OfTopic || rules.Direction != 0 || slices.Contains(strictFlags, f.Name)
		if f.Changed && strict && !slices.Contains(allowed, f.Name) {
			err = app.Usage("--%s does not apply to \"change plan %s\"", f.Name, rules.Kind).Fix("see \"tidemark change plan --help\"")
		}
	})
	return err
}

// subject takes the arguments that follow the kind, and fills in what the kind has by default.
func (o *planOptions) subject(rules *staged.Rules, args []string) error {
	switch rules.Subject {
	case staged.OfCluster:
		if len(args) > 0 {
			return app.Usage("%s applies to the whole cluster, and takes no topic", o.Kind)
		}
	case staged.OfNode:
		node, err := strconv.ParseInt(strings.Join(args, ""), 10, 32)
		if err != nil {
			return app.Usage("%[1]s needs a node ID, as in \"tidemark change plan %[1]s 4\"", o.Kind)
		}
		o.placement.Node = int32(node)
	case staged.OfTopic:
		// An empty argument is most likely an unset variable, and must not move the whole cluster.
		if o.Topic = strings.Join(args, ""); o.Topic == "" && (rules.Direction == 0 || len(args) > 0) {
			return app.Usage("the topic is missing").Fix("run \"tidemark change plan %s TOPIC\"", o.Kind)
		}
	}
	if rules.Direction != 0 {
		if err := o.chooseHandover(rules.Direction); err != nil {
			return err
		}
	}
	if rules.Moves() {
		o.Placement = &o.placement
		o.Placement.StallMs = o.stall.Milliseconds()
		o.Placement.Replicas = int(o.To)
		o.To = 0 // in a plan, it is a number of partitions
	}
	if o.Kind.OfCluster() || rules.Direction != 0 {
		o.loss = cmp.Or(o.loss, "none")
	}
	o.dir = cmp.Or(o.dir, defaultDir(o.Kind, args...))
	o.SetDefaults()
	return nil
}

// defaultDir returns the directory of a change without --dir. A name that no file system would accept is cut short, and
// gets a checksum so that other topics get another directory.
func defaultDir(kind staged.Kind, subject ...string) string {
	const maxNameBytes, keptBytes = 255, 48
	name := strings.Join(append([]string{"change", string(kind)}, subject...), "-")
	if len(name) <= maxNameBytes {
		return name
	}
	first, _, _ := strings.Cut(name[:keptBytes], ",")
	return fmt.Sprintf("%s-%08x", first, crc32.ChecksumIEEE([]byte(name)))
}
