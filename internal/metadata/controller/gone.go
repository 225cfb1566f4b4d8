package controller

// BrokerGone ends the session of a broker whose process is known to have ended, as if the
// session had timed out. The response is true if that fences the broker. A false report costs
// a change of leaders and nothing else: the broker's next heartbeat unfences it.
func (c *Core) BrokerGone(id int32, epoch int64) Result[bool] {
	b, ok := c.now().Cluster.Broker(id)
	if !ok || b.Epoch != epoch {
		return Result[bool]{}
	}
	if b.Fenced { // it was still starting; its next incarnation need not wait
		delete(c.contacts, brokerSession{id, epoch})
		return Result[bool]{}
	}
	p := c.newPlan()
	c.planFenced(p, b)
	return Result[bool]{Records: p.records, Response: true}
}
