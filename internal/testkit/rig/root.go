package rig

import (
	"cmp"
	"os"
	"path/filepath"
	"sync"
)

// Root returns the repository's root directory, which contains cmd/tidemark. Tests run
// in their package's directory, so Root searches from there upwards. The source paths
// in the binary cannot be used, because tests are built with -trimpath.
var Root = sync.OnceValue(func() string {
	dir, err := os.Getwd()
	if err != nil {
		panic("rig: no working directory: " + err.Error())
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "cmd", "tidemark")); err == nil {
			return dir
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			panic("rig: the tests run outside the repository")
		}
		dir = parent
	}
})

// PeerScript returns the script that installs Apache Kafka and runs its server and its tools.
func PeerScript() string { return filepath.Join(Root(), "test", "peers", "kafka") }

// The releases of Apache Kafka that PeerScript installs.
const (
	// CurrentKafka is the release that Tidemark is compared with, and the default of the script.
	CurrentKafka = "4.4.0"
	// PreviousKafka is for tests of older directories and clients.
	PreviousKafka = "4.3.1"
)

// KafkaVersionEnv names the variable that chooses another release than CurrentKafka, for servers and tools alike.
const KafkaVersionEnv = "KAFKA_VERSION"

// KafkaVersion returns the release of Apache Kafka that PeerScript runs in this process's environment.
func KafkaVersion() string { return cmp.Or(os.Getenv(KafkaVersionEnv), CurrentKafka) }
