package tidy

import "strings"

// layer says what a package may do. Which folders it may import follows from its path; see mayImport.
type layer int

const (
	foundation layer = iota // values, formats and tables
	core                    // decides: inputs and outputs are values
	engine                  // I/O, goroutines and locks
	outer                   // the server, its handlers, the tools and the tests
)

// layers names the pure packages below internal, and the engines inside them. The longest match counts. Every other
// package of a node or of a shared folder is an engine.
var layers = map[string]layer{
	"protocol":                  foundation,
	"extension":                 foundation,
	"text/moment":               foundation,
	"text/pattern":              foundation,
	"text/textfile":             foundation,
	"text/units":                foundation,
	"text/words":                foundation,
	"text/similar":              foundation,
	"security/jaas":             foundation,
	"security/principal":        foundation,
	"security/scram":            foundation,
	"security/tlsconf":          foundation,
	"node/config":               foundation,
	"node/sorted":               foundation,
	"node/wire":                 foundation,
	"node/coordinator/timeline": foundation,
	"node/metadata/brokerlease": foundation,
	"node/metadata/lateness":    foundation,

	"security/acl":                    core,
	"extension/denials":               core,
	"node/coordinator":                core,
	"node/handlers/quota":             core,
	"node/metadata/controller":        core,
	"node/metadata/image":             core,
	"node/metadata/majority":          core,
	"node/metadata/placement":         core,
	"node/metadata/quorum/membership": core,
	"node/network/sasl":               core,
	"node/registry":                   core,
	"node/replica/fetchsession":       core,
	"node/replica/repair":             core,
	"node/replica/mirror":             core,
	"node/replica/stream":             core,
	"node/replica/partition":          core,
	"node/storage/noderecord":         core,
	"node/storage/ranges":             core,
	"bucket/tier":                     core,
	"node/share/sharepartition":       core,
	"node/telemetry/clientmetrics":    core,
	"extension/clientmetrics":         core,

	"extension/history/emit":  engine,
	"extension/history/store": engine,

	"node/coordinator/groupservice": engine,
	"node/coordinator/runtime":      engine,
	"node/coordinator/shareservice": engine,
	"node/coordinator/txnservice":   engine,

	"node/registry/registryservice": engine,
	"node/registry/rest":            engine,

	"node/handlers": outer,
	"node/embedded": outer,
	"node/server":   outer,
	"client":        outer,
}

func layerOf(dir string) layer {
	if side := sideOf(dir); side != node && side != shared {
		return outer
	}
	best := engine
	found := ""
	for prefix, l := range layers {
		if within(dir, "internal/"+prefix) && len(prefix) > len(found) {
			best = l
			found = prefix
		}
	}
	return best
}

// within reports whether dir is folder, or lies below it.
func within(dir, folder string) bool {
	return dir == folder || strings.HasPrefix(dir, folder+"/")
}

// librariesOf lists what a layer may import from other modules, by prefix.
// The others may import any library that go.mod has.
var librariesOf = map[layer][]string{
	foundation: {
		"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kbin", "github.com/twmb/franz-go/pkg/kerr",
		"github.com/klauspost/compress", "github.com/pierrec/lz4", "github.com/magiconair/properties",
		"golang.org/x/crypto/scrypt", "golang.org/x/text",
	},
	core: {
		"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kbin", "github.com/zeebo/xxh3",
		"google.golang.org/protobuf/encoding/protowire",
	},
}

// librariesOfPackage lists what one pure package may import beyond the libraries of its layer.
var librariesOfPackage = map[string][]string{
	"internal/node/sorted": {"github.com/tidwall/btree"},
	"internal/protocol/schemas": {
		"github.com/twmb/avro", "github.com/google/jsonschema-go", "github.com/bufbuild/protocompile",
		"github.com/jhump/protoreflect/v2/protoprint", "google.golang.org/protobuf",
	},
}

// forbiddenInCores are standard packages that bring a clock, randomness, I/O,
// locks or logging into code that must replay exactly.
var forbiddenInCores = []string{"os", "net", "sync", "context", "log", "math/rand", "crypto/rand", "syscall", "runtime", "unsafe", "io/ioutil"}

// clockCalls are functions of package time that read the clock or start timers.
var clockCalls = map[string]bool{
	"Now": true, "Since": true, "Until": true, "Sleep": true, "After": true, "AfterFunc": true, "Tick": true, "NewTimer": true, "NewTicker": true,
}

// siblings are the other engines of a node that an engine may import, below internal/node or internal. storage/vfs and
// memory are below all of them and need no naming.
var siblings = map[string][]string{
	"coordinator/groupservice": {"coordinator/runtime", "coordinator/shareservice", "replica"},
	"coordinator/runtime":      {"replica"},
	"eventlog":                 {"replica", "storage/logdir"},
	"coordinator/shareservice": {"coordinator/runtime", "replica"},
	"share/sharefetch":         {"coordinator/runtime", "coordinator/shareservice", "replica"},
	"coordinator/txnservice":   {"coordinator/runtime", "replica"},
	"backup":                   {"backup/inforce", "replica", "bucket/objstore", "bucket/restorepoint", "storage/remote"},
	"backup/inforce":           {},
	"backup/restore":           {"backup/inforce", "storage/log", "bucket/objstore", "bucket/restorepoint"},
	"metadata/lifecycle":       {"peer"},
	"metadata/loader":          {"metadata/quorum"},
	"network":                  {"socket", "telemetry"},
	"peer":                     {"socket"},
	"metadata/quorum": {
		"storage/checkpoint", "storage/epochcache", "storage/filecache", "storage/segment",
		"storage/segments",
	},
	"metadata/quorumcontroller": {"metadata/quorum"},
	"metadata/quorumnet":        {"peer", "metadata/quorum"},
	"registry/registryservice":  {"replica"},
	"registry/rest":             {"registry/registryservice"},
	"replica/transit":           {"bucket/objstore"},
	"replica/mirrorfetch":       {"replica"},
	"replica": {
		"peer", "replica/purgatory", "replica/transit", "storage/checkpoint", "storage/log",
		"storage/logdir", "bucket/objstore", "storage/producerstate", "storage/remote", "storage/segment",
	},
	"storage/cleaner":    {"storage/filecache", "storage/index", "storage/scheduler", "storage/segment"},
	"storage/epochcache": {"storage/checkpoint"},
	"storage/index":      {"storage/filecache"},
	"storage/inventory":  {"storage/checkpoint", "storage/journal", "storage/logdir", "storage/segment", "storage/segments"},
	"storage/journal":    {"storage/segment"},
	"storage/log": {
		"storage/checkpoint", "storage/cleaner", "storage/epochcache", "storage/filecache",
		"storage/index", "storage/inventory", "storage/journal", "storage/logdir",
		"storage/producerstate", "storage/scheduler", "storage/segment", "storage/segments",
	},
	"storage/logdir":        {"storage/checkpoint"},
	"bucket/restorepoint":   {"bucket/objstore"},
	"storage/producerstate": {"storage/checkpoint"},
	"storage/remote":        {"storage/log", "bucket/objstore", "bucket/restorepoint", "storage/producerstate", "storage/scheduler"},
	"storage/scheduler":     {"storage/filecache", "storage/journal"},
	"storage/segment":       {"storage/filecache", "storage/index"},
	"storage/segments":      {"storage/checkpoint", "storage/filecache", "storage/index", "storage/segment"},
}
