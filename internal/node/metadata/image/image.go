package image

import (
	"github.com/tidemark-io/tidemark/internal/node/sorted"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// Image is the metadata at one offset. Empty and Delta.Apply create images.
type Image struct {
	// Offset is the last offset of the metadata log in the image, or -1 for the empty
	// image. Epoch is the leader epoch of that offset.
	Offset int64
	Epoch  int32

	Features     Features
	Cluster      Cluster
	Topics       Topics
	Configs      Configs
	ClientQuotas ClientQuotas
	ProducerIDs  ProducerIDs
	ACLs         ACLs
	Scram        Scram
	Tokens       Tokens
	// Leases are those of the nodes that may stop, by node id.
	Leases []recordschema.StopLease
}

// Empty returns the image of an empty metadata log.
func Empty() *Image {
	return &Image{
		Offset:       -1,
		Epoch:        -1,
		Features:     Features{},
		Cluster:      Cluster{brokers: sorted.NewMap[int32, *Broker](), controllers: sorted.NewMap[int32, *Controller]()},
		Topics:       Topics{byName: sorted.NewMap[string, *Topic](), byID: sorted.NewSet(lessTopicID)},
		Configs:      Configs{byResource: sorted.NewSet(lessResourceConfig)},
		ClientQuotas: ClientQuotas{byEntity: sorted.NewMap[string, *ClientQuota]()},
		ProducerIDs:  ProducerIDs{Next: -1},
		ACLs:         ACLs{byID: sorted.NewMap[string, *ACL]()},
		Scram:        Scram{byUser: sorted.NewMap[string, *ScramCredential]()},
		Tokens:       Tokens{byID: sorted.NewMap[string, *Token]()},
	}
}

// fork returns an image whose trees can be changed without changing im.
func (im *Image) fork() *Image {
	next := *im
	next.Cluster = Cluster{brokers: im.Cluster.brokers.Fork(), controllers: im.Cluster.controllers.Fork()}
	next.Topics.byName = im.Topics.byName.Fork()
	next.Topics.byID = im.Topics.byID.Fork()
	next.Configs = Configs{byResource: im.Configs.byResource.Fork()}
	next.ClientQuotas = ClientQuotas{byEntity: im.ClientQuotas.byEntity.Fork()}
	next.ACLs.byID = im.ACLs.byID.Fork()
	next.Scram = Scram{byUser: im.Scram.byUser.Fork()}
	next.Tokens = Tokens{byID: im.Tokens.byID.Fork()}
	return &next
}
