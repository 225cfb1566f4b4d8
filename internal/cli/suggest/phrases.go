package suggest

// Shortcut is a name for a command line that nobody would look for where it is. The help lists it.
type Shortcut struct{ Name, To, Short string }

// Shortcuts are in the order of the help.
var Shortcuts = []Shortcut{
	{"topic produce", "produce", "Write records to a topic"},
	{"topic consume", "consume", "Read records from topics"},
	{"group lag", "lag", "Show consumer lag"},
	{"cluster rebalance", "change plan balance", "Plan an even spread of replicas and leaders"},
	{"cluster decommission", "change plan remove-node", "Plan the removal of a node"},
	{"mirror cutover", "change plan cutover", "Plan moving a mirrored topic's clients here"},
}

// Words are what people type in place of a command, where that is more than another name for one, and commands of
// ours with a flag that selects another command.
var Words = []Script{
	{Name: "tail", Tasks: []Rewrite{
		{"-f -n=$", "consume --from -$"},
		{"-n=$", "consume --from -$"},
		{"-f", "consume --from -10"},
		{"", "consume --from -10"},
	}},
	{Name: "broker", Tasks: brokerTasks},
	{Name: "brokers", Tasks: brokerTasks},
	{Name: "health", Tasks: []Rewrite{{"", "cluster health"}}},
	{Name: "status", Tasks: []Rewrite{{"", "cluster health"}}},
	{Name: "profile", Tasks: []Rewrite{{"", "context"}}},
	{Name: "registry", Tasks: []Rewrite{{"subject list", "schema list"}, {"", "schema"}}},
	{Name: "cluster voters list", Tasks: []Rewrite{{"", "cluster voters"}}},
	{Name: "cluster moves list", Tasks: []Rewrite{{"", "cluster moves"}}},
	{Name: "cluster logdirs", Tasks: []Rewrite{{"describe", "disk list"}, {"", "disk list"}}},
	{Name: "cluster config", Tasks: []Rewrite{
		{"set --broker=$", "config set --broker $"},
		{"set --topic=$", "config set --topic $"},
		{"set", "config set --cluster"},
		{"list", "config describe"},
	}},
	{Name: "topic describe", Tasks: degradedTasks},
	{Name: "topic list", Tasks: degradedTasks},
	{Name: "topic add-partitions", Tasks: []Rewrite{{"--num=$", "topic grow --add $"}, {"-n=$", "topic grow --add $"}, {"", "topic grow"}}},
	{Name: "topic alter", Tasks: []Rewrite{{"--partitions=$", "topic grow --partitions $"}}},
	{Name: "group describe", Tasks: []Rewrite{{"--members", "group members"}, {"--all-groups", "lag --once"}}},
	{Name: "group seek", Tasks: []Rewrite{
		{"--topics=$", "group reset --topic $"},
		{"--topic=$", "group reset --topic $"},
		{"--all-topics", "group reset --all-topics"},
		{"", "group reset --all-topics"}, // the default of rpk
	}},
	{Name: "group offset-delete", Tasks: offsetDeleteTasks},
	{Name: "group delete-offsets", Tasks: offsetDeleteTasks},
	{Name: "quota describe", Tasks: []Rewrite{{"", "quota list"}}},
	{Name: "acl create", Tasks: []Rewrite{
		{"--allow-principal=$", "acl allow $"},
		{"--deny-principal=$", "acl deny $"},
		{"", "acl allow"},
	}},
}

var offsetDeleteTasks = []Rewrite{{"--topic=$", "group offsets --delete $"}, {"-t=$", "group offsets --delete $"}}

var degradedTasks = []Rewrite{
	{"--under-replicated-partitions", "cluster describe"},
	{"--under-min-isr-partitions", "cluster describe"},
	{"--unavailable-partitions", "cluster describe"},
}

var brokerTasks = []Rewrite{
	{"config set $", "config set --broker $"},
	{"config get $", "config describe --broker $"},
	{"config describe $", "config describe --broker $"},
	{"config $", "config describe --broker $"},
	{"config", "config describe"},
	{"describe $", "config describe --broker $"},
	{"list", "cluster describe"},
	{"ls", "cluster describe"},
	{"decommission", "change plan remove-node"},
	{"", "cluster describe"},
}

// tasksOfPhrase returns the tasks for the words that follow the name of the program, or none.
func tasksOfPhrase(phrase string) []Rewrite {
	for _, s := range Shortcuts {
		if s.Name == phrase {
			return []Rewrite{{"", s.To}}
		}
	}
	return scriptNamed(Words, phrase).Tasks
}

// A translation runs if its command has one of readOnlyVerbs, or is in runnable. Any other, and so every command that
// deletes records, is only suggested. The command that runs asks for confirmation as it always does.
var (
	readOnlyVerbs = []string{"list", "describe", "show", "status", "health", "members", "moves", "voters", "apis", "dump"}
	runnable      = []string{
		"consume", "produce", "lag", "why", "offsets", "topic create", "topic alter", "topic grow", "config set", "group reset",
		"change plan", "acl allow", "user add", "group offsets", "quota set",
	}
)

// inexactFlags have values that may mean something else here, such as a time without a zone.
var inexactFlags = []string{"--to-datetime", "--by-duration"}
