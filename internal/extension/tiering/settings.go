package tiering

import (
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Settings of a topic.
const (
	// EnableSetting is Kafka's switch.
	EnableSetting = "remote.storage.enable"
	// IDSetting is set and removed by the controller, with that switch.
	IDSetting = "remote.log.id"
	// RestoreSetting is given when a topic is created, and is not stored. Its value is a Restore.
	RestoreSetting = "remote.log.restore"
)

// CheckID returns an error unless id is a UUID in the form that Kafka prints. So an id is never a path.
func CheckID(id string) error {
	parsed, err := types.ParseUUID(id)
	if err != nil || parsed.IsZero() || parsed.String() != id {
		return errors.New("must be an id of 22 letters, digits, - and _")
	}
	return nil
}

// Restore lets a new topic continue what the bucket has under ID. Its leader epochs begin above Epoch.
type Restore struct {
	ID    string
	Epoch int32
}

// maxRestoredEpoch leaves room for the elections of a topic's life.
const maxRestoredEpoch = math.MaxInt32 / 2

// String returns the value of RestoreSetting.
func (r Restore) String() string { return r.ID + "/" + strconv.Itoa(int(r.Epoch)) }

// ParseRestore reads the output of Restore.String.
func ParseRestore(value string) (Restore, error) {
	id, digits, _ := strings.Cut(value, "/")
	epoch, err := strconv.ParseInt(digits, 10, 32)
	if err != nil || epoch < 0 || epoch > maxRestoredEpoch || CheckID(id) != nil {
		return Restore{}, errors.New("must be ID/EPOCH, as \"tidemark tiered restore\" sets it")
	}
	return Restore{ID: id, Epoch: int32(epoch)}, nil
}
