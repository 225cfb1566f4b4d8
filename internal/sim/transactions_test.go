package sim

import "testing"

// Every marker also arrives a second time, up to 15 seconds late.
func TestTxnTrap07_TransactionsStayWholeUnderFaultsAndLateMarkers(t *testing.T) {
	if sum := runSeeds(t, RunTransactions, *seeds/2); sum.Transactions == 0 {
		t.Error("no transaction has ended")
	}
}

// The coordinator dies during EndTxn(commit), at each moment from the append on, and is back at
// once. In the first rounds, no other disk has its Prepare record.
func TestTxnTrap01_CoordinatorKilledDuringCommit(t *testing.T) {
	onlyThere := 0
	for delayMs := int64(0); delayMs < 80; delayMs += 2 {
		w := threeReplicas()
		w.runCoordinators()
		p, killed := &producer{w: w, id: "p", version: int16(delayMs % 4)}, false
		p.beforeCommit = func(l *leadership) {
			p.kill()
			n, offset := l.broker.node, l.log.end()
			if delayMs < 20 {
				isolate(w, n, delayMs+1)
			}
			w.after(delayMs, func() {
				prepare := l.log.at(offset)
				n.kill()
				n.start()
				w.after(transactionTimeoutMs, func() {
					if killed = true; l.topic.committed[offset] != prepare {
						onlyThere++
					}
				})
			})
		}
		p.start()
		w.await("the kill", func() bool { return killed })
		if w.checkTransactions(); w.violation != nil || w.result.Transactions == 0 {
			t.Fatalf("killed after %d ms: %d transactions, %v", delayMs, w.result.Transactions, w.violation)
		}
	}
	if onlyThere == 0 {
		t.Error("the Prepare record has always reached a follower")
	}
}
