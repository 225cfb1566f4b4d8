package handlers

import (
	"bytes"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/security/scram"
)

// This file handles DescribeUserScramCredentials (50) and the broker's part of
// AlterUserScramCredentials (51), both of KIP-554.

func (b *Broker) describeUsers(_ context.Context, _ *network.Request, req *kmsg.DescribeUserSCRAMCredentialsRequest) kmsg.Response {
	return describeUsers(b.d.Image().Scram, req)
}

func (c *Controller) describeUsers(_ context.Context, _ *network.Request, req *kmsg.DescribeUserSCRAMCredentialsRequest) kmsg.Response {
	return describeUsers(c.d.Image().Scram, req)
}

// describeUsers lists the mechanisms of the named users, or of all if none is named
// (ScramImage.describe).
func describeUsers(all image.Scram, req *kmsg.DescribeUserSCRAMCredentialsRequest) kmsg.Response {
	var names []string
	asked := map[string]int{}
	for _, u := range req.Users {
		names = append(names, u.Name)
		asked[u.Name]++
	}
	if len(names) == 0 {
		for c := range all.All() {
			names = append(names, c.User)
		}
	}
	slices.Sort(names)
	resp := kmsg.NewPtrDescribeUserSCRAMCredentialsResponse()
	resp.ErrorMessage = new("") // as in Kafka
	for _, name := range slices.Compact(names) {
		out := kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
		out.User, out.ErrorMessage = name, new("")
		for _, m := range scram.Mechanisms {
			if c, ok := all.Get(int8(m), name); ok && asked[name] < 2 {
				out.CredentialInfos = append(out.CredentialInfos,
					kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo{Mechanism: c.Mechanism, Iterations: c.Iterations})
			}
		}
		if asked[name] > 1 {
			out.ErrorCode = int16(kerrors.DuplicateResource)
			out.ErrorMessage = new("Cannot describe SCRAM credentials for the same user twice in a single request: " + name)
		} else if len(out.CredentialInfos) == 0 {
			out.ErrorCode = int16(kerrors.ResourceNotFound)
			out.ErrorMessage = new("Attempt to describe a user credential that does not exist: " + name)
		}
		resp.Results = append(resp.Results, out)
	}
	return resp
}

func describeUsersError(req *kmsg.DescribeUserSCRAMCredentialsRequest, resp *kmsg.DescribeUserSCRAMCredentialsResponse, c kerrors.Code) {
	topError(resp, c)
	for range req.Users { // Kafka does not repeat the names
		out := kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
		out.ErrorCode, out.ErrorMessage = int16(c), new(c.Description())
		resp.Results = append(resp.Results, out)
	}
}

func alterUsersError(req *kmsg.AlterUserSCRAMCredentialsRequest, resp *kmsg.AlterUserSCRAMCredentialsResponse, c kerrors.Code) {
	var names []string
	for _, d := range req.Deletions {
		names = append(names, d.Name)
	}
	for _, u := range req.Upsertions {
		names = append(names, u.Name)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		out := kmsg.NewAlterUserSCRAMCredentialsResponseResult()
		out.User, out.ErrorCode, out.ErrorMessage = name, int16(c), new(c.Description())
		resp.Results = append(resp.Results, out)
	}
}

// changedUsers returns a check for each change that resp reports.
func changedUsers(req *kmsg.AlterUserSCRAMCredentialsRequest, resp *kmsg.AlterUserSCRAMCredentialsResponse) (checks []func(*image.Image) bool) {
	done := map[string]bool{}
	for _, r := range resp.Results {
		done[r.User] = r.ErrorCode == 0
	}
	for _, d := range req.Deletions {
		if done[d.Name] {
			checks = append(checks, func(im *image.Image) bool { _, ok := im.Scram.Get(d.Mechanism, d.Name); return !ok })
		}
	}
	for _, u := range req.Upsertions {
		if done[u.Name] {
			stored, _ := scram.Mechanism(u.Mechanism).Keys(u.SaltedPassword)
			checks = append(checks, func(im *image.Image) bool {
				c, ok := im.Scram.Get(u.Mechanism, u.Name)
				return ok && bytes.Equal(c.StoredKey, stored)
			})
		}
	}
	return checks
}
