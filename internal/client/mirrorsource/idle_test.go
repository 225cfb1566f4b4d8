package mirrorsource

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTheClientKeepsAConnectionForAsLongAsABrokerDoes(t *testing.T) {
	path := filepath.Join(t.TempDir(), "old.properties")
	if err := os.WriteFile(path, []byte("bootstrap.servers=127.0.0.1:1"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.turnTo(c.Bootstrap()[0]); err != nil { // which opens no connection
		t.Fatal(err)
	}
	const brokersDefault = 10 * time.Minute // connections.max.idle.ms
	if idle := c.kafka.OptValue(kgo.ConnIdleTimeout).(time.Duration); idle < brokersDefault {
		t.Errorf("a pause of %v ends the connection", idle)
	}
}
