package overlay

// goRelease is the minor release of Go that gorootEdits were written for.
const goRelease = "go1.27"

// PinnedGo builds the simulator where gorootEdits do not fit the installed Go.
const PinnedGo = goRelease + ".5"

// gorootEdits have paths below GOROOT/src.
var gorootEdits = []edit{
	// One goroutine has the turn.
	{"runtime/runtime2.go", "\tbubble  *synctestBubble\n", "$0 simMember, simAwaitsTurn bool\n simProcess int32\n"},
	{"runtime/synctest.go", "\tgp.bubble = bubble\n", "$0 simBubbleBegins(gp)\n"},
	{"runtime/proc.go", "\t// Track initial transition?\n", "simCreated(newg, callergp, parked)\n$0"},
	{"runtime/proc.go", "func runqput(pp *p, gp *g, next bool) {\n", "$0 if gp.simAwaitsTurn { simEnqueue(gp); return }\n"},
	{"runtime/proc.go", "\t// Poll network.\n\t// This netpoll is only", "if gp := simNext(); gp != nil { return gp, false, false }\n$0"},
	{"runtime/proc.go", "func park_m(gp *g) {\n", "$0 simParks(gp)\n"},
	{"runtime/proc.go", "\t\t\texecute(gp, true) // Schedule it back", "simTakesTurn(gp)\n$0"},
	{"runtime/proc.go", "func goexit0(gp *g) {\n", "$0 simEnds(gp)\n"},
	{"runtime/proc.go", "func Gosched() {\n", "$0 if gp := getg(); gp.simMember && gp.bubble != nil { mcall(simYield); return }\n"},
	{"internal/sync/mutex.go", "func (m *Mutex) Lock() {\n", "$0 simMayYield()\n"},
	{"internal/sync/runtime.go", "//go:linkname throw\n", "//go:linkname simMayYield\nfunc simMayYield()\n\n$0"},

	// All chance comes from the seed. Goroutine 1 initializes the packages, which draw seeds for hashes too.
	{"runtime/rand.go", "globalRand.state.Init(*seed)", "globalRand.state.Init([32]byte{1})"},
	{"runtime/rand.go", "func rand() uint64 {\n", "$0 if gp := getg(); gp.simMember || gp.goid == 1 { return simRand() }\n"},
	{"runtime/rand.go", "mp.cheaprand = uint32(rand())", "mp.cheaprand = uint32(seed[0])"},
	{"runtime/rand.go", "mp.cheaprand64 = rand()", "mp.cheaprand64 = seed[1]"},
	{"runtime/select.go", "\t\tj := cheaprandn(uint32(norder + 1))\n", "$0 if getg().simMember { j = simRandBelow(uint32(norder + 1)) }\n"},
	{"runtime/time.go", "t.rand = cheaprand()", "t.rand = uint32(simRand())"},
	{"runtime/sema.go", "func internal_sync_nanotime() int64 {\n", "$0 if getg().simMember { return sim.bubble.now }\n"},
	{"sync/pool.go", "func poolCleanup() {\n", "$0 if true { return }\n"},
	{"internal/sync/hashtriemap.go", "ht.keyHash = mapType.Hasher",
		"ht.keyHash = func(p unsafe.Pointer, seed uintptr) uintptr { return simHash(mapType.Key, p, seed) }"},
	{"internal/sync/hashtriemap.go", "\ntype hashFunc ", "\n//go:linkname simHash\nfunc simHash(*abi.Type, unsafe.Pointer, uintptr) uintptr\n$0"},
	{"hash/maphash/maphash.go", "hasher := (*abi.MapType)(unsafe.Pointer(mTyp)).Hasher",
		"hasher := func(p unsafe.Pointer, seed uintptr) uintptr { return maps.SimHashKey((*abi.MapType)(unsafe.Pointer(mTyp)), p, seed) }"},
	{"crypto/internal/sysrand/rand.go", "func Read(b []byte) {\n", "$0 if true { simRandBytes(b); return }\n"},
	{"crypto/internal/sysrand/rand.go", "var testingOnlyFailRead bool\n", "$0\n//go:linkname simRandBytes\n//go:noescape\nfunc simRandBytes([]byte)\n"},

	// Timers and clocks belong to a process. The tickers of a killed process stop.
	{"runtime/time.go", "type timer struct {\n", "$0 simProcess int32\n"},
	{"runtime/time.go", "\t\tt.isFake = true\n\t}\n\tt.modify(when, period", "t.simProcess = getg().simProcess\n$0"},
	{"runtime/time.go", "\tdelay := now - t.when\n\tif t.period > 0 {", "delay := now - t.when\n if t.period > 0 && !simIsGone(t.simProcess) {"},
	{"runtime/time.go", "\tf(arg, seq, delay)\n", "before := getg().simProcess\n getg().simProcess = t.simProcess\n$0 getg().simProcess = before\n"},
	{"runtime/time.go", "func time_runtimeNow() (sec int64, nsec int32, mono int64) {\n", "$0 if true { return simClocks() }\n"},
	{"time/time.go", "var startNano int64 = runtimeNano() - 1", "var startNano int64"},

	// Nothing in the binary can open a real socket.
	{"net/dial.go", "\t// Shadow the nettrace (if any) during resolve", "if true { return SimDial(ctx, address) }\n$0"},
	{"net/dial.go", "func (lc *ListenConfig) Listen(ctx context.Context, network, address string) (Listener, error) {\n",
		"$0 if true { return SimListen(address) }\n"},
	{"net/dial.go", "\ntype Dialer struct {\n",
		"\nvar SimDial func(context.Context, string) (Conn, error)\nvar SimListen func(string) (Listener, error)\n$0"},
}

// mapEdits replace every place in a file of internal/runtime/maps that hashes a key that may hold pointers.
var mapEdits = []edit{
	{"map.go", "typ.Hasher(", "SimHashKey(typ, "},
	{"table.go", "typ.Hasher(", "SimHashKey(typ, "},
	{"runtime.go", "typ.Hasher(", "SimHashKey(typ, "},
	{"runtime_fast64.go", "if memHashAESImplemented && UseAeshash {",
		"if k := key; typ.Key.Pointers() { hash = simHash(typ.Key, unsafe.Pointer(&k), m.seed) } else $0"},
}

// gorootFiles are added from the folder "added".
var gorootFiles = map[string]string{
	"runtime/sim.go":               "runtime.go.txt",
	"internal/runtime/maps/sim.go": "maps.go.txt",
}
