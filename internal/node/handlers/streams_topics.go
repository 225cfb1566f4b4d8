package handlers

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/streams"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

const (
	// creationPause is the least time between two attempts for one group. Each of its members asks for one in
	// each heartbeat.
	creationPause = time.Second
	// maxTopicsAtOnce and maxRecordsAtOnce limit one attempt. The next heartbeat goes on. The controller refuses
	// a whole request that takes more than 10,000 records.
	maxTopicsAtOnce, maxRecordsAtOnce = 100, 5000
	// maxFailures limits how many groups' failures are remembered.
	maxFailures = 1000
)

// streamsTopics follows the attempts to create the internal topics of streams groups.
type streamsTopics struct {
	mu       sync.Mutex
	busy     map[string]bool   // groups with an attempt that runs or has just ended
	failures map[string]string // why a group's last attempt has failed
}

// begin reports whether an attempt for a group may start.
func (s *streamsTopics) begin(group string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.busy[group] || len(s.busy) >= maxCreations {
		return false
	}
	if s.busy == nil {
		s.busy = map[string]bool{}
	}
	s.busy[group] = true
	return true
}

func (s *streamsTopics) end(group string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.busy, group)
}

// note keeps why an attempt has failed. "" means that it has not.
func (s *streamsTopics) note(group, failure string) (isNew bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if failure == "" {
		delete(s.failures, group)
		return false
	}
	isNew = s.failures[group] != failure
	if s.failures == nil || isNew && len(s.failures) >= maxFailures {
		s.failures = map[string]string{}
	}
	s.failures[group] = failure
	return isNew
}

// explain adds the last failure to the status that says that internal topics are missing.
func (s *streamsTopics) explain(group string, statuses []streams.Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range statuses {
		if failure := s.failures[group]; failure != "" && statuses[i].StatusCode == streams.MissingInternalTopics {
			statuses[i].StatusDetail += "; " + failure
		}
	}
}

// firstFew lists a few things, and counts the rest.
func firstFew(list []string) string {
	const shown = 3
	if len(list) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(list[:shown], ", "), len(list)-shown)
	}
	return strings.Join(list, ", ")
}

// createForStreams starts to create the internal topics of a group, in the name of the member that has sent r.
// That does not depend on auto.create.topics.enable.
func (b *Broker) createForStreams(r *network.Request, group string, topics []kmsg.CreateTopicsRequestTopic) {
	note := func(failure string) {
		if b.streamsTopics.note(group, failure) {
			b.d.Logger.Warn("the internal topics of a streams group could not be created", "group", group, "reason", failure)
		}
	}
	who := b.dispatcher.caller(r)
	who.unnamed = true // only the heartbeat that joins has the topology
	if !who.mayEverywhere(acl.Create) {
		var forbidden []string
		for _, t := range topics {
			if !who.may(acl.Create, acl.Topic.Named(t.Topic)) {
				forbidden = append(forbidden, t.Topic)
			}
		}
		if len(forbidden) > 0 {
			note("Unauthorized to CREATE on topics " + firstFew(forbidden) + ".")
			return
		}
	}
	if !b.streamsTopics.begin(group) {
		return
	}
	by := requester{identity: r.Identity, clientID: r.Header.ClientID}
	go func() {
		note(b.createTopicsFor(by, oneAttempt(topics)))
		time.AfterFunc(creationPause, func() { b.streamsTopics.end(group) })
	}()
}

// oneAttempt returns the first topics, as many as one request can create, and at least one.
func oneAttempt(topics []kmsg.CreateTopicsRequestTopic) []kmsg.CreateTopicsRequestTopic {
	records := 0
	for i, t := range topics {
		records += 1 + int(t.NumPartitions) + len(t.Configs)
		if i == maxTopicsAtOnce || i > 0 && records > maxRecordsAtOnce {
			return topics[:i]
		}
	}
	return topics
}

// createTopicsFor returns what has failed, or "".
func (b *Broker) createTopicsFor(by requester, topics []kmsg.CreateTopicsRequestTopic) string {
	const timeout = 10 * time.Second
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis, req.Topics = int32(timeout.Milliseconds()), topics
	resp, err := b.sendCreation(ctx, by, req)
	if err != nil {
		return fmt.Sprintf("Creation failed: %v.", err)
	}
	var failed []string
	for _, t := range resp.(*kmsg.CreateTopicsResponse).Topics {
		if c := kerrors.Code(t.ErrorCode); c != kerrors.None && c != kerrors.TopicAlreadyExists {
			failed = append(failed, fmt.Sprintf("%s (%s: %.500s)", t.Topic, c.Name(), deref(t.ErrorMessage)))
		}
	}
	if len(failed) == 0 {
		return ""
	}
	return "Creation failed: " + firstFew(failed) + "."
}
