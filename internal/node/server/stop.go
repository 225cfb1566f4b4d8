package server

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

// Time limits of a clean stop. Requests are usually answered much faster, and process
// managers wait longer than all of them together before they kill.
const (
	finishProducesTimeout     = time.Second // do not wait for slow followers; the next leader will
	controlledShutdownTimeout = 5 * time.Second
	handOverTimeout           = 2 * time.Second
	drainTimeout              = 5 * time.Second
)

// phase is a step of a clean stop. The order is such that nothing acknowledged is lost, the next start
// needs no recovery, and each part stops before the parts it uses. Within a phase, what has started
// last stops first.
//
// stopServing and stopLeadingQuorum have time limits. If one passes, the stop continues, since
// stopLogs flushes the logs in any case.
type phase int

const (
	// stopOwnClients ends the clients in this process, which would go on asking.
	stopOwnClients phase = iota
	// stopServing refuses new appends and acknowledges earlier ones, which clients would otherwise send
	// again after the restart. Then the controller moves the leaderships, while clients are still served
	// and so learn of the new leaders. Then the client listeners close, after the requests in flight.
	stopServing
	// stopServices ends heartbeats, coordinators and replicas. The replicas answer what still waits and
	// write their high watermarks.
	stopServices
	// stopBackgroundWork ends what runs under base.background.
	stopBackgroundWork
	// stopAsking closes the connections to the controller.
	stopAsking
	// stopLeadingQuorum lets another voter take over. Any earlier, that would disturb stopServing.
	stopLeadingQuorum
	// stopListeners closes the remaining connections, in both directions.
	stopListeners
	// stopMetadata ends the controller, and then the loader, which passes metadata to the replicas.
	stopMetadata
	// stopLogs flushes and closes the partitions' logs and the metadata log.
	stopLogs
	// stopDirectories writes the clean-shutdown markers. They tell the next start to skip recovery, so
	// nothing may change a log after them.
	stopDirectories
)

// stop is how one part stops.
type stop struct {
	phase  phase
	run    func() error
	always bool // also when the node is abandoned
}

// onStop notes what a clean stop does for a part. Call it where the part starts.
func (s *base) onStop(p phase, run func() error) { s.stops = append(s.stops, stop{p, run, false}) }

// onRelease is like onStop, but run is also called after a failed start or a fatal error. It is for
// what holds a port, a lock or a connection, and it must not wait for another part.
func (s *base) onRelease(p phase, run func() error) { s.stops = append(s.stops, stop{p, run, true}) }

// infallible adapts a stop that returns no error.
func infallible(run func()) func() error {
	return func() error {
		run()
		return nil
	}
}

// stop stops the node cleanly.
func (s *Server) stop() error {
	s.log.Info("stopping")
	s.tellSystemd("STOPPING=1")
	err := s.runStops(true)
	if err == nil {
		s.log.Info("stopped cleanly")
	}
	return err
}

// abandon releases listeners and data directories after a failed start or a fatal error. It closes no
// log, so no clean-shutdown marker is written, and the next start recovers the logs.
func (s *Server) abandon() {
	_ = s.runStops(false) // the caller reports why the node ends
}

func (s *base) runStops(clean bool) error {
	stops := s.stops
	s.stops = nil
	slices.Reverse(stops)
	slices.SortStableFunc(stops, func(a, b stop) int { return cmp.Compare(a.phase, b.phase) })
	var errs []error
	for _, st := range stops {
		if clean || st.always {
			errs = append(errs, st.run())
		}
	}
	return errors.Join(errs...)
}
