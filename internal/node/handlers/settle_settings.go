package handlers

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/bookkeeping"
	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
)

// settingsSettleTimeout is shorter than settleTimeout, because a changed value may never show: another
// client can replace it before this broker has seen it.
const settingsSettleTimeout = 2 * time.Second

// settleSettings waits until this broker's metadata shows the changes of settings, quotas, users or tokens that resp
// reports, so that the client's next description has them.
func (b *Broker) settleSettings(ctx context.Context, req kmsg.Request, resp kmsg.Response) {
	var checks []func(*image.Image) bool
	switch req := req.(type) {
	case *kmsg.AlterConfigsRequest:
		checks = replacedConfigs(req, alteredResources(resp, req.ValidateOnly))
	case *kmsg.IncrementalAlterConfigsRequest:
		checks = changedConfigs(req, alteredResources(resp, req.ValidateOnly))
	case *kmsg.AlterClientQuotasRequest:
		checks = changedQuotas(req, resp.(*kmsg.AlterClientQuotasResponse))
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		checks = changedUsers(req, resp.(*kmsg.AlterUserSCRAMCredentialsResponse))
	case *kmsg.CreateDelegationTokenRequest, *kmsg.RenewDelegationTokenRequest, *kmsg.ExpireDelegationTokenRequest:
		checks = b.changedToken(req, resp)
	}
	ctx, cancel := context.WithTimeout(ctx, settingsSettleTimeout)
	defer cancel()
	for _, shows := range checks {
		b.settled(ctx, shows)
	}
}

// alteredResources tells for each resource in a response whether the controller has stored its change.
func alteredResources(resp kmsg.Response, validateOnly bool) map[resourceKey]bool {
	done := map[resourceKey]bool{}
	for _, a := range configAnswers(resp) {
		done[resourceKey{a.ResourceType, a.ResourceName}] = a.ErrorCode == 0 && !validateOnly
	}
	return done
}

func replacedConfigs(req *kmsg.AlterConfigsRequest, done map[resourceKey]bool) (checks []func(*image.Image) bool) {
	for _, r := range req.Resources {
		if !done[resourceKey{r.ResourceType, r.ResourceName}] {
			continue
		}
		checks = append(checks, func(im *image.Image) bool {
			now := maps.Clone(im.Configs.Get(image.ResourceType(r.ResourceType), r.ResourceName))
			for _, c := range r.Configs {
				if !configShows(now, c.Name, kmsg.IncrementalAlterConfigOpSet, deref(c.Value)) {
					return false
				}
				delete(now, c.Name)
			}
			maps.DeleteFunc(now, func(key, _ string) bool { return bookkeeping.Has(r.ResourceType, r.ResourceName, key) }) // AlterConfigs keeps them
			return len(now) == 0
		})
	}
	return checks
}

func changedConfigs(req *kmsg.IncrementalAlterConfigsRequest, done map[resourceKey]bool) (checks []func(*image.Image) bool) {
	for _, r := range req.Resources {
		if !done[resourceKey{r.ResourceType, r.ResourceName}] {
			continue
		}
		checks = append(checks, func(im *image.Image) bool {
			now := im.Configs.Get(image.ResourceType(r.ResourceType), r.ResourceName)
			return !slices.ContainsFunc(r.Configs, func(c kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
				return !bookkeeping.Spared(&r, c) && !configShows(now, c.Name, c.Op, deref(c.Value))
			})
		})
	}
	return checks
}

// configShows reports whether the settings of a resource are as an operation leaves them.
func configShows(now map[string]string, key string, op kmsg.IncrementalAlterConfigOp, value string) bool {
	got, set := now[key]
	switch {
	case op == kmsg.IncrementalAlterConfigOpDelete:
		return !set
	case key == tiering.IDSetting, key == tiering.RestoreSetting: // no request stores them
		return true
	case bookkeeping.IsKey(key): // an empty value is not stored
		return got == strings.TrimSpace(value)
	case !set || op == kmsg.IncrementalAlterConfigOpSet:
		return set && got == value
	}
	has := map[string]bool{}
	for item := range strings.SplitSeq(got, ",") {
		has[item] = true
	}
	return !slices.ContainsFunc(strings.Split(value, ","), func(item string) bool {
		return item != "" && has[item] != (op == kmsg.IncrementalAlterConfigOpAppend)
	})
}

// changedQuotas returns no checks if a part of the request was refused, since only the entities could
// tell which.
func changedQuotas(req *kmsg.AlterClientQuotasRequest, resp *kmsg.AlterClientQuotasResponse) (checks []func(*image.Image) bool) {
	if req.ValidateOnly || slices.ContainsFunc(resp.Entries, func(e kmsg.AlterClientQuotasResponseEntry) bool { return e.ErrorCode != 0 }) {
		return nil
	}
	for _, e := range req.Entries {
		var entity image.QuotaEntity
		for _, p := range e.Entity {
			entity = entity.With(image.QuotaPart{Type: p.Type, Name: p.Name})
		}
		checks = append(checks, func(im *image.Image) bool {
			var now map[string]float64
			if q, ok := im.ClientQuotas.Get(entity); ok {
				now = q.Values
			}
			return !slices.ContainsFunc(e.Ops, func(op kmsg.AlterClientQuotasRequestEntryOp) bool {
				got, set := now[op.Key]
				return set == op.Remove || set && got != op.Value
			})
		})
	}
	return checks
}
