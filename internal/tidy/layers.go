package tidy

import (
	"strings"
)

// layer is where a package stands; a higher one may import a lower one.
type layer int

const (
	unknown   layer = iota
	layer0          // foundations: values, formats, tables
	layer1          // pure cores: inputs and outputs are values
	layer2          // engines: I/O, goroutines, locks
	layer3          // server: handlers, roles, start order
	layer4          // faces: speak only the Kafka protocol
	layerMain       // cmd: puts faces and server together
	layerTest       // tests and tools: may import anything
)

// layers by directory prefix, the longest match counts.
var layers = map[string]layer{
	"internal/kerrors": layer0, "internal/apis": layer0, "internal/wire": layer0, "internal/record": layer0,
	"internal/recordschema": layer0, "internal/timeline": layer0, "internal/config": layer0, "internal/types": layer0,
	"internal/tlsconf": layer0, "internal/exposure": layer0, "internal/textfile": layer0, "internal/similar": layer0, "internal/formats": layer0, "internal/principal": layer0,
	"internal/scram": layer0, "internal/jaas": layer0, "internal/stopping": layer0, "internal/lateness": layer0,
	"internal/brokerlease": layer0,

	"internal/metadata/image": layer1, "internal/metadata/controller": layer1, "internal/metadata/placement": layer1,
	"internal/coordinator": layer1, "internal/coordinator/group": layer1, "internal/coordinator/txn": layer1, "internal/partition": layer1,
	"internal/quorum/membership": layer1, "internal/sharepartition": layer1, "internal/coordinator/sharestate": layer1,
	"internal/fetchsession": layer1, "internal/quota": layer1, "internal/sasl": layer1, "internal/acl": layer1,
	"internal/clientmetrics": layer1,

	"internal/vfs": layer2, "internal/storage": layer2, "internal/quorum": layer2, "internal/quorumcontroller": layer2, "internal/quorumnet": layer2,
	"internal/metadata/loader": layer2, "internal/coordinator/runtime": layer2, "internal/coordinator/groupservice": layer2, "internal/replica": layer2,
	"internal/coordinator/txnservice": layer2, "internal/coordinator/shareservice": layer2, "internal/sharefetch": layer2, "internal/audit": layer2,
	"internal/purgatory": layer2, "internal/network": layer2, "internal/telemetry": layer2, "internal/lifecycle": layer2,
	"internal/keywatch": layer2, "internal/peer": layer2, "internal/authn": layer2,
	"internal/weblogin": layer2, "internal/httplimit": layer2, "internal/descriptors": layer2,

	"internal/handlers": layer3, "internal/server": layer3,

	"internal/cli": layer4, "internal/client": layer4, "internal/ops": layer4, "internal/console": layer4, "consumer": layer4, "examples": layer4,

	"cmd": layerMain,

	"internal/tidy": layerTest, "internal/testkit": layerTest, "internal/sim": layerTest,
	"test": layerTest, "bench": layerTest,
}

func layerOf(dir string) layer {
	best, found := unknown, ""
	for prefix, l := range layers {
		if (dir == prefix || strings.HasPrefix(dir, prefix+"/")) && len(prefix) > len(found) {
			best, found = l, prefix
		}
	}
	return best
}

// librariesOf lists what a layer may import from other modules, by prefix.
// Layers 2 and up may import any library that go.mod has.
var librariesOf = map[layer][]string{
	layer0: {
		"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kbin", "github.com/twmb/franz-go/pkg/kerr",
		"github.com/klauspost/compress", "github.com/pierrec/lz4", "github.com/magiconair/properties",
		"golang.org/x/crypto/scrypt",
	},
	layer1: {
		"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kbin", "github.com/tidwall/btree", "github.com/zeebo/xxh3",
		"google.golang.org/protobuf/encoding/protowire",
	},
}

// forbiddenInCores are standard packages that bring a clock, randomness, I/O,
// locks or logging into code that must replay exactly.
var forbiddenInCores = []string{"os", "net", "sync", "context", "log", "math/rand", "crypto/rand", "syscall", "runtime", "unsafe", "io/ioutil"}

// clockCalls are functions of package time that read the clock or start timers.
var clockCalls = map[string]bool{
	"Now": true, "Since": true, "Until": true, "Sleep": true, "After": true, "AfterFunc": true, "Tick": true, "NewTimer": true, "NewTicker": true,
}

// mayImport says whether a package in dir may import the package imported, both
// directories of this module; the reason is empty when it may.
func mayImport(dir, imported string) string {
	from, to := layerOf(dir), layerOf(imported)
	switch {
	case to == unknown:
		return "its layer is not known: add it to internal/tidy/layers.go"
	case from == layerTest:
		return ""
	case to == layerTest:
		return "only tests import test packages"
	case from == layer4:
		return faceMayImport(dir, imported, to)
	case from == layerMain, from > to:
		return ""
	case from == to && from != layer3:
		return ""
	case from == layer3 && imported == "internal/handlers":
		return ""
	}
	return "a lower layer may not import a higher one"
}

// faceMayImport keeps layer 4 on the Kafka protocol.
func faceMayImport(dir, imported string, to layer) string {
	if to == layer4 || imported == "internal/types" || imported == "internal/textfile" || imported == "internal/similar" || faceExceptions[dir][imported] != "" {
		return ""
	}
	return "a face speaks only the Kafka protocol: of this module it may import internal/types, internal/textfile, internal/similar and other faces"
}

// siblings are the other engines that an engine may import. vfs is below all of them
// and needs no naming.
var siblings = map[string][]string{
	"internal/coordinator/groupservice": {"internal/coordinator/runtime", "internal/coordinator/shareservice", "internal/replica"},
	"internal/coordinator/runtime":      {"internal/replica"},
	"internal/coordinator/shareservice": {"internal/coordinator/runtime", "internal/replica"},
	"internal/sharefetch":               {"internal/coordinator/runtime", "internal/coordinator/shareservice", "internal/replica"},
	"internal/coordinator/txnservice":   {"internal/coordinator/runtime", "internal/replica"},
	"internal/lifecycle":                {"internal/peer"},
	"internal/metadata/loader":          {"internal/quorum"},
	"internal/network":                  {"internal/descriptors", "internal/telemetry"},
	"internal/httplimit":                {"internal/descriptors", "internal/weblogin"},
	"internal/telemetry":                {"internal/httplimit", "internal/weblogin"},
	"internal/quorum": {
		"internal/storage/checkpoint", "internal/storage/epochcache", "internal/storage/filecache", "internal/storage/segment",
		"internal/storage/segments",
	},
	"internal/quorumcontroller": {"internal/quorum"},
	"internal/quorumnet":        {"internal/peer", "internal/quorum"},
	"internal/replica": {
		"internal/peer", "internal/purgatory", "internal/storage/checkpoint", "internal/storage/log",
		"internal/storage/logdir", "internal/storage/producerstate",
	},
	"internal/storage/cleaner":    {"internal/storage/index", "internal/storage/segment"},
	"internal/storage/epochcache": {"internal/storage/checkpoint"},
	"internal/storage/index":      {"internal/storage/filecache"},
	"internal/storage/journal":    {"internal/storage/segment"},
	"internal/storage/log": {
		"internal/storage/checkpoint", "internal/storage/cleaner", "internal/storage/epochcache", "internal/storage/filecache",
		"internal/storage/flusher", "internal/storage/index", "internal/storage/journal", "internal/storage/logdir",
		"internal/storage/producerstate", "internal/storage/segment", "internal/storage/segments",
	},
	"internal/storage/logdir":        {"internal/storage/checkpoint"},
	"internal/storage/producerstate": {"internal/storage/checkpoint"},
	"internal/storage/segment":       {"internal/storage/filecache", "internal/storage/index"},
	"internal/storage/segments":      {"internal/storage/filecache", "internal/storage/index", "internal/storage/segment"},
}
