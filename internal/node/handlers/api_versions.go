package handlers

import (
	"context"
	"maps"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/formats"
	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// softwareName matches valid software names and versions of clients (KIP-511,
// ApiVersionsRequest.isValid).
var softwareName = regexp.MustCompile(`^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$`)

// FeatureLevels are the features that a node shows in ApiVersions.
type FeatureLevels struct {
	Supported map[string]image.FeatureRange
	Finalized image.Features
	Epoch     int64 // offset of the image they come from
	KRaft     int16 // kraft.version, which belongs to the quorum and is not in the image
	// Stored is told only to a client that asks for it; see formats.StoredLevelTag.
	Stored func() int16
}

// decodeAPIVersions returns a nil request for an unknown version. The handler then tells
// the client which versions are supported.
func decodeAPIVersions(r *network.Request) (any, error) {
	if api, _ := apis.ByKey(r.Header.Key); !api.Supports(r.Header.Version) {
		return (*kmsg.ApiVersionsRequest)(nil), nil
	}
	return decodeRequest(r)
}

// apiVersions answers ApiVersions (18), versions 0 to 5, on any listener.
//
// For an unknown version (req is nil), the response has version 0, UNSUPPORTED_VERSION and
// the version range of ApiVersions only. The connection stays open, so that the client can
// ask again (KIP-511). Below version 4, features whose minimum is 0 are left out, because
// older clients treat them as an error (KAFKA-17011).
func apiVersions(r *network.Request, req *kmsg.ApiVersionsRequest, advertised []apis.API, features FeatureLevels) *kmsg.ApiVersionsResponse {
	resp := kmsg.NewPtrApiVersionsResponse()
	if req == nil {
		r.Header.Version, r.Code = 0, int16(kerrors.UnsupportedVersion)
		resp.ErrorCode = r.Code
		own, _ := apis.ByKey(r.Header.Key)
		resp.ApiKeys = append(resp.ApiKeys, versionsOf(own))
		return resp
	}
	resp.FinalizedFeaturesEpoch = -1
	version := r.Header.Version
	if !wellFormed(version, req) {
		resp.ErrorCode = int16(kerrors.InvalidRequest)
		return resp
	}
	if version >= 3 {
		r.Conn.SetClientSoftware(req.ClientSoftwareName, req.ClientSoftwareVersion)
	}
	for _, a := range advertised {
		resp.ApiKeys = append(resp.ApiKeys, versionsOf(a))
	}
	addFeatures(resp, version, features)
	if features.Stored != nil && apis.Flag(formats.StoredLevelTag).In(&req.UnknownTags) {
		apis.Number(formats.StoredLevelTag).Set(&resp.UnknownTags, int64(features.Stored()))
	}
	return resp
}

// wellFormed is ApiVersionsRequest.isValid. From version 5 on, a client names both the cluster and the node, or neither.
func wellFormed(version int16, req *kmsg.ApiVersionsRequest) bool {
	if version >= 5 && (req.ClusterID == nil) != (req.NodeID == -1) {
		return false
	}
	return version < 3 || softwareName.MatchString(req.ClientSoftwareName) && softwareName.MatchString(req.ClientSoftwareVersion)
}

func versionsOf(a apis.API) kmsg.ApiVersionsResponseApiKey {
	k := kmsg.NewApiVersionsResponseApiKey()
	k.ApiKey, k.MinVersion, k.MaxVersion = a.Key, a.Min, a.Max
	return k
}

func addFeatures(resp *kmsg.ApiVersionsResponse, version int16, f FeatureLevels) {
	for _, name := range slices.Sorted(maps.Keys(f.Supported)) {
		rng := f.Supported[name]
		if rng.Min == 0 && version < 4 {
			continue
		}
		s := kmsg.NewApiVersionsResponseSupportedFeature()
		s.Name, s.MinVersion, s.MaxVersion = name, rng.Min, rng.Max
		resp.SupportedFeatures = append(resp.SupportedFeatures, s)
	}
	for name, level := range f.Finalized.All() {
		if level == 0 {
			continue
		}
		ff := kmsg.NewApiVersionsResponseFinalizedFeature()
		ff.Name, ff.MinVersionLevel, ff.MaxVersionLevel = name, level, level
		resp.FinalizedFeatures = append(resp.FinalizedFeatures, ff)
	}
	if f.KRaft > 0 {
		ff := kmsg.NewApiVersionsResponseFinalizedFeature()
		ff.Name, ff.MinVersionLevel, ff.MaxVersionLevel = image.FeatureKRaftVersion, f.KRaft, f.KRaft
		resp.FinalizedFeatures = append(resp.FinalizedFeatures, ff)
	}
	resp.FinalizedFeaturesEpoch = f.Epoch
}

// apiVersions also tells a client that meant another cluster or node to begin again from its bootstrap servers (KIP-1242).
func (b *Broker) apiVersions(_ context.Context, r *network.Request, req *kmsg.ApiVersionsRequest) *kmsg.ApiVersionsResponse {
	if req != nil && req.ClusterID != nil && wellFormed(r.Header.Version, req) && (*req.ClusterID != b.d.ClusterID || req.NodeID != b.d.NodeID) {
		return &kmsg.ApiVersionsResponse{ErrorCode: int16(kerrors.RebootstrapRequired), FinalizedFeaturesEpoch: -1}
	}
	resp := apiVersions(r, req, b.dispatcher.advertised, featureLevels(b.d.Image(), b.d.KRaftVersion(), b.d.StoredLevel))
	wire.TellIdentity(req, resp, b.d.ClusterID, b.d.NodeID)
	return resp
}

func featureLevels(im *image.Image, kraft int16, stored func() int16) FeatureLevels {
	return FeatureLevels{Supported: controller.SupportedFeatures(), Finalized: im.Features, Epoch: im.Offset, KRaft: kraft, Stored: stored}
}
