package drill

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// requestTimeout bounds one admin request.
const requestTimeout = 30 * time.Second

// applyTimeout bounds how long to wait until a broker has applied a setting, or knows a new topic.
const applyTimeout = 3 * time.Second

// Names of group settings (KIP-848).
const (
	sessionKey   = "consumer.session.timeout.ms"
	heartbeatKey = "consumer.heartbeat.interval.ms"
)

// cluster is a connection for admin requests.
type cluster struct {
	cl  *kgo.Client
	adm *kadm.Client
}

func connect(ctx context.Context, o Options) (*cluster, error) {
	cl, err := o.client(
		kgo.ClientID("drill"), kgo.RetryTimeout(requestTimeout), kgo.MetadataMinAge(askAgain),
		kgo.WithLogger(kgo.BasicLogger(io.Discard, kgo.LogLevelNone, nil)),
	)
	if err != nil {
		return nil, err
	}
	if err := cl.Ping(ctx); err != nil {
		cl.Close()
		return nil, fmt.Errorf("no broker answers: %w", err)
	}
	return &cluster{cl, kadm.NewClient(cl)}, nil
}

func (c *cluster) close() { c.cl.Close() }

// has848 reports whether every broker supports version 1 of the KIP-848 heartbeat (Kafka
// 4.0), which clients need.
func (c *cluster) has848(ctx context.Context) (bool, error) {
	if err := c.cl.Ping(ctx); err != nil {
		return false, err
	}
	versions, err := c.adm.ApiVersions(ctx) //nolint:forbidigo // Ping has renewed the list of brokers
	if err != nil {
		return false, err
	}
	for _, b := range versions {
		if b.Err != nil {
			return false, b.Err
		}
		if v, ok := b.KeyMaxVersion(int16(kmsg.ConsumerGroupHeartbeat)); !ok || v < 1 {
			return false, nil
		}
	}
	return len(versions) > 0, nil
}

func (c *cluster) createTopic(parent context.Context, name string, o Options) ([16]byte, error) {
	ctx, cancel := context.WithTimeout(parent, requestTimeout)
	defer cancel()
	r, err := c.adm.CreateTopic(ctx, int32(o.Partitions), o.Replicas, nil, name)
	if err != nil {
		return [16]byte{}, fmt.Errorf("create the topic %s: %w", name, err)
	}
	return r.ID, nil
}

// groupTimeouts sets the timeouts of the group and reports the values that the broker
// uses. With KIP-848 they are settings of the broker, not of the client.
func (c *cluster) groupTimeouts(parent context.Context, group string, o Options, out *ProtocolResult) {
	ctx, cancel := context.WithTimeout(parent, requestTimeout)
	defer cancel()
	want := map[string]int64{}
	for _, kv := range []struct {
		key   string
		value int64
	}{{heartbeatKey, o.Heartbeat.Milliseconds()}, {sessionKey, o.Session.Milliseconds()}} {
		if err := c.alterGroup(ctx, group, kv.key, strconv.FormatInt(kv.value, 10)); err != nil {
			out.Notes = append(out.Notes, fmt.Sprintf("%s=%d refused: %v", kv.key, kv.value, err))
		} else {
			want[kv.key] = kv.value
		}
	}
	values, err := c.awaitGroupConfig(ctx, group, want)
	if err != nil {
		out.SessionMs, out.HeartbeatMs = -1, -1
		out.Notes = append(out.Notes, fmt.Sprintf("timeouts in force are not known: %v", err))
		return
	}
	out.SessionMs, out.HeartbeatMs = values[sessionKey], values[heartbeatKey]
}

// awaitGroupConfig reads the settings of the group until the broker has applied the new
// ones. The controller answers a change before the brokers apply it.
func (c *cluster) awaitGroupConfig(ctx context.Context, group string, want map[string]int64) (map[string]int64, error) {
	t := time.NewTicker(look)
	defer t.Stop()
	soon, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	for {
		values, err := c.groupConfig(ctx, group)
		if err != nil {
			return nil, err
		}
		applied := true
		for k, v := range want {
			applied = applied && values[k] == v
		}
		if applied {
			return values, nil
		}
		select {
		case <-soon.Done():
			return values, nil
		case <-t.C:
		}
	}
}

func (c *cluster) alterGroup(ctx context.Context, group, key, value string) error {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	res := kmsg.NewIncrementalAlterConfigsRequestResource()
	res.ResourceType, res.ResourceName = kmsg.ConfigResourceTypeGroupConfig, group
	set := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	set.Name, set.Value = key, kmsg.StringPtr(value)
	res.Configs = append(res.Configs, set)
	req.Resources = append(req.Resources, res)
	resp, err := req.RequestWith(ctx, c.cl)
	if err != nil {
		return err
	}
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			if r.ErrorMessage != nil {
				return fmt.Errorf("%s", *r.ErrorMessage)
			}
			return err
		}
	}
	return nil
}

func (c *cluster) groupConfig(ctx context.Context, group string) (map[string]int64, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	res := kmsg.NewDescribeConfigsRequestResource()
	res.ResourceType, res.ResourceName = kmsg.ConfigResourceTypeGroupConfig, group
	req.Resources = append(req.Resources, res)
	resp, err := req.RequestWith(ctx, c.cl)
	if err != nil {
		return nil, err
	}
	out := map[string]int64{sessionKey: -1, heartbeatKey: -1}
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return nil, err
		}
		for _, kv := range r.Configs {
			if _, ours := out[kv.Name]; !ours || kv.Value == nil {
				continue
			}
			if n, err := strconv.ParseInt(*kv.Value, 10, 64); err == nil {
				out[kv.Name] = n
			}
		}
	}
	return out, nil
}

// ends returns the log ends of a topic. After a broker has died, the cluster names it as the
// leader until its session ends, and after that the client may ask the old leader at first.
// So every failure is tried again until ctx ends, except one that a broker answers and that
// will not pass by itself.
func (c *cluster) ends(ctx context.Context, topic string, partitions int) (out []int64, err error) {
	err = patiently(ctx, func() error {
		out, err = c.tryEnds(ctx, topic, partitions)
		return err
	})
	return out, err
}

func (c *cluster) tryEnds(ctx context.Context, topic string, partitions int) ([]int64, error) {
	listed, err := c.adm.ListEndOffsets(ctx, topic)
	if err != nil {
		return nil, fmt.Errorf("log ends of %s: %w", topic, err)
	}
	out := make([]int64, partitions)
	for p := range out {
		o, ok := listed.Lookup(topic, int32(p))
		if !ok {
			return nil, fmt.Errorf("no broker knows the log end of %s-%d", topic, p)
		}
		if o.Err != nil {
			return nil, fmt.Errorf("log end of %s-%d: %w", topic, p, o.Err)
		}
		out[p] = o.Offset
	}
	return out, nil
}

// leader returns the broker that leads the first partition of a topic, and its leader epoch.
// It asks the cluster each time, and not the cache of the client.
func (c *cluster) leader(ctx context.Context, topic string) (Broker, int32, error) {
	m, err := c.metadata(ctx, topic)
	if err != nil {
		return Broker{}, 0, err
	}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			for _, b := range m.Brokers {
				if p.Partition == 0 && b.NodeID == p.Leader {
					return Broker{b.NodeID, b.Host, b.Port}, p.LeaderEpoch, nil
				}
			}
		}
	}
	return Broker{}, 0, fmt.Errorf("%s/0 has %w", topic, errNoLeader)
}

var errNoLeader = errors.New("no leader")

// metadata describes a topic that the drill has created. A broker that has not heard of it yet
// says nothing about its leader, so the question is repeated.
func (c *cluster) metadata(ctx context.Context, topic string) (*kmsg.MetadataResponse, error) {
	soon, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	for {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
		m, err := req.RequestWith(ctx, c.cl)
		if err != nil || len(m.Topics) == 0 || m.Topics[0].ErrorCode != kerr.UnknownTopicOrPartition.Code {
			return m, err
		}
		select {
		case <-soon.Done():
			return nil, fmt.Errorf("the topic %s: %w", topic, kerr.UnknownTopicOrPartition)
		case <-time.After(askAgain):
		}
	}
}

// cleanUp deletes the drill's topic and group. If the group is not empty yet, it stays
// and expires later.
func (c *cluster) cleanUp(name string) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	_, _ = c.adm.DeleteGroup(ctx, name)
	_, _ = c.adm.DeleteTopic(ctx, name)
}
