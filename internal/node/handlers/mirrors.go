package handlers

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// A broker reads the source of a mirror with its own login. Whoever could make a mirror could read every topic that
// this login can, and whoever could promote one could end a migration. So both need Alter on the cluster, which observe
// mode never grants. AlterConfigs needs no check, because the controller lets it change none of these settings.

// forMirrors adds the permission for the settings of a mirror to that of CreateTopics or IncrementalAlterConfigs.
func (p permission) forMirrors() permission {
	p.words += "; Alter C for `mirror.*`"
	p.whole = append(slices.Clip(p.whole), mirrorDenial)
	return p
}

func mirrorDenial(who caller, req kmsg.Request) kerrors.Code {
	if !namesMirrorSetting(req) {
		return kerrors.None
	}
	return who.denial(acl.Alter, acl.TheCluster)
}

func namesMirrorSetting(req kmsg.Request) bool {
	switch q := req.(type) {
	case *kmsg.CreateTopicsRequest:
		for _, t := range q.Topics {
			for _, c := range t.Configs {
				// A program may pass on the empty values that DescribeConfigs has shown for another topic.
				if mirroring.IsSetting(c.Name) && strings.TrimSpace(deref(c.Value)) != "" {
					return true
				}
			}
		}
	case *kmsg.IncrementalAlterConfigsRequest:
		for _, r := range q.Resources {
			for _, c := range r.Configs {
				if mirroring.IsSetting(c.Name) {
					return true
				}
			}
		}
	}
	return false
}

// addMirrorReports answers mirroring.Tag for the partitions that were asked about.
func (b *Broker) addMirrorReports(who caller, asked map[types.TopicPartition]bool, resp *kmsg.ListOffsetsResponse) {
	seesDetail := who.sees(acl.Describe, acl.TheCluster)
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			tp := types.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			// With any other error, this broker may not be the leader.
			code := kerrors.Code(p.ErrorCode)
			if !asked[tp] || code != kerrors.None && code != kerrors.OffsetNotAvailable {
				continue
			}
			report, leads := b.d.Mirrors.Report(tp)
			if !leads {
				continue
			}
			if !seesDetail {
				report.Detail = ""
			}
			p.UnknownTags.Set(mirroring.Tag, report.Encode())
		}
	}
}

// checkMirrorSource answers mirroring.SourceTag.
func (b *Broker) checkMirrorSource(req *kmsg.DescribeLogDirsRequest, resp *kmsg.DescribeLogDirsResponse) {
	source, asked := apis.FindTag(&req.UnknownTags, mirroring.SourceTag)
	if !asked {
		return
	}
	var why []byte
	if err := b.d.Mirrors.CheckSource(string(source)); err != nil {
		why = []byte(err.Error())
	}
	resp.UnknownTags.Set(mirroring.SourceTag, why[:min(len(why), mirroring.MaxDetailBytes)])
}

// loadBatches answers mirroring.LoadTag. It needs the permission with which the topic was made a mirror.
func (b *Broker) loadBatches(r *network.Request, load mirroring.Load) {
	answer := func(loaded mirroring.Loaded, err error) {
		if err != nil {
			loaded = mirroring.Loaded{ErrorCode: code(err), Message: kerrors.MessageOf(err)}
		}
		b.dispatcher.respond(r, loaded.Response())
	}
	if denial := b.dispatcher.caller(r).denial(acl.Alter, acl.TheCluster); denial != kerrors.None {
		answer(mirroring.Loaded{}, denial)
		return
	}
	b.d.Replicas.Load(load, answer)
}
