package lockd

import (
	"math/rand"
	"time"
)

const reviewInterval = time.Second

// spares tells a client's pool how many spare connections it may keep, and which connections have
// outdated credentials. Client.mu guards it.
type spares struct {
	client      *Client
	random      *rand.Rand
	budget      spareBudget
	reviewAt    time.Duration // never while the client has no session
	checkAt     time.Duration // never while the files are being read
	holderUntil time.Duration
	newest      identity // at the last check
}

// review must run at least twice a second, and after the session has ended. Without TLS, a dial is
// cheap, and a client keeps no spares.
func (s *spares) review(now time.Duration) {
	c := s.client
	mayKeep := c.session != nil && (c.config.TLS != nil || c.config.CAFile != "")
	if now >= s.checkAt {
		s.checkAt = now + jitter(s.random, credentialsCheck)
		if (mayKeep && c.pool.sparesWanted() > 0) || (c.link != nil && c.link.identity.token != nil) {
			s.checkAt = never
			c.spawn(s.replaceOutdated)
		}
	}
	if !mayKeep {
		if s.reviewAt != never {
			s.reviewAt = never
			c.pool.setBudget(s.budget.ask(0, false, now))
		}
		return
	}
	if c.hasHolds() { // A client that takes and releases locks all the time should not gain and lose its spares.
		s.holderUntil = now + holderMemory
	}
	if now >= s.reviewAt || s.reviewAt == never {
		s.reviewAt = now + reviewInterval
		c.pool.setBudget(s.budget.ask(c.pool.sparesWanted(), now < s.holderUntil, now))
	}
}

// replaceOutdated has its own goroutine, because reading files can block. Each spare gets one
// attempt for each change of the files, because the nodes may refuse the new ones.
func (s *spares) replaceOutdated() {
	c := s.client
	newest := c.dialer.reloadQuietly()
	c.mu.Lock()
	defer c.mu.Unlock()
	s.checkAt = c.clock() + jitter(s.random, credentialsCheck)
	if newest != s.newest {
		s.newest = newest
		c.pool.onNewCredentials(c.clock())
	}
	// Unlike a certificate, an access token is checked at each request. Spares get it once it works.
	if c.link != nil && c.link.identity.token != newest.token {
		c.pool.replaceUsed(c.clock())
		return
	}
	for _, l := range c.pool.links {
		if l.state == stateSpare && l.versionsTried != newest {
			l.versionsTried = newest
			c.pool.replace(l)
			notify(c.wake)
			return
		}
	}
}
