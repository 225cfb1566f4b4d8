package tidy

// faceExceptions are the packages of lower layers that a face may import all
// the same, with the reason.
var faceExceptions = map[string]map[string]string{
	"internal/cli": {
		"internal/config": "hands the configuration of a server on",
	},
	"internal/cli/acl": {
		"internal/acl": "the types of ACLs, which are those of the protocol",
	},
	"internal/ops/access": {
		"internal/acl":         "explains and previews with the evaluator of the broker, on ACLs that DescribeAcls gave",
		"internal/acl/denials": "the format of a tagged field",
		"internal/principal":   "names the client of a question to the evaluator",
	},
	"internal/ops/cluster": {
		"internal/clientmetrics/report": "the format of a tagged field",
		"internal/acl/denials":          "the format of a tagged field",
	},
	"internal/ops/roll": {
		"internal/stopping": "shares a tagged field and the rule for stopping a node with the controller",
		"internal/formats":  "names the feature and a tagged field",
		"internal/apis":     "the format of that tagged field",
	},
	"internal/cli/roll": {
		"internal/stopping": "shows nodes and verdicts, in the types of ops/roll",
	},
	"internal/cli/app/dial": {
		"internal/tlsconf": "checks the name in a certificate as nodes do",
	},
	"internal/cli/app/clientfile": {
		"internal/tlsconf": "reads client.properties, by the rules of a listener's keys",
		"internal/jaas":    "reads sasl.jaas.config as a listener does",
	},
	"internal/console": {
		"internal/clientmetrics/report": "the format of a tagged field",
		"internal/acl":                  "shows and changes ACLs, in the types of ops/access",
		"internal/weblogin":             "shares the rules for HTTP logins with the admin listener",
		"internal/httplimit":            "shares the limits of HTTP servers with the admin listener",
	},
	"internal/cli/listen": {
		"internal/httplimit": "shares the limits of HTTP servers with the admin listener",
	},
	"internal/cli/serve": {
		"internal/config":  "reads the configuration of a server",
		"internal/tlsconf": "checks the keys of a server",
		"internal/scram":   "reads the first users of a cluster",
	},
	"internal/cli/provision": {
		"internal/config": "writes the configuration of servers",
		"internal/scram":  "makes the first user of a cluster",
	},
	"internal/cli/security": {
		"internal/exposure": "shares a tagged field with the server",
	},
	"internal/cli/logdump": {
		"internal/record":                "reads files of a data directory, not a cluster",
		"internal/recordschema":          "reads files of a data directory, not a cluster",
		"internal/storage/index":         "reads files of a data directory, not a cluster",
		"internal/storage/checkpoint":    "reads files of a data directory, not a cluster",
		"internal/storage/producerstate": "reads files of a data directory, not a cluster",
	},
}

// coreExceptions are forbidden imports that a core has all the same, with the reason.
var coreExceptions = map[string]map[string]string{
	"internal/record":   {"sync": "pools of codecs: they cost megabytes to make and have no state between uses; a channel limits the large ones, and changes no result"},
	"internal/wire":     {"sync": "pools of buffers, and the references that a Payload holds"},
	"internal/textfile": {"os": "opens the file that its caller names; the decoding works on any reader"},
}

// seedExceptions are test files that may take a seed from the clock, with the reason.
var seedExceptions = map[string]string{
	"test/diff/diff_test.go": "only with -seed 0, and 1 is its default",
}
