package inforce

import (
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// Difference is a setting that the restore stores, or that has another value from now on.
type Difference struct {
	Name string `json:"name"`
	// Was is the value of the old cluster, and Here the one that the node's own settings give.
	Was  string `json:"was"`
	Here string `json:"here"`
	// Stored is set if the new cluster gets Was as its default. Otherwise Here counts.
	Stored bool `json:"stored"`
}

// Compare returns what must be stored for a node to behave as the old cluster did, and what differs all the same. im is the
// restored metadata. The result is never nil.
func Compare(old Values, im *image.Image, node config.Node) []Difference {
	layers := im.Configs.BrokerLayers(node)
	here := Of(layers)
	withoutFile := Of(im.Configs.BrokerLayers(config.Node{NodeID: node.NodeID}))
	differences := []Difference{}
	for _, name := range slices.Sorted(maps.Keys(here)) {
		was, isKnown := old[name]
		if !isKnown {
			continue
		}
		d := Difference{Name: name, Was: was, Here: here[name]}
		switch k, _ := config.Lookup(config.ScopeBroker, name); {
		case k.ReadOnly:
		case d.Here == was: // the files of the other nodes may lack it
			d.Stored = !keepsAllOf(name, withoutFile[name], was)
		case isSet(k, layers): // a person wants it so
			d.Stored = !keepsAllOf(name, d.Here, was)
		default:
			d.Stored = true
		}
		if d.Stored || d.Here != was {
			differences = append(differences, d)
		}
	}
	return differences
}

func isSet(k config.Key, layers []config.Layer) bool {
	for _, layer := range layers {
		for _, name := range k.Synonyms {
			if _, has := layer.Values[name]; has {
				return true
			}
		}
	}
	return false
}

// Apply returns the metadata with the differences that are to be stored.
func Apply(im *image.Image, differences []Difference) (*image.Image, error) {
	state := image.NewState(im)
	for _, d := range differences {
		if !d.Stored {
			continue
		}
		if err := state.Replay(&recordschema.ConfigRecord{ResourceType: int8(image.ResourceBroker), Name: d.Name, Value: &d.Was}); err != nil {
			return nil, err
		}
	}
	return state.Image(im.Offset, im.Epoch), nil
}
