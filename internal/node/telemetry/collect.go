package telemetry

import (
	"iter"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
)

// funcCollector calls a function for its values when it is scraped.
type funcCollector struct {
	descs   []*prometheus.Desc
	collect func(emit func(m *metric, v float64, labels ...string))
	byName  map[*metric]*prometheus.Desc
}

// Describe implements prometheus.Collector.
func (c *funcCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range c.descs {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c *funcCollector) Collect(ch chan<- prometheus.Metric) {
	c.collect(func(m *metric, v float64, labels ...string) {
		valueType := prometheus.GaugeValue
		if m.kind == counter {
			valueType = prometheus.CounterValue
		}
		ch <- prometheus.MustNewConstMetric(c.byName[m], valueType, v, labels...)
	})
}

// onScrape registers a collector for the given metrics. Several collectors can share
// metrics if their constLabels differ.
func (r *Registry) onScrape(metrics []*metric, constLabels prometheus.Labels,
	collect func(emit func(m *metric, v float64, labels ...string)),
) {
	r.prom.MustRegister(newCollector(metrics, constLabels, collect))
}

func newCollector(metrics []*metric, constLabels prometheus.Labels,
	collect func(emit func(m *metric, v float64, labels ...string)),
) *funcCollector {
	c := &funcCollector{collect: collect, byName: map[*metric]*prometheus.Desc{}}
	for _, m := range metrics {
		var labels []string
		for _, l := range m.labels {
			if _, fixed := constLabels[l]; !fixed {
				labels = append(labels, l)
			}
		}
		d := prometheus.NewDesc(m.name, m.help, labels, constLabels)
		c.descs = append(c.descs, d)
		c.byName[m] = d
	}
	return c
}

// CollectSockets registers a collector for a network server. The label server tells
// servers apart, for example "broker" and "controller".
func (r *Registry) CollectSockets(server string, read func() SocketStats) {
	metrics := []*metric{requestsInFlight, requestMemory, requestLimit, budgetWaiters}
	r.onScrape(metrics, prometheus.Labels{"server": server}, func(emit func(*metric, float64, ...string)) {
		s := read()
		emit(requestsInFlight, float64(s.RequestsInFlight))
		emit(requestMemory, float64(s.RequestMemoryBytes))
		emit(requestLimit, float64(s.RequestMemoryLimit))
		emit(budgetWaiters, float64(s.BudgetWaiters))
	})
}

// CollectTLS registers a collector for the certificates of a TLS listener.
func (r *Registry) CollectTLS(listener string, read func() TLSSample) {
	r.onScrape([]*metric{tlsExpiry, tlsDue, tlsReloads}, prometheus.Labels{"listener": listener}, func(emit func(*metric, float64, ...string)) {
		s := read()
		emit(tlsExpiry, float64(s.Expires.Unix()))
		emit(tlsDue, float64(s.Due.Unix()))
		emit(tlsReloads, float64(s.Reloaded), "ok")
		emit(tlsReloads, float64(s.Refused), "refused")
	})
}

// CollectDisks registers a collector for the disks of the data directories.
func (r *Registry) CollectDisks(read func() []DiskSample) {
	r.onScrape([]*metric{diskSize, diskFree, fsyncRunning, fsyncSlow}, nil, func(emit func(*metric, float64, ...string)) {
		for _, d := range read() {
			emit(diskSize, float64(d.TotalBytes), d.Dir)
			emit(diskFree, float64(d.FreeBytes), d.Dir)
			emit(fsyncRunning, d.OldestSync.Seconds(), d.Dir)
			emit(fsyncSlow, d.UsualSync.Seconds(), d.Dir)
		}
	})
}

// CollectPurgatory registers a collector for the number of waiting operations of one
// kind.
func (r *Registry) CollectPurgatory(kind string, waiting func() int) {
	r.onScrape([]*metric{purgatorySize}, prometheus.Labels{"kind": kind}, func(emit func(*metric, float64, ...string)) {
		emit(purgatorySize, float64(waiting()))
	})
}

// CollectRecovery registers a collector for the batches that the start has set aside.
func (r *Registry) CollectRecovery(setAsideBatches func() int64) {
	r.onScrape([]*metric{setAside}, nil, func(emit func(*metric, float64, ...string)) {
		emit(setAside, float64(setAsideBatches()))
	})
}

// CollectMoves registers a collector for the bytes of replicas that move.
func (r *Registry) CollectMoves(read func() (sent, fetched, copied int64)) {
	r.onScrape([]*metric{moveBytes}, nil, func(emit func(*metric, float64, ...string)) {
		sent, fetched, copied := read()
		emit(moveBytes, float64(sent), "sent")
		emit(moveBytes, float64(fetched), "fetched")
		emit(moveBytes, float64(copied), "copied")
	})
}

// CollectScrub registers a collector for the scrub of closed segments.
func (r *Registry) CollectScrub(read func() (intactBytes, damaged, unreadable int64)) {
	r.onScrape([]*metric{scrubBytes, scrubFaults}, nil, func(emit func(*metric, float64, ...string)) {
		intactBytes, damaged, unreadable := read()
		emit(scrubBytes, float64(intactBytes))
		emit(scrubFaults, float64(damaged), "damaged")
		emit(scrubFaults, float64(unreadable), "unreadable")
	})
}

// CollectISRChanges registers a collector for the changes of in-sync replicas.
func (r *Registry) CollectISRChanges(read func() (shrinks, expansions int64)) {
	r.onScrape([]*metric{isrShrinks, isrExpansions}, nil, func(emit func(*metric, float64, ...string)) {
		shrinks, expansions := read()
		emit(isrShrinks, float64(shrinks))
		emit(isrExpansions, float64(expansions))
	})
}

// CollectCleaner registers a collector for the log cleaner.
func (r *Registry) CollectCleaner(read func() CleanerSample) {
	metrics := []*metric{
		cleanerRatio, cleanerOverdue, cleanerLook, cleanerFailed, cleanerStuck, cleanerLongest, cleanerMap, topicCleanings, topicCleaned, topicRecopied,
	}
	r.onScrape(metrics, nil, func(emit func(*metric, float64, ...string)) {
		s := read()
		emit(cleanerRatio, s.DirtiestRatio)
		emit(cleanerOverdue, s.Overdue.Seconds())
		emit(cleanerLook, s.SinceLook.Seconds())
		emit(cleanerFailed, float64(s.Failed))
		emit(cleanerStuck, float64(s.FailedBytes))
		emit(cleanerLongest, s.LongestRun.Seconds())
		emit(cleanerMap, s.FullestMap)
		for topic, t := range s.Topics {
			emit(topicCleanings, float64(t.Runs), topic)
			emit(topicCleaned, float64(t.ReadBytes), topic)
			emit(topicRecopied, float64(t.WrittenBytes), topic)
		}
	})
}

// CollectMetadata registers a collector for the metadata log and the quorum.
func (r *Registry) CollectMetadata(read func() MetadataSample) {
	metrics := []*metric{metadataApplied, metadataCommitted, metadataEnd, metadataLag, controllerEpoch, controllerID, controllerActive}
	r.onScrape(metrics, nil, func(emit func(*metric, float64, ...string)) {
		s := read()
		emit(metadataApplied, float64(s.AppliedOffset))
		emit(metadataCommitted, float64(s.HighWatermark))
		emit(metadataEnd, float64(s.LogEndOffset))
		emit(controllerEpoch, float64(s.Epoch))
		emit(controllerID, float64(s.LeaderID))
		emit(controllerActive, oneIf(s.Active))
		for id, lag := range s.VoterLag {
			emit(metadataLag, float64(lag), strconv.Itoa(int(id)), "voter")
		}
		for id, lag := range s.ObserverLag {
			emit(metadataLag, float64(lag), strconv.Itoa(int(id)), "observer")
		}
	})
}

// CollectCluster registers a collector for the registered brokers.
func (r *Registry) CollectCluster(read func() []BrokerSample) {
	r.onScrape([]*metric{brokers, brokerInfo, fencedBrokers, brokerFenced}, nil, func(emit func(*metric, float64, ...string)) {
		all, fenced := read(), 0
		for _, b := range all {
			if b.Fenced {
				fenced++
				emit(brokerFenced, 1, strconv.Itoa(int(b.ID)))
				continue
			}
			emit(brokerInfo, 1, strconv.Itoa(int(b.ID)), b.Address, b.Rack)
		}
		emit(brokers, float64(len(all)-fenced))
		emit(fencedBrokers, float64(fenced))
	})
}

// CollectPartitions registers a collector for all partitions. The partitions of one
// topic must follow each other.
func (r *Registry) CollectPartitions(all func() iter.Seq[PartitionSample]) {
	metrics := []*metric{
		topicPartitions, currentOffset, oldestOffset, partitionLeader, replicas, inSync, preferred,
		underReplicated, stableOffset, endOffset, durableOffset, partitionSize, notDurable,
		leaderEpoch, eligible, underMinISR, atMinISR, followerLag, keptOffsets,
		brokerReplicas, brokerLeaders, brokerUnderReplicated, brokerUnderMinISR, brokerAtMinISR, brokerReassigning,
	}
	r.streamOnScrape(metrics, func(emit func(*metric, float64, ...string)) {
		var unsafeBytes int64
		var totals brokerTotals
		topic, count := "", 0
		endTopic := func() {
			if count > 0 {
				emit(topicPartitions, float64(count), topic)
			}
		}
		for s := range all() {
			if s.Topic != topic {
				endTopic()
				topic, count = s.Topic, 0
			}
			count++
			unsafeBytes += s.NotDurableBytes
			totals.add(s)
			emitPartition(s, emit)
		}
		endTopic()
		emit(notDurable, float64(unsafeBytes))
		totals.emit(emit)
	})
}

func emitPartition(s PartitionSample, emit func(*metric, float64, ...string)) {
	partition := partitionLabel(s.Partition)
	emit(partitionLeader, float64(s.Leader), s.Topic, partition)
	emit(replicas, float64(len(s.Replicas)), s.Topic, partition)
	emit(inSync, float64(s.InSync), s.Topic, partition)
	emit(preferred, oneIf(len(s.Replicas) > 0 && s.Replicas[0] == s.Leader), s.Topic, partition)
	emit(underReplicated, oneIf(s.InSync < len(s.Replicas)-s.Adding), s.Topic, partition)
	if len(s.Replicas) > 1 {
		emit(leaderEpoch, float64(s.LeaderEpoch), s.Topic, partition)
		emit(eligible, float64(s.Eligible), s.Topic, partition)
	}
	if len(s.Followers) > 0 {
		emit(underMinISR, oneIf(s.UnderMinISR), s.Topic, partition)
		emit(atMinISR, oneIf(s.AtMinISR), s.Topic, partition)
	}
	for _, f := range s.Followers {
		emit(followerLag, float64(f.LagRecords), s.Topic, partition, strconv.Itoa(int(f.ID)))
	}
	if s.KeptOffsets > 0 {
		emit(keptOffsets, float64(s.KeptOffsets), s.Topic, partition)
	}
	if !s.HasLog {
		return
	}
	emit(currentOffset, float64(s.HighWatermark), s.Topic, partition)
	emit(oldestOffset, float64(s.LogStartOffset), s.Topic, partition)
	emit(stableOffset, float64(s.LastStableOffset), s.Topic, partition)
	emit(endOffset, float64(s.LogEndOffset), s.Topic, partition)
	emit(durableOffset, float64(s.DurableEndOffset), s.Topic, partition)
	emit(partitionSize, float64(s.SizeBytes), s.Topic, partition)
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// TransactionSample holds the counts of transactions since the start.
type TransactionSample struct {
	Committed, Aborted, TimedOut, Rescued, Torn int64
	Hanging                                     []HangingTransaction
}

// HangingTransaction is open in a partition, and no coordinator will end it.
type HangingTransaction struct {
	Topic                   string
	Partition               int32
	ProducerID, FirstOffset int64
}

// CollectTransactions registers a collector for transactions.
func (r *Registry) CollectTransactions(read func() TransactionSample) {
	r.onScrape([]*metric{txnEnded, txnTimedOut, txnRescued, txnTorn, txnHanging}, nil, func(emit func(*metric, float64, ...string)) {
		s := read()
		emit(txnEnded, float64(s.Committed), "commit")
		emit(txnEnded, float64(s.Aborted), "abort")
		emit(txnTimedOut, float64(s.TimedOut))
		emit(txnRescued, float64(s.Rescued))
		emit(txnTorn, float64(s.Torn))
		for _, h := range s.Hanging {
			emit(txnHanging, float64(h.FirstOffset), h.Topic, strconv.Itoa(int(h.Partition)), strconv.FormatInt(h.ProducerID, 10))
		}
	})
}
