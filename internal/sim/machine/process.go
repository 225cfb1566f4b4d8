package machine

import (
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/tidemark-io/tidemark/internal/sim/hooks"
)

// Host is a machine. It outlives its processes.
type Host struct {
	IP   netip.Addr
	Disk *Disk
	// OnPut, unless it is nil, sees each upload to a bucket when it begins.
	OnPut func(key string, data []byte)

	lab      *Lab
	skew     time.Duration
	isOff    bool
	cutTo    map[*Host]int   // how many faults cut the link in that direction
	blocked  map[service]int // how many firewall rules drop its attempts to connect
	misled   map[*Host]*Host // where the addresses of other hosts lead from here, if not to them
	lastPort uint16
	orphans  []*conn // the other ends of the connections that a power cut has taken

	lowestSkew, highestSkew time.Duration
	bucketFaults            []*BucketFault
}

// Process is one life of a node, a client or a command.
type Process struct {
	Host *Host

	id     int32
	isDead bool
	pauses int
}

// NewHost adds a host whose address ends with number.
func (l *Lab) NewHost(number byte) *Host {
	h := &Host{IP: netip.AddrFrom4([4]byte{127, 0, 17, number}), lab: l, cutTo: map[*Host]int{}, misled: map[*Host]*Host{}, blocked: map[service]int{}, lastPort: 20000}
	h.Disk = newDisk(l)
	l.hosts[h.IP] = h
	return h
}

// Current returns the process of the calling goroutine.
func (l *Lab) Current() *Process { return l.processes[hooks.Scheduler.Process()] }

// Start runs main as a new process. The process goes on when main returns, until somebody kills it.
func (h *Host) Start(main func()) *Process {
	h.powerOn()
	p := &Process{Host: h, id: int32(len(h.lab.processes))}
	h.lab.processes = append(h.lab.processes, p)
	hooks.Scheduler.Skew(p.id, int64(h.skew))
	go func() {
		hooks.Scheduler.Enter(p.id)
		main()
	}()
	return p
}

// powerOn lets the host answer again, which resets the connections that it has forgotten.
func (h *Host) powerOn() {
	for _, c := range h.orphans {
		c.arrive(nil, syscall.ECONNRESET, h.lab.UpTo(3*time.Second))
	}
	h.isOff = false
	h.orphans = nil
}

// SetClock puts the wall clock of the host that far ahead. Its monotonic clock does not jump.
func (h *Host) SetClock(skew time.Duration) {
	h.skew = skew
	h.lowestSkew = min(h.lowestSkew, skew)
	h.highestSkew = max(h.highestSkew, skew)
	for _, p := range h.lab.processes {
		if p.Host == h {
			hooks.Scheduler.Skew(p.id, int64(skew))
		}
	}
}

// Skew returns what SetClock has set last.
func (h *Host) Skew() time.Duration { return h.skew }

// SkewRange returns the lowest and the highest skew that the host has had. It begins with none.
func (h *Host) SkewRange() (lowest, highest time.Duration) { return h.lowestSkew, h.highestSkew }

// CutPower ends all processes. Their peers hear nothing. Of what was not fsynced, survivingPercent stays.
func (h *Host) CutPower(survivingPercent int) {
	h.isOff = true
	for _, p := range h.lab.processes {
		if p.Host == h {
			p.Kill()
		}
	}
	Alone(func() { h.Disk.Files = h.Disk.AfterPowerCut(survivingPercent) })
}

// IsDead reports whether the process was killed.
func (p *Process) IsDead() bool { return p.isDead }

// Kill is SIGKILL. The goroutines of the process may run until this instant ends, but nothing that they do has an effect.
func (p *Process) Kill() {
	if p.isDead {
		return
	}
	p.isDead = true
	hooks.Scheduler.Kill(p.id)
	lab := p.Host.lab
	for address, l := range lab.listeners {
		if l.owner == p {
			delete(lab.listeners, address)
		}
	}
	lab.conns = slices.DeleteFunc(lab.conns, func(c *conn) bool {
		switch {
		case c.isClosed:
		case c.owner != p:
			return false
		case p.Host.isOff:
			p.Host.orphans = append(p.Host.orphans, c.peer)
			c.peer.dropInFlight()
		case c.peer.isCut(): // the kernel gives up what it could not send
			c.peer.dropInFlight()
			fallthrough
		default:
			c.peer.arrive(nil, syscall.ECONNRESET, lab.latency())
		}
		return true
	})
}

// Pause is SIGSTOP. It returns the function for SIGCONT.
func (p *Process) Pause() (resume func()) {
	p.pauses++
	hooks.Scheduler.Pause(p.id)
	return func() {
		p.pauses--
		if p.pauses == 0 {
			hooks.Scheduler.Resume(p.id)
		}
	}
}

// stopIfDead never returns to a goroutine of a process that was killed.
func (p *Process) stopIfDead() {
	if p.isDead {
		select {}
	}
}
