package config

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
)

// scriptVariables are the variables that the start scripts of the images read for themselves. Every other KAFKA_*
// variable is the name of a setting. A * stands for any text, and as in Bitnami's image, NAME_FILE may name a file with
// the value.
//
// The code that does a variable's work asks for it with loader.variable. If none has asked, the reason of its row
// becomes a warning.
var scriptVariables = []struct {
	names      []string
	whyIgnored string // "" if it needs no warning
}{
	{[]string{"CLUSTER_ID", "KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID", "KAFKA_INITIAL_CONTROLLERS", "KAFKA_SKIP_KRAFT_STORAGE_INIT"}, ""},
	{[]string{"KAFKA_MOUNTED_CONF_DIR", "IS_DYNAMIC_QUORUM"}, ""},
	{[]string{"BROKER_ID_COMMAND"}, "since the server runs no shell command; set KAFKA_NODE_ID to its result"},
	{[]string{"KAFKA_SSL_*STORE_FILENAME", "KAFKA_SSL_*STORE_CREDENTIALS", "KAFKA_SSL_KEY_CREDENTIALS"}, "since no listener has TLS"},
	{
		[]string{"KAFKA_TLS_TYPE", "KAFKA_TLS_TRUSTSTORE_FILE", "KAFKA_TLS_CLIENT_AUTH", "KAFKA_TLS_*_CLIENT_AUTH", "KAFKA_CERTIFICATE_PASSWORD"},
		"since Bitnami's variables for TLS count only beside KAFKA_CFG_* variables, and for a listener with TLS",
	},
	{
		[]string{
			"KAFKA_CLIENT_USERS", "KAFKA_CLIENT_PASSWORDS", "KAFKA_BROKER_USER", "KAFKA_BROKER_PASSWORD",
			"KAFKA_INTER_BROKER_USER", "KAFKA_INTER_BROKER_PASSWORD", "KAFKA_CONTROLLER_USER", "KAFKA_CONTROLLER_PASSWORD",
			"KAFKA_CFG_SASL_ENABLED_MECHANISMS_FILE",
		},
		"since Bitnami's variables for logins count only beside KAFKA_CFG_* variables, for a listener of their kind " +
			"with SASL, and without a JAAS file or a mounted server.properties",
	},
	{
		[]string{"KAFKA_CLIENT_LISTENER", "KAFKA_CLIENT_LISTENER_NAME", "KAFKA_CLIENT_SASL_MECHANISM", "KAFKA_CFG_MAX_REQUEST_SIZE", "KAFKA_CFG_MAX_PARTITION_FETCH_BYTES"},
		"since the server writes no producer.properties or consumer.properties",
	},
	{[]string{"KAFKA_LOG_LEVEL"}, "since it may be meant for another program; TIDEMARK_LOG_LEVEL sets the server's"},
	{[]string{"CONFLUENT_SUPPORT_*", "CONFLUENT_METRICS_*"}, "since nothing is reported to Confluent"},
	{
		[]string{
			"KAFKA_OPTS", "KAFKA_*_OPTS", "EXTRA_ARGS", "JAVA_TOOL_OPTIONS", "JMX_PORT", "KAFKA_JMX_*", "KAFKA_LOG4J_*", "KAFKA_TOOLS_LOG4J_*",
			"KAFKA_VERSION", "KAFKA_HOME", "KAFKA_DEBUG", "BITNAMI_DEBUG", "KAFKA_DATA_DIRS", "KAFKA_ENABLE_KRAFT",
		},
		noJVM,
	},
}

const noJVM = "since there is no JVM; of its options only the JAAS file is read, and metrics are at /metrics on admin.listener"

// scriptRow returns the row of a variable in scriptVariables, or -1.
func scriptRow(name string) int {
	for i, row := range scriptVariables {
		if slices.ContainsFunc(row.names, func(pattern string) bool {
			return matches(pattern, name) || matches(pattern+"_FILE", name)
		}) {
			return i
		}
	}
	return -1
}

func matches(pattern, name string) bool {
	ok, _ := path.Match(pattern, name) // the patterns are ours
	return ok
}

// variable returns the first of some variables of scriptVariables that is set, and notes that it has an effect.
func (l *loader) variable(names ...string) given {
	for _, name := range names {
		g := given{value: l.env[name], origin: "environment " + name, from: fromImage}
		if file := l.env[name+"_FILE"]; file != "" {
			g.value = trim(l.fileOfVariable(name+"_FILE", file))
		}
		l.asked = append(l.asked, name, name+"_FILE")
		if g.value != "" {
			return g
		}
	}
	return given{}
}

// fileOfVariable reads a file to which a variable leads. If it cannot, the start is refused a little later.
func (l *loader) fileOfVariable(name, file string) string {
	text, err := l.readText(file)
	if err != nil {
		l.unreadable = cmp.Or(l.unreadable, error(&Error{Key: name, Value: l.env[name], Reason: err.Error()}))
	}
	return text
}

// warnOfIgnoredVariables names the variables of scriptVariables that have had no effect.
func (l *loader) warnOfIgnoredVariables() {
	ignored := make([][]string, len(scriptVariables))
	for _, name := range slices.Sorted(maps.Keys(l.env)) {
		at := scriptRow(name)
		if at < 0 || l.env[name] == "" || slices.Contains(l.asked, name) || serviceLink.MatchString(name+"="+l.env[name]) {
			continue
		}
		// Without settings for an image, these are meant for other programs on the machine.
		ofOthers := scriptVariables[at].whyIgnored == noJVM || !strings.HasPrefix(name, kafkaPrefix)
		if (l.byImage || !ofOthers) && !namesOnlyJAASFile(l.env[name]) {
			ignored[at] = append(ignored[at], name)
		}
	}
	for at, names := range ignored {
		if why := scriptVariables[at].whyIgnored; len(names) > 0 && why != "" {
			l.warn("%s: no effect, %s", strings.Join(names, ", "), why)
		}
	}
}
