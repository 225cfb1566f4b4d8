package controller

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// TestWhatEachMetadataVersionAllows raises a cluster of Kafka 4.3 level by level (KIP-1276, KIP-1312).
func TestWhatEachMetadataVersionAllows(t *testing.T) {
	w := newWorld(Options{}, true)
	want := func(what string, records []recordschema.MetadataRecord, got int16, code kerrors.Code) {
		t.Helper()
		if kerrors.Code(got) != code || (len(records) > 0) != (code == kerrors.None) {
			t.Fatalf("%s at level %d: %v and %d records, want %v", what, w.core.Image().Features.MetadataVersion(), kerrors.Code(got), len(records), code)
		}
		if err := w.append(records); err != nil {
			t.Fatal(err)
		}
	}
	set := func(level int16, kind int8, code kerrors.Code) {
		t.Helper()
		r := w.core.UpdateFeatures(&kmsg.UpdateFeaturesRequest{Version: 2, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
			{Feature: image.FeatureMetadataVersion, MaxVersionLevel: level, UpgradeType: kind},
		}})
		want("UpdateFeatures", r.Records, r.Response.ErrorCode, code)
	}
	allowFrom := func(host string, code kerrors.Code) {
		t.Helper()
		entries := readers("t", 1)
		entries[0].Host = host
		r := w.core.CreateACLs(&kmsg.CreateACLsRequest{Creations: entries}, func() types.UUID { return id(host) })
		want("an ACL for "+host, r.Records, r.Response.Results[0].ErrorCode, code)
	}
	unregister := func(controller int32, code kerrors.Code) {
		t.Helper()
		r := w.core.UnregisterController(&kmsg.UnregisterControllerRequest{ControllerID: controller})
		want("UnregisterController", r.Records, r.Response.ErrorCode, code)
	}
	registered := w.core.RegisterController(&kmsg.ControllerRegistrationRequest{ControllerID: 7, Features: []kmsg.ControllerRegistrationRequestFeature{
		{Name: image.FeatureMetadataVersion, MinSupportedVersion: 7, MaxSupportedVersion: 34},
	}})
	want("ControllerRegistration", registered.Records, registered.Response.ErrorCode, kerrors.None)

	set(31, upgradeTypeUpgrade, kerrors.None)
	allowFrom("10.0.0.0/8", kerrors.UnsupportedVersion)
	set(30, upgradeTypeSafeDowngrade, kerrors.None)
	set(32, upgradeTypeUpgrade, kerrors.None)
	allowFrom("10.0.0.0/8", kerrors.None)
	allowFrom("10.0.0.0/33", kerrors.InvalidRequest)
	unregister(7, kerrors.UnsupportedVersion)
	set(31, upgradeTypeSafeDowngrade, kerrors.InvalidUpdateVersion)
	set(34, upgradeTypeUpgrade, kerrors.InvalidUpdateVersion)
	set(33, upgradeTypeUpgrade, kerrors.None)
	set(32, upgradeTypeUnsafeDowngrade, kerrors.InvalidUpdateVersion)
	unregister(w.opts.NodeID, kerrors.InvalidRequest)
	unregister(7, kerrors.None)
	unregister(7, kerrors.ControllerIDNotRegistered)
}
